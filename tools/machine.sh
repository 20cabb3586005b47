#!/bin/sh
# machine.sh DIRECTORY - fetch Debian's kernel, busybox and QEMU for the tests in virtual machines.
#
# The packages are unpacked in the directory and not installed, because a second kernel would change how this
# machine boots. An installed QEMU is used as it is. A complete directory is left alone.
set -eu
[ $# = 1 ] || { sed -n '2,5s/^# \{0,1\}//p' "$0" >&2; exit 2; }
[ ! -e "$1/complete" ] || exit 0
mkdir -p "$1"
cd "$1"

# $kernel and $emulator are lists of package names.
kernel=$(apt-cache depends --important linux-image-amd64 | sed -n 's/.*Depends: //p')
emulator=''
if ! command -v qemu-system-x86_64 >/dev/null; then
	emulator=$(apt-get install -s --no-install-recommends qemu-system-x86 | awk '/^Inst/ { print $2 }')
fi
echo "machine: fetching $kernel, busybox-static and ${emulator:-no emulator}" | tr '\n' ' '
echo
rm -f ./*.deb
# shellcheck disable=SC2086
apt-get download -q $kernel busybox-static $emulator
rm -rf boot lib/modules
for package in ./*.deb; do dpkg -x "$package" .; done
rm -f ./*.deb

# Extract the xz stream from vmlinuz, because the emulator starts an uncompressed kernel in half the time.
packed=$(ls boot/vmlinuz-*)
at=$(LC_ALL=C grep -abo -m 1 -P '\xFD7zXZ\x00' "$packed" | head -n 1 | cut -d : -f 1)
tail -c +$((at + 1)) "$packed" | xz -dc --single-stream >vmlinux
touch complete
