#!/bin/bash
# restricted.sh user|container COMMAND... - run tests as on a machine that allows less than this one. Needs root.
#
# In both cases, a process may lock 8 MiB of memory, and its socket buffers are capped as by Debian's kernel.
#   user       cargo builds as root, but runs each test program as the user nobody.
#   container  The command runs as root with the capabilities, the seccomp filter and the 64 MB of /dev/shm that
#              container engines give by default.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ "${1-}" != --inside ]; then
	if [ $# -lt 2 ] || [[ ! $1 =~ ^(user|container)$ ]]; then
		echo 'usage: restricted.sh user|container COMMAND...' >&2
		exit 2
	fi
	[ "$(id -u)" = 0 ] || { echo 'restricted.sh: setting up the restrictions needs root' >&2; exit 1; }
	scratch=$(mktemp -d "${TMPDIR:-/tmp}/evensong-restricted.XXXXXX")
	trap 'rm -rf --one-file-system "$scratch"' EXIT
	chmod 755 "$scratch"
	unshare --mount bash c-tests/restricted.sh --inside "$scratch" "$@"
	exit
fi
scratch=$2 kind=$3
shift 3

# build_shim DIRECTORY [FLAG]: the library that caps socket buffers. The host's sysctls stay as they are.
build_shim() {
	install -d -m 755 "$scratch/${1%%/*}" "$scratch/$1"
	(umask 022 && cc "${@:2}" -shared -fPIC -o "$scratch/$1/small_buffers.so" c-tests/c/lab/small_buffers.c)
}

# reveal PATH: lets other users reach a path below closed directories, such as root's home. In this mount namespace,
# each such directory is replaced by an open one with the same entries.
reveal() {
	local path=$1 closed entry
	[ "$path" != / ] || return 0
	reveal "$(dirname "$path")"
	[ -n "$(find "$path" -maxdepth 0 ! -perm -o=rx)" ] || return 0
	closed=$(mktemp -d "$scratch/closed.XXXXXX")
	mount --rbind "$path" "$closed"
	mount -t tmpfs -o mode=755 open "$path"
	while IFS= read -r -d '' entry; do
		if [ -d "$closed/$entry" ]; then mkdir "$path/$entry"; else touch "$path/$entry"; fi
		mount --rbind "$closed/$entry" "$path/$entry"
	done < <(find "$closed" -mindepth 1 -maxdepth 1 \( -xtype d -o -xtype f \) -printf '%f\0')
}

build_shim "lib/$(cc -print-multiarch)"
# The dynamic loader replaces $LIB with the directory for the program's word size.
limits=(prlimit --memlock=8388608 env "LD_PRELOAD=$scratch/\$LIB/small_buffers.so")

case $kind in
user)
	tree=$(pwd -P)
	reveal "$tree"
	# A test of evensong-tidy runs cargo.
	reveal "$(realpath "$(rustc --print sysroot)")"
	cd "$tree"
	triple=$(rustc -vV | sed -n 's/^host: //p' | tr 'a-z-' 'A-Z_')
	runner="setpriv --reuid nobody --regid $(id -g nobody) --clear-groups prlimit --nofile=1024: ${limits[*]}"
	exec env "CARGO_TARGET_${triple}_RUNNER=$runner" "$@"
	;;
container)
	if [ "$(uname -m)" = x86_64 ]; then build_shim lib32 -m32; fi
	cc -Wall -Wextra -Werror -o "$scratch/container" c-tests/c/lab/container.c
	mount -t tmpfs -o size=64m shm /dev/shm
	mount --bind -o ro /proc/sys /proc/sys
	kept=+chown,+dac_override,+fowner,+fsetid,+kill,+setgid,+setuid,+setpcap,+net_bind_service,+net_raw,+sys_chroot
	# Many tests must skip in a container, which the settings of make verify-platforms would forbid.
	unset EVENSONG_REQUIRE_ALL EVENSONG_REQUIRE_LAB EVENSONG_REQUIRE_ORIGINAL COROSYNC ORIGINAL MAKEFLAGS
	exec "$scratch/container" setpriv --bounding-set="-all,$kept,+mknod,+audit_write,+setfcap" "${limits[@]}" "$@"
	;;
esac
