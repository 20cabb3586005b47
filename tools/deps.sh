#!/bin/sh
# deps.sh [--check] [--corosync] [--deb | --rpm | --containers | --emulated] - install the Debian packages that building and testing need.
#
# Only missing packages are installed. Without root or apt-get, it prints what to install,
# and exits with 1 unless only single tests depend on those packages.
#   --check      change nothing; exit with 1 when a package is missing
#   --corosync   also Debian's corosync, etcd and libraft, for comparisons, and the programs that use corosync;
#                only on request, because these packages start daemons (--original is a synonym)
#   --deb        only what make deb needs
#   --rpm        only what make rpm and make test-rpm need
#   --containers only what make test-packages, test-cts and test-vm need
#   --emulated   only what make test-emulated needs
set -u

check=no corosync=no purpose=tests
for arg in "$@"; do
	case $arg in
	--check) check=yes ;;
	--corosync | --original) corosync=yes ;;
	--deb | --rpm | --containers | --emulated) purpose=${arg#--} ;;
	*) sed -n '2,12s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
	esac
done

have() { command -v "$1" >/dev/null 2>&1; }

# rustc brings its own lld for x86_64 Linux; elsewhere the system's is needed for symbol versions
have_lld() {
	have ld.lld && return 0
	root=$(rustc --print sysroot 2>/dev/null) || return 1
	for found in "$root"/lib/rustlib/*/bin/gcc-ld/ld.lld; do [ -x "$found" ] && return 0; done
	return 1
}

have_libc_headers() { echo '#include <stdio.h>' | cc -E - >/dev/null 2>&1; }

# sbin is not in the PATH of ordinary users
have_admin() { have "$1" || [ -x "/usr/sbin/$1" ] || [ -x "/sbin/$1" ]; }

have_multilib() {
	printf '#include <errno.h>\nint main(void) { return errno; }\n' | cc -m32 -static -x c -o /dev/null - 2>/dev/null
}

# A missing compiler brings its sanitizers along. Not every architecture has ThreadSanitizer, so only one is probed.
have_sanitizers() {
	! have cc || echo 'int main(void) { return 0; }' | cc -fsanitize=address -x c -o /dev/null - 2>/dev/null
}

have_libclang() {
	# the patterns must not match libclang-cpp, which is a different library
	for directory in "${LIBCLANG_PATH:-/nonexistent}" /usr/lib/llvm-*/lib /usr/lib/* /usr/lib /usr/lib64; do
		for found in "$directory"/libclang.so* "$directory"/libclang-[0-9]*.so*; do [ -e "$found" ] && return 0; done
	done
	return 1
}

missing='' wanted='' required=no
# want PACKAGE WHY TEST...: an optional package, which only individual tests need; it is missing if TEST fails
want() {
	package=$1 why=$2; shift 2
	"$@" && return
	missing="$missing $package"
	wanted="$wanted
  $package	$why"
	return 1
}
# need PACKAGE WHY TEST...: a required package, without which the test suite cannot run
need() { want "$@" || required=yes; }

need gcc 'C compiler and linker' have cc
need libc6-dev 'C headers' have_libc_headers
need binutils 'readelf and nm, for the ABI tests' have readelf
need lld 'linker that writes symbol versions for Rust libraries' have_lld
case $purpose in
deb)
	need build-essential 'required by dpkg-buildpackage' test -e /usr/share/build-essential/list
	need debhelper 'builds the packages' have dh
	;;
rpm)
	need rpm 'builds the packages' have rpmbuild
	want rpmlint 'checks them' have rpmlint
	;;
emulated)
	gcc=$(cc -dumpversion)
	for arch in aarch64:arm64 s390x:s390x; do
		gnu=${arch%:*}-linux-gnu
		need "g++-$gcc-$gnu" 'cross compilers' have "$gnu-g++-$gcc"
		need "libc6-dev-${arch#*:}-cross" 'its C library' test -e "/usr/$gnu/include/stdio.h"
	done
	need qemu-user-static 'runs the cross-built programs' test -e /usr/lib/binfmt.d/qemu-s390x.conf
	;;
containers)
	need lintian 'checks the packages' have lintian
	need debootstrap 'builds the container image' have_admin debootstrap
	need eatmydata 'speeds up debootstrap' have eatmydata
	need systemd-container 'systemd-nspawn' have systemd-nspawn
	need iproute2 'the network between the containers' have_admin ip
	need procps 'pgrep' have pgrep
	need kmod 'selects the kernel modules of the virtual machines' have_admin depmod
	need e2fsprogs 'builds their disks' have_admin mke2fs
	;;
tests)
	need g++ 'the headers must also compile as C++' have c++
	need libclang-dev 'bindgen reads the generated headers back in a layout test' have_libclang
	need pkg-config 'the tests link programs the way users do' have pkg-config
	need procps 'ps and pkill, for the tests on processes' have ps
	want iproute2 'ip and tc, for multi-node tests' have_admin ip
	want nftables 'nft, for partitions and packet loss in multi-node tests' have_admin nft
	want e2fsprogs 'mkfs.ext4, for the disks that lose power in the tests of replicas' have_admin mkfs.ext4
	want strace 'fails the system calls of a running daemon' have strace
	want valgrind 'checks the examples, and a client that forks in a callback' have valgrind
	want "libgcc-$(cc -dumpversion 2>/dev/null)-dev" 'the sanitizers, for the same tests' have_sanitizers
	want ethtool "sets the offloads of the benchmark's network" have_admin ethtool
	want cmake 'for the test of the pkg-config files with CMake' have cmake
	want mold 'for the same test with other linkers' have mold
	want meson 'for the same test with meson' have meson
	want golang-go 'for the same test with cgo' have go
	want xsltproc 'for corosync-xmlproc' have xsltproc
	want augeas-tools 'augtool, for the test of the Augeas lens' have augtool
	want dbus-daemon "a bus for the test of corosync-notifyd's D-Bus signals" have dbus-daemon
	want dbus-bin 'dbus-monitor, for the same test' have dbus-monitor
	if [ "$(uname -m 2>/dev/null)" = x86_64 ]; then
		want gcc-multilib '32-bit libraries and test clients' have_multilib
	fi
	;;
esac
if [ "$corosync" = yes ]; then
	need corosync 'the corosync daemon, for comparisons and mixed rings' test -x /usr/sbin/corosync
	need libcpg-dev "corosync's headers and libcpg" test -e /usr/include/corosync/cpg.h
	need libcmap-dev "corosync's headers and libcmap" test -e /usr/include/corosync/cmap.h
	need libcfg-dev "corosync's libcfg" test -e /usr/include/corosync/cfg.h
	need libsam-dev "corosync's libsam" test -e /usr/include/corosync/sam.h
	need libquorum-dev "corosync's libquorum" test -e /usr/include/corosync/quorum.h
	need libvotequorum-dev "corosync's libvotequorum" test -e /usr/include/corosync/votequorum.h
	need libqb-tools 'qb-blackbox, which must read our blackbox files' test -x /usr/sbin/qb-blackbox
	need pacemaker 'cluster resource manager, run unchanged on evensong' test -x /usr/sbin/pacemakerd
	need pacemaker-cli-utils "pacemaker's commands" test -x /usr/sbin/crm_mon
	need pacemaker-resource-agents "pacemaker's Dummy resource agent" test -e /usr/lib/ocf/resource.d/pacemaker/Dummy
	need corosync-qdevice 'quorum device client' test -x /usr/sbin/corosync-qdevice
	need corosync-qnetd 'quorum device server' test -x /usr/bin/corosync-qnetd
	need corosync-notifyd 'cluster event notifications' test -x /usr/sbin/corosync-notifyd
	need dlm-controld 'control daemon of the kernel lock manager' test -x /usr/sbin/dlm_controld
	need sbd 'storage-based fencing' test -x /usr/sbin/sbd
	need booth 'ticket manager for multi-site clusters' test -x /usr/sbin/boothd
	want etcd-server 'etcd, for the benchmark of replicated state' test -x /usr/bin/etcd
	want libraft-dev 'libraft, for the same benchmark' test -e /usr/include/raft/uv.h
	want libuv1-dev "libraft's event loop" test -e /usr/include/uv.h
	want shellcheck 'the linter of the shell scripts' have shellcheck
	want prometheus 'promtool, which checks the metrics and alert rules' test -x /usr/bin/promtool
	want man-db 'lexgrog and groff, which check the manual pages' test -x /usr/bin/lexgrog
fi

if ! have cargo; then
	echo 'deps: cargo is not in PATH: install Rust 1.90 or newer' >&2
	exit 1
fi
if [ "$purpose" = tests ] && [ ! -x /usr/sbin/corosync ] && [ "$corosync" = no ] && [ "$check" = no ]; then
	echo "deps: optional: corosync and libcpg-dev, for comparisons ('make deps COROSYNC=1' installs them)"
fi
[ -n "$missing" ] || exit 0

if [ "$check" = yes ] || [ "$(id -u)" != 0 ] || ! have apt-get; then
	printf 'deps: missing:%s\n' "$wanted" >&2
	printf 'deps: install as root:\n  apt-get install --no-install-recommends%s\n' "$missing" >&2
	[ "$check" = no ] && [ "$required" = no ]
	exit
fi

echo "deps: installing$missing"
install_packages() {
	# $missing must be split into words
	# shellcheck disable=SC2086
	DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends $missing </dev/null
}
install_packages || { apt-get update -q </dev/null && install_packages; } || {
	echo "deps: could not install$missing" >&2
	exit 1
}
# These packages start and enable their services when installed. The tests do not need those services, so stop them.
for package in etcd-server prometheus booth corosync-notifyd corosync-qdevice corosync-qnetd sbd pacemaker corosync; do
	case "$missing " in *" $package "*) ;; *) continue ;; esac
	service=${package%-server}
	if [ -d /run/systemd/system ]; then systemctl disable --now "$service"
	elif [ -x "/etc/init.d/$service" ]; then "/etc/init.d/$service" stop; fi >/dev/null 2>&1
done
exit 0
