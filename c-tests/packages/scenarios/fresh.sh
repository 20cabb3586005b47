# Installs the packages on a host without corosync, and tests the behaviour of the systemd unit.

# failed_once STATUS: checks that the unit has failed with that exit status or signal number, and was not restarted
failed_once() {
	eventually on node1 'systemctl is-failed corosync'
	on node1 'test "$(systemctl show -P NRestarts corosync) $(systemctl show -P ExecMainStatus corosync)" = "0 '"$1"'"
		systemctl reset-failed'
}

create node1 base
boot node1
step 'the development packages need no daemon, and carry the licence notices'
on node1 'apt install --no-install-recommends /mnt/libevensong*.deb; test ! -e /usr/sbin/corosync
	cc -o /tmp/chat /mnt/clone/examples/chat.c $(pkg-config --cflags --libs libcpg libcorosync_common)
	fails grep -e "not found" -e evensong <(ldd /tmp/chat)
	test -z "$(find /usr/lib/*/evensong/legacy /usr/lib/*/lib*.so -xtype l)"
	for file in /usr/share/doc/libevensong*/copyright; do grep "^libc 0.2" $file; grep "Permission is hereby granted" $file; done'

step 'install; nothing is enabled or started; the runtime packages take less than 50 MB'
on node1 'apt install --no-install-recommends /mnt/evensong_*.deb
	fails pgrep -x corosync; fails systemctl is-enabled corosync
	grep "^ring 0" /usr/share/doc/evensong/copyright
	kib=$(dpkg-query -Wf "\${Installed-Size}+" evensong libevensong libevensong-legacy)
	test $(((${kib}0) * 1024)) -lt 50000000
	man -w corosync votequorum cmap_keys cpg_join evs_join'
is_intact node1

step 'without a configuration the unit is skipped, unless an option names one; an invalid one fails once'
on node1 'mv /etc/corosync/{corosync,other}.conf; fails corosync -t
	systemctl start corosync; fails systemctl is-active corosync; fails systemctl is-failed corosync'
eventually on node1 'journalctl -u corosync | grep "/etc/corosync/corosync.conf does not exist"'
on node1 'echo COROSYNC_OPTIONS=\"-c /etc/corosync/other.conf\" >/etc/default/corosync
	systemctl start corosync; systemctl is-active corosync; systemctl stop corosync; : >/etc/default/corosync'
on node1 'echo "totem {" >/etc/corosync/corosync.conf; fails systemctl start corosync'
failed_once 8

step 'evensongd.service with the example configuration; evsbench and the C examples'
on node1 'sed "/logfile/s/#//" /usr/share/doc/evensong/examples/corosync.conf >/etc/corosync/corosync.conf
	systemctl enable --now evensongd; systemctl is-enabled corosync; systemctl is-active evensongd'
runs node1 evensong
chat node1
programs node1

step 'D-Bus policy and log rotation'
on node1 'busctl call org.freedesktop.DBus / org.freedesktop.DBus RequestName su org.corosync 0
	systemd-run --uid=nobody -p StandardOutput=file:/run/signals dbus-monitor --system interface=org.corosync
	systemctl start corosync-notifyd; logrotate --force /etc/logrotate.d/corosync'
eventually on node1 'corosync-cpgtool; grep ConnectionStateChange /run/signals; ls /var/log/corosync/corosync.log{,.1.gz}'

step 'evensong-metrics.service reaches the daemon from its sandbox'
on node1 'systemctl start evensong-metrics'
eventually on node1 'exec 5<>/dev/tcp/127.0.0.1/9405; printf "GET /metrics HTTP/1.0\r\n\r\n" >&5; grep -m1 "^evensong_up 1" <&5'

step 'a clean stop; no restart after a crash'
on node1 'systemctl stop evensongd; fails systemctl is-failed corosync; test ! -e /run/corosync.pid
	systemctl start corosync; kill -KILL $(cat /run/corosync.pid)'
failed_once 9

step "corosync's init script"
on node1 'export SYSTEMCTL_SKIP_REDIRECT=1
	/etc/init.d/corosync start; /etc/init.d/corosync status; evensong status
	/etc/init.d/corosync stop; fails /etc/init.d/corosync status'

step 'boot with and without nocluster'
power_off node1
boot node1 nocluster
on node1 'systemctl start corosync; fails pgrep -x corosync'
power_off node1
boot node1
runs node1 evensong

step 'a purge keeps configuration and state, also through autoremove'
on node1 'systemctl stop corosync; apt purge evensong libevensong; apt autoremove --purge
	ls /etc/corosync/corosync.conf /var/lib/corosync/ringid_1'
is_back node1
destroy_all

step 'an installation where corosync never was and an upgrade from 0.7.0, with a disabled unit, a policy-rc.d and the state of a make install'
create node1 base
boot node1
on node1 'mkdir /var/lib/evensong; cp /mnt/clone/c-tests/fixtures/0.1.0/ringid_1 /var/lib/evensong
	printf "#!/bin/sh\nexit 0\n" | install /dev/stdin /usr/sbin/policy-rc.d; sha256sum /usr/sbin/policy-rc.d >/run/policy
	apt install --no-install-recommends /mnt/*.deb; sha256sum -c /run/policy; dpkg -i /mnt/0.7.0/*.deb
	cp /usr/share/doc/evensong/examples/corosync.conf /etc/corosync; sha256sum /etc/corosync/corosync.conf >/run/settings
	systemctl start corosync; pid=$(pidof corosync)
	apt install --no-install-recommends /mnt/*.deb
	sha256sum -c /run/policy; rm /usr/sbin/policy-rc.d
	test "$(pidof corosync)" = "$pid"; fails systemctl is-enabled corosync; sha256sum -c /run/settings
	systemctl restart evensongd; ls /var/lib/evensong/history_1; fails ls /var/lib/corosync/ringid_1'
is_intact node1
chat node1
on node1 'apt install --no-install-recommends corosync-notifyd; apt remove evensong'
is_back node1
