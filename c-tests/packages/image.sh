#!/bin/bash
# image.sh DIRECTORY - build the Debian 12 trees of the package tests, unless DIRECTORY has them:
#   base      systemd and a C toolchain, without corosync
#   cluster   an overlay on it with corosync and its users, and a local apt repository for the way back
# MIRROR selects the Debian mirror; the default is the first that apt uses.
set -euo pipefail
[ -n "${IN_NAMESPACE:-}" ] || IN_NAMESPACE=1 exec unshare --mount bash "$0" "$@"
mkdir -p "$1"
cd "$1"
export DEBIAN_FRONTEND=noninteractive LC_ALL=C

if [ ! -e base.done ]; then
	# shellcheck disable=SC2016
	: "${MIRROR:=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)}"
	rm -rf --one-file-system base cluster.done
	eatmydata debootstrap --variant=minbase --include=eatmydata bookworm base ${MIRROR:+"$MIRROR"}
	printf '#!/bin/sh\nexit 101\n' | install /dev/stdin base/usr/sbin/policy-rc.d
	echo force-unsafe-io >base/etc/dpkg/dpkg.cfg.d/unsafe-io
	echo 'man-db man-db/auto-update boolean false' | chroot base debconf-set-selections
	cp /etc/hosts base/etc/hosts
	mount -t proc proc base/proc
	chroot base apt-get install -y --no-install-recommends \
		systemd-sysv dbus procps iproute2 gcc libc6-dev make git pkgconf man-db logrotate bash-completion
	umount base/proc
	touch base.done
fi

if [ ! -e cluster.done ]; then
	rm -rf --one-file-system cluster scratch
	mkdir -p cluster scratch merged
	mount -t overlay overlay -o lowerdir=base,upperdir=cluster,workdir=scratch merged
	mount -t proc proc merged/proc
	chroot merged apt-get install -y --no-install-recommends corosync corosync-notifyd corosync-qdevice \
		libcpg-dev pacemaker pacemaker-cli-utils pacemaker-resource-agents pcs crmsh dlm-controld
	mkdir merged/srv/debian
	cp merged/var/cache/apt/archives/{corosync,libcorosync,libcfg,libcmap,libcpg,libquorum,libvotequorum}*.deb merged/srv/debian
	(cd merged/srv/debian && dpkg-scanpackages . >Packages)
	echo 'deb [trusted=yes] file:/srv/debian ./' >merged/etc/apt/sources.list
	chroot merged apt-get update
	umount -R merged
	touch cluster.done
fi
