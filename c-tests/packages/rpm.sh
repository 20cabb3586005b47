#!/bin/bash
# rpm.sh - check the packages that make rpm has built.
set -euo pipefail
cd "$(dirname "$0")/../.."
packages=(target/rpm/RPMS/*/*.rpm)
daemon=$(echo target/rpm/RPMS/*/evensong-[0-9]*.rpm) libs=$(echo target/rpm/RPMS/*/evensong-libs-[0-9]*.rpm)
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
set -x

rpmlint --rpmlintrc rpm/evensong.rpmlintrc rpm/evensong.spec "${packages[@]}"

# pacemaker, corosync-qdevice and dlm require these.
rpm -qp --provides "$daemon" | grep -x 'corosync = 3.1.10'
rpm -qp --provides "$libs" | grep -x 'corosynclib = 3.1.10'
rpm -qp --provides "$libs" | grep -F 'libcpg.so.4(COROSYNC_CPG_1.0)'
# Requirements of Fedora's packaging guidelines, and the SELinux module.
rpm -qp --provides "$daemon" | grep '^bundled(crate(ring)) = '
rpm -qp --provides "$libs" | grep '^bundled(crate(libc)) = '
[ "$(rpm -qpl "$daemon" | grep -cxE '/usr/share/(augeas|bash-completion|fish|zsh)(/[^/]*)?')" = 0 ]
rpm -qp --scripts "$daemon" | grep 'disable evensong-metrics'
rpm -qp --scripts "$daemon" | grep 'semodule .* -i /usr/share/selinux/packages/evensong.cil'
for package in "${packages[@]}"; do rpm -qp --licensefiles "$package" | grep '/THIRD-PARTY$'; done

for package in "${packages[@]}"; do rpm2archive - <"$package" | tar -xz -C "$root"; done
# /usr/sbin/corosync must be a regular file with one name. As a symlink or hard link it could get another SELinux label.
[ "$(stat -c '%F %h' "$root/usr/sbin/corosync")" = 'regular file 1' ]
grep -x LogsDirectory=cluster "$root/usr/lib/systemd/system/corosync.service"
[ -z "$(find "$root" -xtype l ! -lname '/*')" ]
"$root/usr/sbin/evensongd" -t -c "$root"/usr/share/doc/evensong*/examples/corosync.conf
[ "$(rpm -qp --requires "$daemon" | grep -cE '^lib(cpg|evs)')" = 0 ]
LD_LIBRARY_PATH=$(dirname "$root"/usr/lib*/libevs.so.4) "$root/usr/bin/evensong" sandbox -- evsbench -t 0.2 -s 1001
