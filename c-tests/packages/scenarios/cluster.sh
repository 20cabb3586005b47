# docs/SWITCHING.md on an encrypted pcs cluster of three nodes with a resource, and the way back.

nodes=(node1 node2 node3)

all_online() { eventually on "$1" 'crm_mon -1 | grep -F "Online: [ node1 node2 node3 ]"; crm_resource --wait'; }

# Where the resource runs, and since when.
resource() {
	local node
	for node in "${nodes[@]}"; do on "$node" "find /run -maxdepth 2 -name Dummy-service.state -printf '$node %T@\n'"; done
}
resource_runs_once() { [ "$(resource | wc -l)" = 1 ]; }

# maintain NODE SCRIPT DAEMON: runs the script while the node is stopped. The other nodes must be quorate in every
# membership, and the resource must run on one of them without a restart.
maintain() {
	local other before
	for other in "${nodes[@]}"; do
		[ "$other" != "$1" ] || continue
		on "$other" 'rm -f /run/quorum; systemd-run -G -u monitor -p StandardOutput=file:/run/quorum stdbuf -oL corosync-quorumtool -m'
		eventually on "$other" 'grep "^Quorate: *Yes" /run/quorum'
	done
	on "$1" 'pcs cluster stop; fails pgrep -x corosync'
	eventually resource_runs_once
	before=$(resource)
	[ "${before% *}" != "$1" ]
	on "$1" 'sha256sum /etc/corosync/{corosync.conf,authkey} /etc/default/corosync >/run/settings
		sha256sum /var/lib/corosync/ringid_* >/run/state'
	on "$1" "$2"
	on "$1" 'sha256sum -c /run/settings
		systemctl is-enabled corosync
		test "$(dpkg -l pacemaker pcs crmsh corosync-qdevice dlm-controld | grep -c ^ii)" = 5
		corosync -t
		pcs cluster start'
	all_online "$1"
	runs "$1" "$3"
	[ "$(resource)" = "$before" ]
	for other in "${nodes[@]}"; do
		[ "$other" != "$1" ] || continue
		on "$other" 'systemctl is-active monitor; systemctl stop monitor
			grep "^Nodes: *2" /run/quorum; fails grep "^Quorate: *No" /run/quorum'
	done
}

step 'pcs cluster setup on corosync'
for node in "${nodes[@]}"; do
	create "$node" cluster
	boot "$node"
	on "$node" 'echo hacluster:container | chpasswd'
done
eventually on node1 'pcs host auth node1 node2 node3 -u hacluster -p container'
setup='pcs cluster setup example node1 node2 node3 transport knet crypto cipher=aes256 hash=sha256 --force --start --enable'
on node1 "$setup"
all_online node1
on node1 'pcs property set stonith-enabled=false
	pcs resource create service ocf:pacemaker:Dummy op monitor interval=5s meta resource-stickiness=100 --wait'
for node in "${nodes[@]}"; do runs "$node" /usr/sbin/corosync; done

for node in "${nodes[@]}"; do
	step "switch $node"
	maintain "$node" "$to_evensong; sha256sum -c /run/state; fails pgrep -x corosync" /usr/sbin/evensongd
	eventually on "$node" 'evensong status'
	on "$node" 'corosync-cmapctl -g totem.crypto_cipher | grep aes256; corosync-cfgtool -s'
done

step 'purge corosync and reinstall evensong on a running node'
on node2 'pids=$(pidof corosync pacemakerd)
	files=$(ls /var/lib/corosync/* /var/log/corosync/* /etc/{default,init.d,logrotate.d}/corosync)
	apt purge -y corosync corosync-notifyd
	'"$to_evensong"' --reinstall
	sha256sum -c /run/settings; ls $files; systemctl is-enabled corosync
	test "$(pidof corosync pacemakerd)" = "$pids"'

step 'pcs cluster stop, disable, enable and start; pcs status'
maintain node2 'pcs cluster disable; fails systemctl is-enabled corosync; pcs cluster enable' /usr/sbin/evensongd
on node2 'pcs status >/run/status
	grep "partition with quorum" /run/status; grep "service.*Started" /run/status; grep "corosync: active/enabled" /run/status
	pcs quorum status | grep "^Quorate: *Yes"
	crm status | grep "partition with quorum"'

for node in "${nodes[@]}"; do
	step "switch $node back"
	maintain "$node" "$to_corosync; dpkg --purge evensong" /usr/sbin/corosync
	on "$node" 'test -z "$(dpkg-divert --list evensong)"; dpkg -S libcpg.so.4 | grep ^libcpg4; ls /etc/logrotate.d/corosync'
done

step 'pcs cluster setup and kill on evensong'
for node in "${nodes[@]}"; do on "$node" "pcs cluster stop --force; $to_evensong"; done
on node1 "$setup"
all_online node1
for node in "${nodes[@]}"; do runs "$node" /usr/sbin/evensongd; done
on node1 'corosync -t --strict; pid=$(pidof corosync); pcs cluster kill; timeout 60 tail --pid=$pid -f /dev/null'
