# Runs Pacemaker, diskless sbd with softdog, kernel DLM and GFS2 on three virtual machines. Each of them appends records
# to a shared file with guest/writer.c. The cluster goes through the same faults on corosync, for comparison, and on
# evensong, and then switches back.
# shellcheck source-path=SCRIPTDIR/..

. "$here/guests.sh"
. "$here/guest/records.sh"
nodes=(node1 node2 node3)
# The token timeout is 10.65 s, and corosync needs another 12.8 s to form a ring without a silent node.
# The short pause is below the token timeout, so no node may be fenced. The long pause exceeds the sum of both times.
short_pause=5 long_pause=30 complaints=0

prepare() {
	local tree=$scratch/$1/tree
	create "$1" cluster
	install -D "$here/guest/writer-agent.sh" "$tree/usr/lib/ocf/resource.d/test/writer"
	# At a shutdown, systemd must leave the unmounting to pacemaker, or the node is fenced for a failed stop.
	printf '%s\n' '[Unit]' After=srv-shared.mount | install -D -m 644 /dev/stdin "$tree/etc/systemd/system/pacemaker.service.d/shared.conf"
	cp "$here/guest/corosync.conf" "$scratch/authkey" "$tree/etc/corosync"
	inside "$1" root 'apt install --no-install-recommends sbd gfs2-utils kmod
		cc -O2 -Wall -Wextra -Werror -o /usr/local/bin/writer /mnt/guest/writer.c
		sed -i "s/^SBD_WATCHDOG_TIMEOUT=.*/SBD_WATCHDOG_TIMEOUT=15/" /etc/default/sbd
		systemctl enable corosync pacemaker sbd
		cp /mnt/guest/cib.xml /srv; rm /srv/debian/*.deb'
	make_disk "$1"
}

others() { printf '%s\n' "${nodes[@]}" | grep -vx "$1"; }
# fencings NODE: counts the log lines, on all nodes, that report the fencing of NODE. NODE may be a pattern.
fencings() { cat "$logs/$scenario"-node?.journal | grep -ac "pacemaker-controld.*Peer $1 was terminated" || true; }
# Counts the log lines, on all nodes, that report the replay of a GFS2 journal.
recoveries() { cat "$logs/$scenario"-node?.console | grep -ac 'gfs2: .*Replaying journal' || true; }
# exceeds NUMBER COMMAND...: succeeds if the command prints a larger number
exceeds() { [ "$("${@:2}")" -gt "$1" ]; }

# Waits until all nodes write again, and checks that none was reset unexpectedly.
settle() {
	local node
	await_writers "${nodes[@]}"
	on node1 'crm_resource --wait; crm_mon -1 >/run/report
		grep -F "Online: [ node1 node2 node3 ]" /run/report; fails grep "Failed" /run/report'
	for node in "${nodes[@]}"; do is_up "$node"; done
}

# Records a failed check without stopping, because a run takes long. The suite then fails at its end.
complain() {
	complaints=$((complaints + 1))
	echo "$scenario: WRONG: $1" >&3
}

# says NODE COMMAND PATTERN: checks that the output of `evensong COMMAND` matches, whatever its exit code.
# On corosync it checks nothing.
says() {
	[ "$daemon" = evensong ] || return 0
	on "$1" "evensong $2 || true" | tee "$scratch/report"
	grep -qE "$3" "$scratch/report" || complain "evensong $2 on $1 lacks: $3"
}

# remembers NODE PATTERN: checks that `evensong history` has a matching entry, from 30 s before the fault onwards
remembers() { says "$1" "history --since $((SECONDS - began + 30))s" "$2"; }

# The injected faults follow each other so closely that status is right to call the membership unstable, with exit code
# 3. It must report nothing else.
is_healthy() {
	local check='code=0; evensong status >/run/report || code=$?; cat /run/report
		[ $code = 0 ] || { [ $code = 3 ] && grep -q "Membership is unstable" /run/report &&
			fails grep "^ *!" <(grep -v "Membership is unstable" /run/report); }'
	[ "$daemon" = corosync ] || eventually on "$1" "$check" || complain "$1 is not healthy"
}

# fault TITLE: starts a step, and records its start as the time of the fault. It injects nothing.
fault() {
	step "$daemon: $1"
	began=$SECONDS
}

# fenced NODE REASON COMMAND...: runs the command, which injects a fault. The node must reset before another node
# replays its GFS2 journal. The others must then write without it, and `evensong status` on them must give REASON.
# The node stays down.
fenced() {
	local fencings recoveries survivors node
	fencings=$(fencings "$1") recoveries=$(recoveries)
	mapfile -t survivors < <(others "$1")
	"${@:3}"
	eventually is_down "$1"
	[ "$(recoveries)" = "$recoveries" ]
	echo "$1 was down after $((SECONDS - began)) s"
	power_off "$1"
	await_writers "${survivors[@]}"
	echo "the others wrote again after $((SECONDS - began)) s"
	eventually exceeds "$fencings" fencings "$1"
	eventually exceeds "$recoveries" recoveries
	for node in "${survivors[@]}"; do
		says "$node" status "$1 is offline.*$2"
		remembers "$node" "2 members; left \(.*\): $1"
	done
}

# undisturbed COMMAND...: runs the command, and checks that no node is fenced and no GFS2 journal is replayed
undisturbed() {
	local before
	before="$(fencings 'node.') $(recoveries)"
	"$@"
	settle
	[ "$(fencings 'node.') $(recoveries)" = "$before" ]
}

rejoin() {
	boot "$1"
	settle
	is_healthy "$1"
}

kill_daemon() { send "$1" kill 'kill -KILL "$(cat /run/corosync.pid)"'; }
cut_off() { ip link set "vb-$1" nomaster; }
pull_plug() { kill -KILL "${supervisor[$1]}"; }

# A paused guest's watchdog stops too, so the guest resumes after its removal and may rejoin the ring before it resets.
# dlm_controld then kills every node that has left and returned while its own node kept quorum. Evensong reports a loss
# of quorum to the resumed node first, so only that node is killed. Corosync reports none, so both sides try to kill
# each other, and either may win. On corosync, the guest therefore resumes without its network.
pause_until_removed() {
	if [ "$daemon" = corosync ]; then cut_off "$1"; fi
	pause "$1" $long_pause
}

reboot_cleanly() {
	send "$1" reboot 'systemctl --no-block reboot'
	retry_seconds=300 eventually is_down "$1"
	power_off "$1"
	boot "$1"
}

run_faults() {
	fault 'a killed daemon'
	fenced node1 'the daemon crashed or was killed' kill_daemon node1
	rejoin node1
	remembers node1 'The daemon crashed or was killed$'

	fault 'a cut'
	fenced node2 'contact was lost' cut_off node2
	rejoin node2
	remembers node2 'Quorum lost'

	fault 'a power-off'
	fenced node3 'contact was lost' pull_plug node3
	rejoin node3
	remembers node3 'The host was reset or lost power'

	fault "a pause of $short_pause s"
	undisturbed pause node1 $short_pause
	set_clock node1
	remembers node2 'stall in which node1 did not answer'

	# The node may rejoin the ring briefly before it resets, so the reported reason varies.
	fault "a pause of $long_pause s"
	fenced node2 '' pause_until_removed node2
	rejoin node2

	fault 'a clean reboot'
	undisturbed reboot_cleanly node3
	is_healthy node3
	remembers node1 'left \(stopped\): node3'
}

# switch_all HEADING: follows that section of docs/operating/SWITCHING.md on one node after another
switch_all() {
	local node
	for node in "${nodes[@]}"; do
		step "switch $node to $daemon"
		undisturbed on "$node" "$(manual SWITCHING "$1")"
		runs "$node" "$daemon"
	done
}

# Prints the lines of fsck.gfs2's report that are not progress messages. Of the statfs file, it prints each value that
# differs from the calculated one, except for the count of free blocks. GFS2 updates that count lazily, so a node's crash
# can leave it wrong, also on corosync.
fsck_findings() {
	sed -e '/^Initializing fsck\|^Validating resource group index\|^Level 1 resource group check\|^(level 1 passed)/d' \
		-e '/^Starting pass\|^Starting check_statfs\|^Reconciling bitmaps\|^[a-z0-9_]* completed in /d' \
		-e '/^The statfs file is wrong:$\|^The statfs file was not fixed\.$\|^[A-Za-z]* statfs values:$\|^free: \|^$/d' |
		awk '/^(blocks|dinodes): / { if (($1 in current) && current[$1] != $2) print; current[$1] = $2; next } 1'
}

# Unmounts the file system everywhere, so that fsck.gfs2 may read it.
check_storage() {
	step "$daemon: the records and the file system"
	on node1 'crm_resource --resource storage-clone --meta --set-parameter target-role --parameter-value Stopped; crm_resource --wait'
	on node1 'mount -t gfs2 -o ro,lockproto=lock_nolock /dev/vdb /srv/shared
		tr -d "\0" </srv/shared/records; umount /srv/shared' >"$scratch/records"
	check_records "$scratch/records"
	inside node1 root 'fsck.gfs2 -n shared-disk 2>&1 || :' >"$scratch/fsck"
	cat "$scratch/fsck"
	[ "$(fsck_findings <"$scratch/fsck")" = 'fsck.gfs2 complete' ] || complain "fsck.gfs2 has findings after $daemon"
	on node1 'crm_resource --resource storage-clone --meta --delete-parameter target-role'
	settle
}

step 'build the guests'
cp -r "$here/guest" "$scratch/share"
(umask 077 && head -c 256 /dev/urandom >"$scratch/authkey")
make_initrd
for node in "${nodes[@]}"; do prepare "$node"; done
inside node1 root 'truncate -s 512M shared-disk; mkfs.gfs2 -O -p lock_dlm -t guests:shared -j 3 -J 16 shared-disk'

daemon=corosync
step 'start on corosync'
for node in "${nodes[@]}"; do power_on "$node"; done
for node in "${nodes[@]}"; do await_boot "$node"; done
retry_seconds=600 eventually on node1 'crm_mon -1 | grep -F "Online: [ node1 node2 node3 ]"'
on node1 'cibadmin --replace --scope configuration --xml-file /srv/cib.xml'
settle
run_faults
check_storage

daemon=evensong
switch_all 'Switch a node'
run_faults
check_storage

daemon=corosync
switch_all 'Go back'
for node in "${nodes[@]}"; do is_back "$node"; done
check_storage

[ $complaints = 0 ]
destroy_all
# Restore the functions that guests.sh has replaced, for the scenarios that follow.
. "$here/containers.sh"
