# Switching without following the manual: on a running node, with an immediate purge, or the daemon alone.

create node1 cluster
systemctl --quiet --root "$scratch/node1/tree" mask pcsd.service pcsd-ruby.service
boot node1
eventually on node1 'crm_mon -1 | grep "Online:.*node1"'

step 'the daemon alone, on a running node: corosync stops cleanly, and nothing restarts'
on node1 'sha256sum /etc/corosync/corosync.conf >/run/settings; touch /var/lib/corosync/marker
	apt install -y /mnt/evensong_*.deb
	fails pgrep -x "corosync|pacemakerd"; fails systemctl is-failed corosync pacemaker
	systemctl start pacemaker
	SYSTEMCTL_SKIP_REDIRECT=1 /etc/init.d/corosync status'
runs node1 /usr/sbin/evensongd
eventually on node1 'crm_mon -1 | grep "Online:.*node1"'

step 'back on a running node, without a prompt'
on node1 'apt install -y corosync; systemctl start pacemaker'
runs node1 /usr/sbin/corosync
eventually on node1 'crm_mon -1 | grep "Online:.*node1"'

step 'all packages with --purge, on a running node'
on node1 'apt install -y --purge /mnt/*.deb
	fails pgrep -x "corosync|pacemakerd"; fails systemctl is-failed corosync pacemaker
	sha256sum -c /run/settings; ls /var/lib/corosync/marker; systemctl is-enabled corosync
	systemctl start corosync'
chat node1

step 'back from all packages'
on node1 "$to_corosync; sha256sum -c /run/settings; dpkg -l pacemaker | grep ^ii"
runs node1 /usr/sbin/corosync
