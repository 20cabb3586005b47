#!/bin/bash
# without-corosync.sh [root] [user] - run plain `make test` as on a machine that never had corosync.
#
# A mount namespace hides the files of the Debian packages of corosync, libqb and the programs that depend on them.
# As root, the tests run in this tree. As an ordinary user, they run in a copy of it and without cargo-nextest, so that
# both test runners are covered.
set -euo pipefail
cd "$(dirname "$0")/.."
tree=$PWD

if [ "${1-}" != --inside ]; then
	[ "$(id -u)" = 0 ] || { echo 'without-corosync.sh: hiding files needs root' >&2; exit 1; }
	[ $# != 0 ] || set -- root user
	scratch=$(mktemp -d "${TMPDIR:-/tmp}/evensong-without-corosync.XXXXXX")
	trap 'rm -rf "$scratch"' EXIT
	for account; do
		echo "== make test without corosync, as $account"
		mkdir "$scratch/$account"
		unshare --mount bash c-tests/without-corosync.sh --inside "$account" "$scratch/$account"
	done
	exit
fi
account=$2 scratch=$3

# Mounts an overlay on /usr, which only this namespace sees, and removes the files of corosync, libqb and their
# dependents from it.
hide_corosync() {
	local packages='^(corosync|libcorosync|lib(cfg|cmap|cpg|quorum|sam|votequorum|qb|knet)[0-9-]|pacemaker|dlm-|sbd$|booth)'
	mkdir "$scratch/upper" "$scratch/work"
	mount -t overlay -o "lowerdir=/usr,upperdir=$scratch/upper,workdir=$scratch/work" usr /usr
	dpkg-query --show --showformat '${db:Status-Status} ${binary:Package}\n' |
		awk -v packages="$packages" '$1 == "installed" && $2 ~ packages { print $2 }' |
		xargs -r dpkg-query --listfiles | sed -n '/^\//p' |
		while read -r file; do
			# /lib and /sbin may be links into /usr.
			if [ ! -d "$file" ] && [[ $(realpath -m "${file%/*}/") == /usr/* ]]; then rm -f "$file"; fi
		done
	rm -rf /usr/include/corosync /usr/include/qb
	if [ -d /etc/corosync ]; then mount -t tmpfs -o mode=755 none /etc/corosync; fi
	if command -v corosync; then
		echo 'without-corosync.sh: this corosync is not from a package, and cannot be hidden' >&2
		exit 1
	fi
}

# Gives `nobody` copies of the tree and of cargo's home at the same paths, so that little is compiled again.
# The rest of root's home directory is hidden, except for the toolchain.
prepare_user() {
	local cargo_home=${CARGO_HOME:-$HOME/.cargo} rustup_home=${RUSTUP_HOME:-$HOME/.rustup} nextest
	mkdir "$scratch/cargo" "$scratch/rustup"
	cp -a --reflink=auto "$tree" "$scratch/tree"
	tar -C "$cargo_home" --exclude './credentials*' -c . | tar -C "$scratch/cargo" -x
	chown -R nobody: "$scratch/tree" "$scratch/cargo"
	if [ -d "$rustup_home" ]; then mount --bind -o ro "$rustup_home" "$scratch/rustup"; fi
	mount -t tmpfs -o mode=755,uid="$(id -u nobody)" home "$HOME"
	mkdir -p "$tree" "$cargo_home" "$rustup_home"
	mount --bind "$scratch/tree" "$tree"
	mount --bind "$scratch/cargo" "$cargo_home"
	mount --bind "$scratch/rustup" "$rustup_home"
	if nextest=$(command -v cargo-nextest); then mount --bind /dev/null "$nextest"; fi
	cd "$tree"
}

# Drop the settings that `make verify-platforms` passes down: they forbid skipping the tests that need corosync.
unset EVENSONG_REQUIRE_ALL EVENSONG_REQUIRE_LAB EVENSONG_REQUIRE_ORIGINAL COROSYNC ORIGINAL MAKEFLAGS
hide_corosync
# The C programs that earlier runs compiled could depend on the hidden files.
rm -rf target/c-tests
case $account in
root) make test ;;
user)
	prepare_user
	setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups make test
	;;
*) echo "without-corosync.sh: unknown account $account: choose root or user" >&2; exit 2 ;;
esac
rm -rf target/c-tests
