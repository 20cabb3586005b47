#!/bin/sh
# relations.sh LIBDIR - write the version of corosync that the packages stand for, and the Debian packages that the
# legacy and development packages replace, to the substitution variables.
set -eu
libdir=$1
version=$(sed -n 's/^Version: //p' "debian/tmp/$libdir/pkgconfig/corosync.pc")

# replaces PACKAGE: reads one name per line
replaces() {
	names=$(sort -u)
	{
		echo "corosync:Replaces=$(echo "$names" | paste -sd,)"
		echo "corosync:Provides=$(echo "$names" | sed "s/\$/ (= $version)/" | paste -sd,)"
	} >>"debian/$1.substvars"
}

# links PACKAGE: its library links, spelled as in package names
links() { find "debian/$1/$libdir" -maxdepth 1 -type l -printf '%f\n' | tr 'A-Z_' 'a-z-'; }

echo "corosync:Version=$version" >>debian/evensong.substvars
links libevensong-legacy | sed 's/\.so\.//' | replaces libevensong-legacy
links libevensong-dev | sed -n 's/\.so$/-dev/p' | replaces libevensong-dev
