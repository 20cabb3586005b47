# Follows docs/operating/SWITCHING.md on an encrypted three-node pcs cluster that runs a resource. Also tests reboots, the
# upgrade from evensong 0.7.0, switching back to corosync, and the maintenance mode of docs/operating/UPGRADING.md.

nodes=(node1 node2 node3)

# Prints each node on which the resource runs, with its start time.
resource() {
	local node
	for node in "${nodes[@]}"; do on "$node" "find /run -maxdepth 2 -name Dummy-service.state -printf '$node %T@\n'"; done
}
resource_runs_once() { [ "$(resource | wc -l)" = 1 ]; }

# maintain NODE DAEMON COMMAND...: runs a command that stops the node and starts it again on DAEMON. The other nodes
# must be quorate in every membership, and the resource must keep running on one of them without a restart.
maintain() {
	local other before
	for other in "${nodes[@]}"; do
		[ "$other" != "$1" ] || continue
		on "$other" 'rm -f /run/quorum; systemd-run -G -u monitor -p StandardOutput=file:/run/quorum stdbuf -oL corosync-quorumtool -m'
		eventually on "$other" 'grep "^Quorate: *Yes" /run/quorum'
	done
	# Move the resource to another node first.
	on "$1" "pcs node standby $1 --wait; pcs node unstandby $1 --wait"
	eventually resource_runs_once
	before=$(resource)
	[ "${before% *}" != "$1" ]
	on "$1" 'sha256sum /etc/corosync/{corosync.conf,authkey} /etc/{default,logrotate.d}/corosync >~/settings; touch /var/lib/corosync/marker'
	"${@:3}"
	on "$1" 'sha256sum -c ~/settings; ls /var/lib/corosync/{marker,ringid_*}
		systemctl is-enabled corosync
		test "$(dpkg -l pacemaker pcs crmsh corosync-qdevice dlm-controld | grep -c ^ii)" = 5'
	all_online "$1"
	runs "$1" "$2"
	[ "$(resource)" = "$before" ]
	for other in "${nodes[@]}"; do
		[ "$other" != "$1" ] || continue
		on "$other" 'systemctl is-active monitor; systemctl stop monitor
			grep "^Nodes: *2" /run/quorum; fails grep "^Quorate: *No" /run/quorum'
	done
}

switch_to_0_7_0() { maintain "$1" evensong on "$1" "pcs cluster stop; $to_0_7_0; pcs cluster start"; }
runs_this_build() { on "$1" 'evensong status --json | grep "$(evensong --version | cut -d " " -f 2)"'; }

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
for node in "${nodes[@]}"; do runs "$node" corosync; done

for node in "${nodes[@]}"; do
	step "switch $node"
	on "$node" "$(manual SWITCHING Prepare | sed 's,unpacked,/tmp/&,')"
	maintain "$node" evensong on "$node" "$(manual SWITCHING 'Switch a node')"
	is_intact "$node"
	eventually on "$node" 'evensong status'
	on "$node" 'corosync -v | sed -n 2p | grep evensong; corosync-cmapctl -g totem.crypto_cipher | grep aes256; corosync-cfgtool -s
		grep evensong/current/libcpg /proc/$(pidof pacemakerd)/maps'
done

step 'change the section evensong through pcs'
on node1 "echo '$(block RECONFIGURE 'Tune failover')' >>/etc/corosync/corosync.conf
	$(manual RECONFIGURE 'Change a file that pcs manages')"
eventually on node2 'evensong status | grep -i "failure timeout 1"'
on node1 "sed -i '/^evensong {/,/^}/d' /etc/corosync/corosync.conf
	$(manual RECONFIGURE 'Change a file that pcs manages')"
eventually on node2 'evensong status | grep -i "failure timeout [78]"'

step 'reboot'
maintain node1 evensong restart_container node1

