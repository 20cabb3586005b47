# These files in /etc are conffiles of Debian's packages. They are not ours, or dpkg would offer to replace
# a cluster's configuration at every switch. All but corosync.conf are created from templates if absent.
defaults='default/corosync default/corosync-notifyd init.d/corosync init.d/corosync-notifyd logrotate.d/corosync'
shared="corosync/corosync.conf $defaults"
templates=/usr/share/evensong/etc
# Exists from preinst to postinst, unless this is an upgrade.
new_install=/var/lib/evensong.dpkg-new

has_systemd() { [ -d /run/systemd/system ]; }
