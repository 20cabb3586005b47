#!/bin/bash
# run.sh RELEASE [SCENARIO...] - test the packages, the source archive and make install in containers of a Debian
# release, such as trixie. Needs root, and the files that `make test-packages` builds before it runs this script.
# A SCENARIO names a file in scenarios/ or a long-running suite in suites/. The default is all files in scenarios/.
# IMAGES names the directory in which image.sh caches the Debian trees.
# shellcheck source-path=SCRIPTDIR
set -euo pipefail
[ "$(id -u)" = 0 ] || { echo 'the container tests need root' >&2; exit 1; }
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../.."
release=$1
shift
images=$(realpath -m "${IMAGES:-target/containers/images}/$release") logs=$PWD/target/containers/logs/$release scratch=/run/containers
umask 022

mapfile -t known < <(basename -s .sh "$here"/scenarios/*.sh)
[ $# -gt 0 ] || set -- "${known[@]}"
script_of() { find "$here/scenarios" "$here/suites" -name "$1.sh" | grep .; }
for scenario; do
	script_of "$scenario" >/dev/null || { echo "unknown scenario $scenario: choose from ${known[*]}, cts or vm" >&2; exit 2; }
done
if [ -z "${IN_NAMESPACE:-}" ]; then
	bash "$here/image.sh" "$release" "$images"
	IN_NAMESPACE=1 exec unshare --mount --net bash "$here/run.sh" "$release" "$@"
fi

. "$here/containers.sh"
. "$here/power.sh"
. "$here/steps.sh"
mkdir -p "$logs"
exec 3>&1

finish() {
	local status=$?
	if [ $status != 0 ]; then
		tail -n 30 "$logs/$scenario.log" >&3 || true
		echo "FAILED; the logs are in $logs" >&3
	fi
	destroy_all
	find "$cgroup" -depth -type d -delete
	exit $status
}

prepare_host
trap finish EXIT
trap 'exit 130' INT TERM
cp target/deb/*.deb "$scratch/share"
mkdir "$scratch/share/0.7.0"
cp target/release-0.7.0/target/deb/*.deb "$scratch/share/0.7.0"
rm "$scratch"/share/{,0.7.0/}*-dbgsym_*
# Clone the repository and add the host's build to it, so that a step that only runs make install need not compile.
git clone --quiet --no-hardlinks . "$scratch/share/clone"
mkdir "$scratch/share/clone/target"
cp -rH target/stage "$scratch/share/clone/target"
# Debian's Rust is too old, and the containers have no network: they get the host's toolchain.
mount --mkdir --bind "$(rustc --print sysroot)" "$scratch/share/rust"

for scenario; do
	{
		# shellcheck source=/dev/null
		. "$(script_of "$scenario")"
		destroy_all
	} >"$logs/$scenario.log" 2>&1
done
echo "$release: passed in $SECONDS s: $*"
