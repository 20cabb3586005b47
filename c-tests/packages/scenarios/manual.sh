# Runs the commands in docs/operating/FIRST-CLUSTER.md and docs/operating/RECONFIGURE.md, and checks their effects. The
# cluster then runs the table example through a reboot.

nodes=(node1 node2 node3)
conf=/etc/corosync/corosync.conf

is_healthy() { for node; do eventually on "$node" 'evensong status'; done; }

# change SED_SCRIPT [NODES]: edits corosync.conf on node1, raises its config_version, copies it to NODES (default: the
# other two), and reloads
change() {
	on node1 "sed -i '$1' $conf
		perl -pi -e 's/config_version: \K\d+/\$& + 1/e' $conf
		$(manual RECONFIGURE 'Apply a change' | sed "s/node2 node3/${2:-&}/")"
}

# insert HEADING [N]: prints a sed command that appends the Nth code block under that heading of RECONFIGURE.md
insert() { echo "a $(block RECONFIGURE "$@" | sed '$!s/$/\\/')"; }

step 'a first cluster'
for node in "${nodes[@]}"; do
	create "$node" base
	boot "$node"
	on "$node" 'apt install --no-install-recommends openssh-server; mkdir -p ~/.ssh; echo "StrictHostKeyChecking no" >~/.ssh/config'
	on "$node" "$(manual FIRST-CLUSTER Install)"
done
on node1 'ssh-keygen -q -N "" -t ed25519 -f ~/.ssh/id_ed25519'
key=$(on node1 'cat ~/.ssh/id_ed25519.pub')
for node in node2 node3; do on "$node" "echo '$key' >~/.ssh/authorized_keys"; done
on node1 "$(manual FIRST-CLUSTER Configure)"
for node in "${nodes[@]}"; do on "$node" "$(manual FIRST-CLUSTER Start)"; done
is_healthy "${nodes[@]}"
on node1 "$(manual FIRST-CLUSTER Start 2); corosync-cmapctl -m stats -g stats.network.session_cipher | grep -i gcm"

step 'messages, and a crash'
for node in node1 node2; do on "$node" "$(manual FIRST-CLUSTER 'Send messages')"; done
on node2 'systemd-run -u chat -p StandardOutput=file:/run/chat sh -c "sleep 600 | $HOME/chat"'
eventually on node1 'corosync-cpgtool | grep 192.0.2.2'
on node1 '{ echo hello; sleep 1; } | ~/chat'
eventually on node2 'grep "^1/[0-9]*: hello$" /run/chat'
on node3 "$(manual FIRST-CLUSTER 'Crash a node')"
eventually on node1 'evensong status | grep "node3.*crashed"; corosync-quorumtool'
eventually on node1 "$(manual FIRST-CLUSTER 'Crash a node' 2) | grep node3"
on node3 'systemctl start corosync'
is_healthy "${nodes[@]}"
ring=$(on node1 'corosync-quorumtool | grep "^Ring ID"')

step 'add a link, prefer it, rotate the key and remove the link, all in one ring'
for node in "${nodes[@]}"; do on "$node" "ip address add 198.51.100.${node#node}/24 dev host0"; done
change 's/ring0_addr: 192.0.2.\(.\)/&\n    ring1_addr: 198.51.100.\1/'
eventually on node2 'test "$(corosync-cfgtool -s | grep -c ":\sconnected")" = 4'
change "/^totem/$(insert 'Add or remove a link' 2)"
eventually on node2 'journalctl -u corosync | grep "best link: 1"'
on node1 "$(manual RECONFIGURE 'Rotate the key'); fails ssh node2 cmp /etc/corosync/authkey </etc/corosync/authkey"
change ''
is_healthy "${nodes[@]}"
change '/ring1_addr/d; /^interface/,/^}/d'
is_healthy "${nodes[@]}"
on node2 "fails grep 'LINK ID 1' <(corosync-cfgtool -s); corosync-quorumtool | grep -F '$ring'"

step 'tune failover'
change "\$$(insert 'Tune failover')"
eventually on node2 'evensong status | grep -i "failure timeout 1"'

step 'remove a node, and add it'
on node3 'systemctl disable --now corosync'
change '/192.0.2.2/,/192.0.2.3/{/192.0.2.2/!d}' node2
eventually on node2 'corosync-quorumtool | grep "^Expected votes: *2"'
is_healthy node1 node2
change '/192.0.2.2/a }\nnode {\nnodeid: 3\nname: node3\nring0_addr: 192.0.2.3'
on node2 'corosync-quorumtool | grep "^Expected votes: *3"'
on node3 'systemctl enable --now corosync'
is_healthy "${nodes[@]}"

# start_tables: runs examples/table.c with a directory on each node. It reads /run/typed, and answers in /run/answers.
start_tables() {
	local node
	for node in "${nodes[@]}"; do
		on "$node" 'touch /run/typed
			systemd-run -u table -p StandardOutput=file:/run/answers sh -c "tail -f /run/typed | $HOME/table /var/lib/table"'
	done
}
# answers NODE LINE ANSWER: types the line into the node's table until that is its latest answer
answers() { eventually on "$1" "echo '$2' >>/run/typed; sleep 0.5; tail -n 1 /run/answers | grep -x '$3'"; }

step 'the table example keeps its rows through a reboot of all nodes'
for node in "${nodes[@]}"; do
	on "$node" 'apt install --no-install-recommends /mnt/libevensong*.deb
		cc -o ~/table /mnt/clone/examples/table.c $(pkg-config --cflags --libs libevensong_replica)'
done
start_tables
answers node1 'colour red' 'added\|replaced'
answers node2 'shape round' 'added\|replaced'
for node in "${nodes[@]}"; do power_off "$node"; done
for node in "${nodes[@]}"; do boot "$node"; done
# The daemons remember the group, so the cluster is degraded until its replicas run again.
eventually on node1 'evensong status | grep "the replica is missing on node1, node2, node3"'
start_tables
is_healthy "${nodes[@]}"
for node in "${nodes[@]}"; do
	answers "$node" colour red
	answers "$node" shape round
done
