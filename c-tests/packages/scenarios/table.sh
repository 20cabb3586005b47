# Follows docs/operating/UPGRADING.md on a cluster of 0.7.0 that runs pacemaker and a replicated table with directories.
# The table is the example of 0.7.0, and is not built again. Every node writes to it throughout the upgrade.

nodes=(node1 node2 node3)

# start_table NODE: starts a new replica, in place of one that still runs
start_table() {
	on "$1" 'systemctl stop writer table || true
		rm -f /run/table.{questions,answers}; mkfifo /run/table.{questions,answers}
		systemd-run --collect --unit table bash /mnt/table.sh serve'
}

start_writer() { on "$1" 'systemd-run --collect --unit writer bash /mnt/table.sh write'; }

# Waits until each node has had three more rows acknowledged.
await_rows() {
	local node count
	for node in "${nodes[@]}"; do
		count=$(on "$node" 'wc -l </srv/acknowledged')
		eventually on "$node" "test \$(wc -l </srv/acknowledged) -ge $((count + 3))"
	done
}

cp "$here/guest/table.sh" "$scratch/share"
cp target/release-0.7.0/examples/table.c "$scratch/share/0.7.0"

step 'a cluster of 0.7.0 with a resource and a table'
for node in "${nodes[@]}"; do
	create "$node" cluster
	boot "$node"
	on "$node" 'echo hacluster:container | chpasswd; apt install /mnt/0.7.0/*.deb; touch /srv/{attempted,acknowledged}
		cc -o /srv/table /mnt/0.7.0/table.c $(pkg-config --cflags --libs libevensong_replica libcorosync_common)'
done
eventually on node1 'pcs host auth node1 node2 node3 -u hacluster -p container'
on node1 'pcs cluster setup example node1 node2 node3 transport knet crypto cipher=aes256 hash=sha256 --force --start --enable'
all_online node1
on node1 'pcs property set stonith-enabled=false; pcs resource create service ocf:pacemaker:Dummy --wait'
for node in "${nodes[@]}"; do
	on "$node" 'corosync -v | grep -F "evensong 0.7.0"'
	start_table "$node"
	start_writer "$node"
done
await_rows

step 'back up the group with the command of the new package'
on node1 'dpkg-deb -x /mnt/evensong_*.deb /tmp/new
	status=0; /tmp/new/usr/bin/evensong replica backup /var/lib/table /srv/table.backup || status=$?
	test $status = 3
	/tmp/new/usr/bin/evensong replica inspect /srv/table.backup'

# The manual's command upgrades only the two runtime packages, and its text says to name the others too.
upgrade=$(manual UPGRADING 'Upgrade a node' | sed 's,^apt install .*,& ./libevensong-*.deb,')
for node in "${nodes[@]}"; do
	step "upgrade $node"
	on "$node" "$upgrade"
	start_table "$node"
	start_writer "$node"
	all_online "$node"
	is_intact "$node"
	on "$node" 'evensong status --json | grep "$(evensong --version | cut -d " " -f 2)"'
	await_rows
	eventually on "$node" 'crm_resource --resource service --locate | grep "running on"'
done
eventually on node1 'evensong replica status table >/run/status; grep "3 of 3" /run/status; fails grep "not yet protected" /run/status'
on node1 'crm_mon -1 >/run/status; fails grep Failed /run/status'

step 'kill all nodes; afterwards each has every acknowledged row'
for node in "${nodes[@]}"; do power_off "$node"; done
cat "$scratch"/node?/tree/srv/acknowledged >"$scratch/share/acknowledged"
for node in "${nodes[@]}"; do boot "$node"; done
all_online node1
for node in "${nodes[@]}"; do start_table "$node"; done
for node in "${nodes[@]}"; do
	on "$node" 'bash /mnt/table.sh lost /mnt/acknowledged >/run/lost; cat /run/lost; test ! -s /run/lost'
done
echo "$scenario: all $(wc -l <"$scratch/share/acknowledged") acknowledged rows are in place" >&3
