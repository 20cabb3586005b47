# Tests `make install`: on a host without corosync, next to Debian's corosync, and over a running installation.

step 'without corosync; evsbench and the C examples'
create node1 base
boot node1
on node1 'make -C /mnt/clone install
	cp /usr/local/share/doc/evensong/examples/corosync.conf /etc/corosync
	systemctl enable --now corosync'
runs node1 evensong /usr/local
chat node1
programs node1
on node1 'systemctl stop corosync; make -C /mnt/clone uninstall
	test -z "$(find /usr/local -type f; find /etc/systemd -name corosync.service)"; ls /etc/corosync/corosync.conf'
destroy_all

step "beside Debian's corosync"
create node1 cluster
systemctl --quiet --root "$scratch/node1/tree" mask pcsd.service pcsd-ruby.service
boot node1
on node1 'cd /mnt/clone
	make install 2>&1 | grep "corosync is running"
	systemctl stop corosync
	make install PREFIX=/usr 2>&1 | grep "belongs to the package"
	make install; systemctl start pacemaker'
runs node1 evensong /usr/local
eventually on node1 'pcs status | grep "Online:.*node1"'
on node1 'pcs quorum status; pcs cluster enable; pcs cluster disable; pcs cluster enable
	pcs cluster stop --force; fails pgrep -x corosync'

step 'over a running installation'
on node1 'cd /mnt/clone; systemctl enable --now evensongd
	pid=$(pidof corosync)
	make install
	test "$(systemctl show -P MainPID corosync) $(systemctl is-enabled corosync)" = "$pid enabled"
	systemctl is-active corosync; systemctl restart evensongd'
runs node1 evensong /usr/local

step 'uninstalling leaves a corosync that is enabled and starts'
on node1 'systemctl stop corosync; make -C /mnt/clone uninstall
	test -z "$(dpkg --verify corosync; find /etc/systemd -xtype l)"
	systemctl is-enabled corosync; systemctl start pacemaker'
runs node1 corosync
eventually on node1 'pcs status | grep "Online:.*node1"'
