#!/bin/bash
# image.sh RELEASE DIRECTORY - build the Debian trees of the package tests, unless DIRECTORY has them.
# Each tree is an overlay on the previous one:
#   minimal   what make demo and make check require besides Rust: gcc, make and git
#   base      systemd, and a local apt repository with everything that the tests install
#   cluster   corosync, the software that depends on it, and the tools that the scenarios need on every node
# MIRROR selects the Debian mirror; the default is the first that apt uses.
set -euo pipefail
[ -n "${IN_NAMESPACE:-}" ] || IN_NAMESPACE=1 exec unshare --mount bash "$0" "$@"
release=$1
mkdir -p "$2"
cd "$2"
export DEBIAN_FRONTEND=noninteractive LC_ALL=C
stack=(corosync corosync-notifyd corosync-qdevice libcpg-dev pacemaker pacemaker-cli-utils pacemaker-resource-agents
	pcs crmsh dlm-controld openssh-server iptables iputils-ping psmisc)
optional=(corosync-qnetd sbd gfs2-utils kmod debhelper build-essential)
# Debian 12 has no package of Pacemaker's test suite.
[ "$release" = bookworm ] || optional+=(pacemaker-cts resource-agents)

# open_layer NAME LOWER: mounts a new, empty layer on merged/
open_layer() {
	rm -rf --one-file-system "$1" scratch
	mkdir -p "$1" scratch merged
	mount -t overlay overlay -o "lowerdir=$2,upperdir=$1,workdir=scratch" merged
	mount -t proc proc merged/proc
}
apt_install() { chroot merged apt-get install -y --no-install-recommends "$@"; }

if [ ! -e minimal.done ]; then
	# shellcheck disable=SC2016 # apt expands it
	: "${MIRROR:=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)}"
	rm -rf --one-file-system minimal base.done
	eatmydata debootstrap --variant=minbase --include=eatmydata "$release" minimal ${MIRROR:+"$MIRROR"}
	printf '#!/bin/sh\nexit 101\n' | install /dev/stdin minimal/usr/sbin/policy-rc.d
	echo force-unsafe-io >minimal/etc/dpkg/dpkg.cfg.d/unsafe-io
	echo 'man-db man-db/auto-update boolean false' | chroot minimal debconf-set-selections
	cp /etc/hosts minimal/etc/hosts
	chroot minimal apt-get install -y --no-install-recommends gcc libc6-dev make git
	touch minimal.done
fi

if [ "$(cat base.done 2>/dev/null)" != "${stack[*]} ${optional[*]}" ]; then
	rm -f base.done cluster.done
	open_layer base minimal
	apt_install systemd-sysv dbus procps iproute2 sudo pkgconf man-db logrotate bash-completion
	chroot merged apt-get clean
	apt_install --download-only "${stack[@]}" "${optional[@]}"
	# pacemaker-remote conflicts with pacemaker, so it needs a separate apt call.
	apt_install --download-only pacemaker-remote
	mkdir merged/srv/debian
	mv merged/var/cache/apt/archives/*.deb merged/srv/debian
	(cd merged/srv/debian && dpkg-scanpackages . >Packages)
	echo 'deb [trusted=yes] file:/srv/debian ./' >merged/etc/apt/sources.list
	chroot merged apt-get update
	umount -R merged
	echo "${stack[*]} ${optional[*]}" >base.done
fi

if [ ! -e cluster.done ]; then
	open_layer cluster base:minimal
	apt_install "${stack[@]}"
	umount -R merged
	touch cluster.done
fi
