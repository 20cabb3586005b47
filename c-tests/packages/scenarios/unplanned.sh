# Tests switching and upgrading in ways that the manual does not describe: on a running node, with dpkg instead of apt,
# or with only the daemon's package.

# is_online DAEMON: checks that the node runs that daemon, is online in Pacemaker, and kept its configuration and state
is_online() {
	runs node1 "$1"
	eventually on node1 'crm_mon -1 | grep "Online:.*node1"'
	on node1 'sha256sum -c /run/settings; ls /var/lib/corosync/marker; systemctl is-enabled corosync; dpkg -l pacemaker | grep ^ii'
}

create node1 cluster
systemctl --quiet --root "$scratch/node1/tree" mask pcsd.service pcsd-ruby.service
boot node1
on node1 'echo "# edited" >>/etc/corosync/corosync.conf; sha256sum /etc/corosync/corosync.conf >/run/settings; touch /var/lib/corosync/marker'
is_online corosync

step 'the library and development packages alone leave a corosync node working'
on node1 'apt install /mnt/libevensong*.deb; fails dpkg -s evensong; corosync-cpgtool; systemctl restart pacemaker'
is_online corosync
chat node1

step 'dpkg -i on a running node: corosync stops cleanly, and nothing restarts'
on node1 'dpkg -i /mnt/evensong_*.deb
	fails pidof corosync pacemakerd; fails systemctl is-failed corosync pacemaker
	systemctl start pacemaker
	SYSTEMCTL_SKIP_REDIRECT=1 /etc/init.d/corosync status'
is_intact node1
is_online evensong
chat node1

step "a new corosync package does not replace evensong's files"
on node1 'apt install --reinstall corosync corosync-notifyd libcpg4; systemctl cat corosync | grep Evensong'
is_intact node1
is_online evensong

step 'dpkg --purge on a running node: the daemon runs until the next restart'
on node1 'pids=$(pidof corosync pacemakerd); dpkg --purge evensong
	test "$(pidof corosync pacemakerd)" = "$pids"; corosync-quorumtool
	systemctl stop corosync; fails systemctl is-failed corosync; systemctl start pacemaker'
is_back node1
is_online corosync

step 'the daemon alone'
on node1 'apt purge "libevensong*"; apt install /mnt/evensong_*.deb; systemctl start pacemaker'
is_online evensong

step 'an upgrade from 0.7.0 with dpkg -i'
on node1 "apt purge evensong; $to_0_7_0; systemctl start pacemaker"
is_online evensong
on node1 'pids=$(pidof corosync pacemakerd)
	dpkg -i /mnt/evensong_*.deb /mnt/libevensong_*.deb
	test "$(pidof corosync pacemakerd)" = "$pids"; corosync-quorumtool; systemctl restart corosync'
is_intact node1
is_online evensong

step 'a downgrade to 0.7.0, and an upgrade of only one package and then of the other'
for order in 'evensong libevensong' 'libevensong evensong'; do
	on node1 "dpkg -i /mnt/0.7.0/evensong_*.deb /mnt/0.7.0/libevensong_*.deb
		for package in $order; do apt install /mnt/\${package}_*.deb; dpkg -l pacemaker | grep ^ii; done"
	is_intact node1
done

# The packages of 0.7.0 stand in for those of 0.6.0, because the refusal depends only on the version.
step 'an upgrade from 0.6.0 is refused, and succeeds through 0.7.0'
on node1 'for package in evensong libevensong; do
		dpkg-deb --raw-extract /mnt/0.7.0/${package}_*.deb /tmp/$package
		sed -i "s/^Version: .*/Version: 0.6.0/" /tmp/$package/DEBIAN/control
		dpkg-deb -Znone --build /tmp/$package /tmp/$package.deb
	done
	dpkg -i /tmp/evensong.deb /tmp/libevensong.deb
	fails dpkg -i /mnt/evensong_*.deb /mnt/libevensong_*.deb 2>/run/refusal; grep "upgrade to 0.7.0 first" /run/refusal
	test "$(dpkg-query -Wf "\${Version} " evensong libevensong)" = "0.6.0 0.6.0 "'
is_intact node1
on node1 "$to_0_7_0; $to_evensong; systemctl restart corosync"
is_intact node1
is_online evensong

step 'apt autoremove after the way back'
on node1 'apt purge "*evensong*"; apt autoremove --purge; systemctl restart corosync'
is_back node1
is_online corosync
