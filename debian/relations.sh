#!/bin/sh
# relations.sh LIBDIR - write the Debian packages that each of ours replaces to its substitution variables.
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

printf '%s\n' corosync corosync-notifyd | replaces evensong
for package in libevensong libevensong-legacy; do
	links $package | sed 's/\.so\.//' | replaces $package
done
links libevensong-dev | sed 's/\.so$/-dev/' | replaces libevensong-dev