step 'on a running node, install, remove and purge corosync, and reinstall evensong'
on node2 'pids=$(pidof corosync pacemakerd)
	apt install corosync
	for command in "apt remove" "apt purge" "dpkg --remove" "dpkg --purge"; do fails $command corosync; done
	fails apt remove libcpg4
	apt autoremove --purge
	'"$to_evensong"' --reinstall
	sha256sum -c ~/settings; systemctl is-enabled corosync
	test "$(pidof corosync pacemakerd)" = "$pids"'
is_intact node2

step 'pcs cluster stop, disable, enable and start; pcs status'
maintain node2 evensong on node2 \
	'pcs cluster stop; pcs cluster disable; fails systemctl is-enabled corosync; pcs cluster enable; pcs cluster start'
on node2 'pcs status >/run/status
	grep "partition with quorum" /run/status; grep "service.*Started" /run/status; grep "corosync: active/enabled" /run/status
	pcs quorum status | grep "^Quorate: *Yes"
	crm status | grep "partition with quorum"'

for node in "${nodes[@]}"; do
	step "switch $node back"
	maintain "$node" corosync on "$node" "$(manual SWITCHING 'Go back')"
	is_back "$node"
done

for node in node1 node2; do
	step "switch $node to 0.7.0, and upgrade it"
	switch_to_0_7_0 "$node"
	upgrade=$(manual UPGRADING 'Upgrade a node')
	# On node2, upgrade while the daemons run. The installation must not restart them.
	[ "$node" = node1 ] || upgrade='pids=$(pidof corosync pacemakerd)
		'"$to_evensong"'; test "$(pidof corosync pacemakerd)" = "$pids"; pcs cluster stop; pcs cluster start'
	maintain "$node" evensong on "$node" "$upgrade"
	is_intact "$node"
	runs_this_build "$node"
done

step 'reboot an upgraded node, and go back from both'
maintain node2 evensong restart_container node2
maintain node2 corosync on node2 "$(manual SWITCHING 'Go back')"
maintain node1 corosync on node1 "$(manual SWITCHING 'Go back')"
is_back node1
is_back node2

step 'in maintenance mode, switch two nodes, and upgrade the one with the resource from 0.7.0'
switch_to_0_7_0 node3
on node1 'crm_resource --resource service --move --node node3; crm_resource --wait
	crm_resource --resource service --clear; crm_resource --wait'
eventually on node1 'crm_resource --resource service --locate | grep node3'
# A stop deletes the resource's state file, so a restart changes its time, and a move changes its node.
undisturbed=$(resource)
[ "${undisturbed% *}" = node3 ]
on node1 "$(manual UPGRADING 'Upgrade without moving resources')"
for node in "${nodes[@]}"; do
	daemon_pid=$(on "$node" 'pidof corosync')
	on "$node" "$(manual UPGRADING 'Upgrade a node')"
	all_online "$node"
	runs "$node" evensong
	on "$node" "test \"\$(pidof corosync)\" != $daemon_pid"
	runs_this_build "$node"
	eventually on "$node" 'crm_resource --resource service --locate | grep node3'
	[ "$(resource)" = "$undisturbed" ]
done
is_intact node3
on node1 "$(manual UPGRADING 'Upgrade without moving resources' 2)"
all_online node1
[ "$(resource)" = "$undisturbed" ]
on node1 'crm_mon -1 >/run/status; grep "service.*Started node3" /run/status; fails grep Failed /run/status'
# Pacemaker manages the resource again, so it moves it away from a node in standby.
on node3 'pcs node standby node3 --wait; pcs node unstandby node3 --wait'
eventually resource_runs_once
moved=$(resource)
[ "${moved% *}" != node3 ]

step 'pcs cluster setup and kill on evensong'
for node in "${nodes[@]}"; do on "$node" 'pcs cluster stop --force'; done
on node1 "$setup"
all_online node1
for node in "${nodes[@]}"; do runs "$node" evensong; done
on node1 'corosync -t --strict; pid=$(pidof corosync); pcs cluster kill; timeout 60 tail --pid=$pid -f /dev/null'
