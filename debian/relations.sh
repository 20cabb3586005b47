#!/bin/sh
# relations.sh LIBDIR - set the substitution variables of debian/control: the corosync version that these packages
# provide, and the Debian packages that the legacy and development packages replace.
set -eu
libdir=$1
version=$(sed -n 's/^Version: //p' "debian/tmp/$libdir/pkgconfig/corosync.pc")

# replaces PACKAGE: reads package names, one per line, and makes PACKAGE replace and provide them
replaces() {
	names=$(sort -u)
	{
		echo "corosync:Replaces=$(echo "$names" | paste -sd,)"
		echo "corosync:Provides=$(echo "$names" | sed "s/\$/ (= $version)/" | paste -sd,)"
	} >>"debian/$1.substvars"
}

# links PACKAGE: lists the library symlinks of PACKAGE that other projects have too, spelled as in Debian package names
links() { find "debian/$1/$libdir" -maxdepth 1 -type l ! -name 'libevensong*' -printf '%f\n' | tr 'A-Z_' 'a-z-'; }

echo "corosync:Version=$version" >>debian/evensong.substvars
links libevensong-legacy | sed 's/\.so\.//' | replaces libevensong-legacy
links libevensong-dev | sed -n 's/\.so$/-dev/p' | replaces libevensong-dev
