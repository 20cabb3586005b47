#!/bin/bash
# run.sh ARCH [STEP...] - cross-build for aarch64 or s390x and test under qemu-user. Needs root and an x86-64 host.
# The steps are stage, unit, abi and ring; the default is all of them.
#
# binfmt_misc starts qemu-user for the cross-built programs, and target/emulated/ARCH is mounted on target/, so the
# ordinary build and tests run unchanged. If the toolchain lacks the target's standard library, it is built from
# RUST_SRC_PATH, or from the toolchain's own sources.
set -euo pipefail
[ "$(id -u)" = 0 ] || { echo 'the emulated tests need root' >&2; exit 1; }
[ -n "${IN_NAMESPACE:-}" ] || IN_NAMESPACE=1 exec unshare --mount bash "$0" "$@"
cd "$(dirname "$0")/../.."
arch=$1 gnu=$1-linux-gnu triple=$1-unknown-linux-gnu
shift
[ $# -gt 0 ] || set -- stage unit abi ring
build=$PWD/target/emulated/$arch
mkdir -p "$build/tools"
scratch=$(mktemp -d) registered='' linked=''
trap 'rm -r "$scratch"; rm -f "$linked"; [ -z "$registered" ] || echo -1 >"$registered"' EXIT

register_emulator() {
	local misc=/proc/sys/fs/binfmt_misc prefix
	[ -e $misc/register ] || mount -t binfmt_misc binfmt_misc $misc
	if [ ! -e "$misc/qemu-$arch" ]; then
		cat "/usr/lib/binfmt.d/qemu-$arch.conf" >$misc/register
		registered=$misc/qemu-$arch
	fi
	# The daemon starts its sentinel (the process that announces a crash to the other nodes) with an empty
	# environment, so setting QEMU_LD_PREFIX would not work. Link QEMU's default prefix to the libraries instead.
	prefix=$("qemu-$arch-static" -h | sed -n 's/^QEMU_LD_PREFIX *= //p')
	if [ ! -e "$prefix" ]; then
		mkdir -p "${prefix%/*}"
		ln -s "/usr/$gnu" "$prefix"
		linked=$prefix
	fi
}

write_tools() {
	local tool
	for tool in nm objcopy; do ln -sf "/usr/bin/$gnu-$tool" "$build/tools/$tool"; done
	printf '#!/bin/sh\nexec %s -B "%s" "$@"\n' "$gnu-gcc-$(cc -dumpversion)" \
		"$(rustc --print target-libdir)/../bin/gcc-ld" >"$build/tools/$gnu-cc"
	chmod +x "$build/tools/$gnu-cc"
}

# cross COMMAND...: runs the command with the cross toolchain, and with the cross build mounted on target/
cross() (
	local name=${triple//-/_} sysroot
	sysroot=$(rustc --print sysroot)
	if [ ! -d "$sysroot/lib/rustlib/$triple/lib" ]; then
		local sources=${RUST_SRC_PATH:-$sysroot/lib/rustlib/src/rust/library}
		[ -d "$sources" ] || { echo "run rustup target add $triple, or set RUST_SRC_PATH" >&2; exit 1; }
		# Cargo has no stable option to build the standard library, or to name its sources.
		export RUSTC_BOOTSTRAP=1 CARGO_UNSTABLE_BUILD_STD=std,panic_unwind __CARGO_TESTS_ONLY_SRC_ROOT=$sources
	fi
	export PATH=$PWD/target/tools:$PATH CARGO_BUILD_TARGET=$triple "CARGO_TARGET_${name^^}_LINKER=$gnu-cc" "CC_$name=$gnu-cc"
	export LD=$gnu-ld "CXX_$name=$gnu-g++-$(cc -dumpversion)"
	# Unoptimized tests would take an hour under emulation.
	export CARGO_PROFILE_DEV_OPT_LEVEL=1 CARGO_PROFILE_DEV_DEBUG=0 CARGO_INCREMENTAL=0
	# shellcheck disable=SC2016 # the inner shell expands it
	unshare --mount sh -c 'mount --bind "$0" target && exec "$@"' "$build" "$@"
)

register_emulator
write_tools
export EVENSONG_REQUIRE_ALL=1
workarounds=()
# qemu-user has no seccomp filters, with which these tests make system calls fail.
skip=(--skip a_container_that_refuses_the_call --skip checking_the_local_address_needs_no_descriptor
	--skip a_default_file_that_cannot_be_examined --skip a_failed_listing_of_the_interfaces
	--skip a_failed_lookup_is_not_an_unknown_user --skip a_lookup_that_gets_no_thread
	--skip a_state_directory_that_is_set_ends)
# qemu-user rejects the socket options IPV6_DONTFRAG and IP_MULTICAST_IF.
skip+=(--skip ipv6_works_the_same --skip multicast_reaches_the_group)
skip+=(--skip status_frames_reach_non_members_by_multicast)
# qemu-user reports success for MADV_DONTDUMP, but does not pass it to the kernel.
skip+=(--skip a_secret_is_left_out_of_core_dumps)
if [ "$arch" = s390x ]; then
	"$build/tools/$gnu-cc" -shared -fPIC -Wall -Wextra -Werror -o "$scratch/segment_order.so" c-tests/emulated/segment_order.c
	workarounds=("QEMU_SET_ENV=LD_PRELOAD=$scratch/segment_order.so")
	# qemu-user converts the address of a SIGBUS as two 32-bit words, which exchanges its halves on a big-endian guest.
	skip+=(--skip truncation_loses_only_the_mapping_that_faults)
	# corosync compares the ring id of a synchronization message bytewise, so it cannot form a ring with a node of
	# the other byte order.
	skip+=(--skip with_corosync)
fi
for step; do
	echo "== $arch: $step"
	case $step in
	stage) cross env "CC=$gnu-cc" make stage ;;
	unit)
		cross env "${workarounds[@]}" cargo test --no-fail-fast --tests \
			-p evensong-core -p evensongd -p evensong-proto -p evensong-shm -p evensong-connection -- "${skip[@]}"
		;;
	# The skipped test runs rustc directly, which compiles for the host.
	abi) cross cargo test --no-fail-fast -p c-tests --test abi --test behaviour -- --skip beside_a_rust_archive ;;
	ring)
		env "${workarounds[@]}" EVENSONG_EMULATED_STAGE="$build/stage/usr" EVENSONG_EMULATED_CC="$build/tools/$gnu-cc" \
			cargo test --workspace --exclude evensong-sim --test emulated -- \
			--ignored --test-threads 1 "${skip[@]}"
		;;
	*) echo "unknown step $step: choose from stage, unit, abi and ring" >&2; exit 2 ;;
	esac
done
echo "passed in $SECONDS s: $arch $*"
