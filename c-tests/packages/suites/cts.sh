# Runs each test of Pacemaker's cts-lab once, with the resources that cts-lab creates and with fencing. cts-lab runs on
# node4 and tests nodes 1 to 3. DAEMON=corosync runs it on corosync for comparison. CTS_ARGS selects other tests, as in
# '--choose Restart'.

nodes=(node1 node2 node3)
daemon=${DAEMON:-evensong}

step "three nodes on $daemon"
ssh-keygen -q -N '' -t ed25519 -f "$scratch/share/key"
# Four tests restart a member as a remote node. Debian's pacemaker-remote conflicts with pacemaker, so the loop below
# only unpacks that package and does not install it.
for node in "${nodes[@]}" node4; do
	create "$node" cluster
	install_fence_agent "$node" fence_container
	boot "$node"
	on "$node" 'systemctl disable --now pacemaker corosync corosync-notifyd pcsd
		apt install --no-install-recommends pacemaker-cts resource-agents
		dpkg-deb --fsys-tarfile /srv/debian/pacemaker-remote_*.deb | tar -x -C / --skip-old-files; systemctl daemon-reload
		mkdir -p ~/.ssh; cp /mnt/key ~/.ssh/id_ed25519; cp /mnt/key.pub ~/.ssh/authorized_keys
		printf "%s\n" "StrictHostKeyChecking no" "LogLevel error" "ControlMaster auto" "ControlPath /run/ssh-%h" "ControlPersist 60" >~/.ssh/config'
done
for node in "${nodes[@]}"; do
	[ "$daemon" = corosync ] || on "$node" "$to_evensong"
done
on node1 "$(manual FIRST-CLUSTER Configure)"
on node1 'systemctl start corosync'
runs node1 "$daemon"
on node1 'systemctl stop corosync'

step 'cts-lab'
limit=14400 with_power_switch on node4 "/usr/share/pacemaker/tests/cts-lab --nodes '${nodes[*]}' --yes --outputfile /var/log/cts.log \
	--populate-resources --test-ip-base 192.0.2.100 --experimental-tests \
	--stonith-type fence_container --stonith-args pcmk_host_list=all ${CTS_ARGS:---once}"
# cts-lab exits with 0 even if it found errors in the logs or an audit failed, so check its log. Two races of
# Pacemaker also occur on corosync, and their errors are ignored:
# - pacemakerd keeps polling a child that it is stopping. pacemaker-based refuses that connection while it waits for a
#   peer to acknowledge its exit. Between any child's exit and the SIGCHLD, pacemakerd finds no executable.
# - Pacemaker forgets a start that is still running when a further partition joins, and starts the resource again.
#   SplitBrain provokes that with FencingFail, a dummy fence device whose start takes many seconds.
# Two other complaints are known, and are not ignored, because they have not been seen on corosync:
# - "Connection to attrd closed" can follow when ComponentFail has killed the daemon. pacemaker-attrd probably exits
#   before pacemaker-controld notices the daemon's end.
# - "Local CIB ... differs" can occur on an overloaded host, for a node whose join Pacemaker has not finished.
# "did not send stop result" is not ignored either, because a lost message would look the same. It can follow when
# ComponentFail ends a node's controller. The scheduler's input may then lack that node's attributes but still show it
# online, also on corosync. Pacemaker sends a stop to the absent controller instead of fencing the node.
on node4 "fails grep -v -e 'pacemakerd.*Could not get executable for PID [0-9]*: No such file' \
	-e 'pacemaker-based.*Error in connection setup .*: Connection refused' \
	-e 'stonith resource FencingFail might be active on 2 nodes' -e 'Audit FileAudit FAILED' \
	<(grep -E 'node4 (BadNews:|Audit .* FAILED)' /var/log/cts.log)
	grep 'Overall Results' /var/log/cts.log"
# NearQuorumPoint draws the nodes that it starts and stops, and skips itself if the draw changes none of them.
on node4 "fails grep -v NearQuorumPoint <(grep \"Test .*'skipped': [1-9]\" /var/log/cts.log)"

# FileAudit is judged by its findings, which are core files and stale IPC files. When ComponentFail kills one of
# Pacemaker's daemons, nobody removes the directories that libqb has made for that daemon's connections, also on
# corosync. Their names begin with the process id of the server. Every other finding is a fault.
on node4 'grep -E "Warning: (Stale IPC file|.* core file)" /var/log/cts.log || :' >"$scratch/findings"
cat "$scratch/findings"
mapfile -t findings <"$scratch/findings"
for finding in "${findings[@]}"; do
	[[ $finding =~ Stale\ IPC\ file\ on\ (node[1-3]):\ d.*\ qb-([0-9]+)- ]]
	on "${BASH_REMATCH[1]}" "journalctl _PID=${BASH_REMATCH[2]} | grep -m 1 ' pacemaker-[a-z]*\[${BASH_REMATCH[2]}\]: '"
done
