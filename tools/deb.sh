#!/bin/sh
# deb.sh - package target/stage into target/deb. DEB_VERSION overrides the version, and DEBEMAIL and
# DEBFULLNAME the maintainer.
#
# dpkg-buildpackage writes into its source directory and the parent, so it runs on a copy of debian/.
set -eu
cd "$(dirname "$0")/.."
export EVENSONG_TREE="$PWD"
umask 022

# The version includes the commit time, which makes apt treat a later commit as an upgrade.
release=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | tr - '~')
snapshot='' date=$(dpkg-parsechangelog -S Date)
if [ -e .git ]; then
	snapshot=$(TZ=UTC git log -1 --date=format-local:%Y%m%d%H%M%S --format=+git%cd.%h)
	date=$(git log -1 --format=%cD)
fi

rm -rf target/deb
mkdir -p target/deb/source
cp -r debian target/deb/source
cd target/deb/source
# Only the newest entry describes this build. The entries of earlier releases keep their dates and authors.
sed -i "1s/(.*)/(${DEB_VERSION:-$release$snapshot})/; 1,/^ -- /s/>  .*/>  $date/" debian/changelog
if [ -n "${DEBEMAIL:-}" ]; then
	case $DEBEMAIL in
	*'<'*) maintainer=$DEBEMAIL ;;
	*) maintainer="${DEBFULLNAME:-evensong developers} <$DEBEMAIL>" ;;
	esac
	MAINTAINER=$maintainer perl -0777 -pi -e 's/^(Maintainer: | -- )[^>]*>/$1$ENV{MAINTAINER}/m' debian/control debian/changelog
fi
env -u MAKEFLAGS dpkg-buildpackage --build=binary --no-sign --no-pre-clean --check-builddeps --build-profiles=pkg.evensong.rustup
cd "$EVENSONG_TREE"
rm -rf target/deb/source
ls target/deb/*.deb
