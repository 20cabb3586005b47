# The packages on a host without corosync, and the behaviour of the unit.

# failed_once STATUS
failed_once() {
	eventually on node1 'systemctl is-failed corosync'
	on node1 'test "$(systemctl show -P NRestarts corosync) $(systemctl show -P ExecMainStatus corosync)" = "0 '"$1"'"
		systemctl reset-failed'
}

create node1 base
boot node1
step 'install; the runtime packages take less than 50 MB'
on node1 'apt install -y --no-install-recommends /mnt/*.deb
	fails pgrep -x corosync
	kib=$(dpkg-query -Wf "\${Installed-Size}+" evensong libevensong libevensong-legacy)
	test $(((${kib}0) * 1024)) -lt 50000000
	man -w corosync votequorum cmap_keys cpg_join evs_join'

step 'a missing or invalid configuration fails once, and the journal says why'
on node1 'fails systemctl start corosync'
failed_once 8
eventually on node1 'journalctl -t corosync | grep /etc/corosync/corosync.conf'
on node1 'echo "totem {" >/etc/corosync/corosync.conf; fails systemctl start corosync'
failed_once 8

step 'evensongd.service with the example configuration; chat.c'
on node1 'sed "/logfile/s/#//" /usr/share/doc/evensong/examples/corosync.conf >/etc/corosync/corosync.conf
	systemctl enable --now evensongd; systemctl is-enabled corosync; systemctl is-active evensongd'
runs node1 /usr/sbin/evensongd
chat node1

step 'D-Bus policy and log rotation'
on node1 'busctl call org.freedesktop.DBus / org.freedesktop.DBus RequestName su org.corosync 0
	systemd-run --uid=nobody -p StandardOutput=file:/run/signals dbus-monitor --system interface=org.corosync
	systemctl start corosync-notifyd; logrotate --force /etc/logrotate.d/corosync'
eventually on node1 'corosync-cpgtool; grep ConnectionStateChange /run/signals; ls /var/log/corosync/corosync.log{,.1}'

step 'evensong-metrics.service reaches the daemon from its sandbox'
on node1 'systemctl start evensong-metrics'
eventually on node1 'exec 5<>/dev/tcp/127.0.0.1/9405; printf "GET /metrics HTTP/1.0\r\n\r\n" >&5; grep -m1 "^evensong_up 1" <&5'

step 'a clean stop; no restart after a crash'
on node1 'systemctl stop evensongd; fails systemctl is-failed corosync; test ! -e /run/corosync.pid
	systemctl start corosync; kill -KILL $(cat /run/corosync.pid)'
failed_once 9

step 'init scripts'
on node1 'export SYSTEMCTL_SKIP_REDIRECT=1
	for name in corosync corosync-notifyd; do /etc/init.d/$name start; /etc/init.d/$name status; done
	for name in corosync-notifyd corosync; do /etc/init.d/$name stop; fails /etc/init.d/$name status; done'

step 'boot with and without nocluster'
power_off node1
boot node1 nocluster
on node1 'systemctl start corosync; fails pgrep -x corosync'
power_off node1
boot node1
runs node1 /usr/sbin/evensongd

step 'a purge stops the daemon and keeps configuration and state'
on node1 'apt purge -y evensong; fails pgrep -x corosync
	ls /etc/corosync/corosync.conf /var/lib/corosync/ringid_1
	test -z "$(find /etc/{default,init.d,logrotate.d} -name "corosync*")"'
