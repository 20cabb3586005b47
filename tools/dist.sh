#!/bin/sh
# dist.sh - write target/dist/evensong-VERSION.tar.gz: the sources of HEAD and all crates, for offline builds.
set -eu
cd "$(dirname "$0")/.."
[ -e .git ] || { echo 'dist: this is not a git checkout' >&2; exit 1; }
git diff --quiet HEAD || echo 'dist: warning: uncommitted changes are not in the archive' >&2
umask 022

name=evensong-$(git show HEAD:Cargo.toml | sed -n 's/^version = "\(.*\)"/\1/p')
tree=target/dist/$name
rm -rf target/dist
mkdir -p "$tree"
git archive HEAD | tar -x -C "$tree"
${CARGO:-cargo} vendor --quiet --locked --respect-source-config --manifest-path "$tree/Cargo.toml" "$tree/vendor"
cat >>"$tree/.cargo/config.toml" <<EOF

[source.crates-io]
replace-with = "vendor"

[source.vendor]
directory = "vendor"

[env.EVENSONG_COMMIT]
value = "$(git rev-parse --short=12 HEAD)"
EOF

# provide WHAT PACKAGE...: adds a bundled() Provides line to the RPM spec for each crate that these cargo packages
# depend on, as Fedora requires. WHAT selects the marker comment after which the lines go.
provide() {
	what=$1
	shift
	for package; do printf -- '-p\n%s\n' "$package"; done |
		xargs "${CARGO:-cargo}" tree --locked --edges=normal --prefix=none --manifest-path "$tree/Cargo.toml" >target/dist/crates
	sed -n '/(\//d; s/^\([^ ]*\) v\([0-9.]*\).*/Provides:       bundled(crate(\1)) = \2/p' target/dist/crates |
		LC_ALL=C sort -u >target/dist/provides
	sed -i "/^# make dist lists the crates of the $what here/r target/dist/provides" "$tree/rpm/evensong.spec"
	rm target/dist/crates target/dist/provides
}
packages() { grep -v '^#' "$tree/$1" | cut -sf1; }
# shellcheck disable=SC2046 # the package list must be split into words
provide programs evensongd $(packages cmd/commands.tsv)
# shellcheck disable=SC2046
provide libraries $(packages ffi/abi/libraries.tsv)

# Fixed order, times and owners make the archive reproducible.
tar -C target/dist --sort=name --mtime="@$(git log -1 --format=%ct)" --owner=0 --group=0 --numeric-owner \
	--mode=u=rwX,go=rX --use-compress-program='gzip -n' -cf "$tree.tar.gz" "$name"
rm -rf "$tree"
echo "$tree.tar.gz"
