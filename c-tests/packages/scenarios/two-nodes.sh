# Runs the commands in docs/operating/TWO-NODES.md. Each quorum rule is combined with each kind of fencing that suits it, and
# then tested with a network partition.

pair=(node1 node2)

# guide HEADING [N]: like `manual`, but adds the password, which pcs would otherwise prompt for
guide() { manual TWO-NODES "$@" | sed 's/-u hacluster/& -p container/'; }

both_online() { eventually on node1 'crm_mon -1 | grep -F "Online: [ node1 node2 ]"; crm_resource --wait'; }
has_service() { nsenter --target "${leader[$1]}" --all test -e /run/Dummy-service.state; }
is_up() { kill -0 "${leader[$1]}" 2>/dev/null; }
has_flag() { for node in "${pair[@]}"; do eventually on "$node" "corosync-quorumtool | grep '^Flags:.* $1'"; done; }

# Makes sure that sbd cannot reset the host: the container must have no writable sysrq and no watchdog device. That
# leaves sbd with reboot(2), which in a PID namespace ends only the container. A plain file stands in for the watchdog,
# so sbd gets -T, which keeps it from setting the watchdog's timeout. -R keeps sbd from asking for real-time priority,
# which a container does not have.
confine_sbd() {
	on "$1" 'test ! -w /proc/sysrq-trigger; test ! -w /proc/sys/kernel/sysrq; test ! -c /dev/watchdog
		echo "f /dev/watchdog" >/etc/tmpfiles.d/watchdog.conf; systemd-tmpfiles --create watchdog.conf
		printf "%s\n" "SBD_OPTS=\"-T -R\"" SBD_MOVE_TO_ROOT_CGROUP=no SBD_TIMEOUT_ACTION=noflush,reboot >>/etc/default/sbd'
}

# use_sbd TIMEOUT: sets up sbd as the manual describes, but with TIMEOUT as its watchdog timeout in seconds
use_sbd() {
	local node
	for node in "${pair[@]}"; do on "$node" "$(guide 'Fence with sbd' | sed "s/timeout=5 /timeout=$1 /")"; done
	for node in "${pair[@]}"; do confine_sbd "$node"; done
	on node1 "timeout=$1; $(guide 'Fence with sbd' 2)"
}

use_power() { on node1 "$(guide 'Fence by power')"; }
remove_power() { on node1 'pcs stonith delete power1; pcs stonith delete power2'; }

# Cuts the two nodes off from each other, but not from the qnetd host, while the service runs on node2. The service
# may start on node1 only after node2 has been reset.
split() {
	local node deadline
	both_online
	has_service node2 ||
		on node1 'crm_resource --resource service --move --node node2; crm_resource --wait; crm_resource --resource service --clear'
	has_service node2
	# sbd must have seen the healthy cluster before it reacts to a broken one.
	sleep 5
	for node in "${pair[@]}"; do bridge link set dev "vb-$node" isolated on; done
	deadline=$((SECONDS + 180))
	until [ -e "$scratch/power/node2" ] || ! is_up node2; do
		if has_service node1 || [ $SECONDS -ge $deadline ]; then return 1; fi
		sleep 0.1
	done
	if has_service node1 || [ -e "$scratch/power/node1" ]; then return 1; fi
	power_off node2
	rm -f "$scratch/power/node2"
	eventually has_service node1
	boot node2
	on node2 'pcs cluster start'
	both_online
	on node1 "{ $(guide 'Test a split'); } >/run/report; grep 'node2' /run/report; grep 'reboot of node2 successful' /run/report"
}

step 'create the cluster'
for node in node1 node2 node3; do
	create "$node" cluster
	install_fence_agent "$node" fence_ipmilan
	boot "$node"
	on "$node" 'echo hacluster:container | chpasswd; systemctl disable --now pacemaker corosync'
done
for node in "${pair[@]}"; do on "$node" "$to_evensong"; done
eventually on node1 'pcs pcsd status node1 node2 | grep -c "Unable to authenticate" | grep -x 2'
on node1 "$(guide 'Create the cluster')"
for node in "${pair[@]}"; do runs "$node" evensong; done
on node1 'pcs resource create service ocf:pacemaker:Dummy op monitor interval=5s meta resource-stickiness=100'

step 'two_node, with power fencing'
has_flag 2Node
use_power
split

step 'a tie-breaker, with power fencing'
on node1 "$(guide 'Use a tie-breaker')"
has_flag AutoTieBreaker
split

step 'a tie-breaker, with sbd'
remove_power
use_sbd 5
split

step 'a quorum device, with power fencing'
on node1 'crm_attribute --name stonith-watchdog-timeout --delete; pcs cluster stop --all'
for node in "${pair[@]}"; do on "$node" 'systemctl disable sbd; systemctl unmask corosync-qdevice'; done
on node3 'apt install corosync-qnetd'
on node1 "$(guide 'Use a tie-breaker' | sed 's/=1$/=0/')"
on node1 "$(guide 'Use a quorum device')"
has_flag Qdevice
use_power
split

step 'a quorum device, with sbd'
remove_power
# The watchdog timeout must cover the 30 s that a quorum device can take to decide.
use_sbd 35
split
