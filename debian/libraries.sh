#!/bin/sh
# libraries.sh LIBDIR - move the libraries that corosync's packages also have to a directory of their own.
#
# evensong's and corosync's libraries can then be installed side by side. Only the package of evensong's daemon puts
# that directory first in the dynamic linker's search path, so programs always get the libraries that can connect to the
# installed daemon.
set -eu
cd debian/tmp
libdir=$1
private=$libdir/evensong/current

mkdir -p "$private" usr/lib/evensong
for soname in libcfg.so.7 libcmap.so.4 libcorosync_common.so.4 libcpg.so.4 libquorum.so.5 libsam.so.4 libvotequorum.so.8; do
	mv "$libdir/$soname"* "$private"
	# Point the development link (NAME.so) at the moved library.
	find "$libdir" -name '*.so' -lname "*$soname*" -exec ln -sf "/$private/$soname" {} ';'
done
echo "/$private" >usr/lib/evensong/ld.so.conf
