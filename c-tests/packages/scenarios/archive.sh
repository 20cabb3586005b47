# Tests the archive from `make dist` without a network: builds the Debian source package from it, runs the README's
# commands, and builds and installs the binary packages.

cp target/dist/evensong-*.tar.gz "$scratch/share"
create node1 minimal
create node2 base
inside node2 root 'apt-get install --no-install-recommends debhelper build-essential'

step 'the source package'
inside node2 nobody 'tar -xf /mnt/evensong-*.tar.gz
	(cd evensong-*/ && dpkg-buildpackage --build=source --no-sign -Ppkg.evensong.rustup --compression-level=1)
	dpkg-source --extract evensong_*.dsc tree'

step 'make demo and make check with only Rust, gcc, make and git'
inside node1 nobody "cd tree; $(sed -n '/^    make demo/,/^$/p' README.md)"
inside node1 root 'cd tree; DEMO_SECONDS=1 make demo CARGO=true'

step 'the binary packages'
inside node2 nobody 'cd tree; dpkg-buildpackage --build=binary --no-sign --no-pre-clean -Ppkg.evensong.rustup'
inside node2 root 'apt-get install --no-install-recommends ./*evensong*.deb; corosync -v | grep "evensong .*+[0-9a-f]\{12\}"'
rm -rf "$scratch/build"
