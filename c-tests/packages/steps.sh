# Steps that several scenarios share.

step() {
	echo "== $1"
	echo "$scenario: $1" >&3
}

# The apt commands of docs/SWITCHING.md. Standard input is closed, so a conffile prompt fails.
to_evensong='cd /mnt; apt install -y ./evensong_*.deb ./libevensong_*.deb'
to_corosync='apt install -y -o Dpkg::Options::=--force-confold corosync corosync-notifyd evensong- libevensong-'

# runs NODE EXECUTABLE: the unit, the process name and the pid file all lead to that daemon
runs() {
	on "$1" 'pid=$(systemctl show -P MainPID corosync)
		test "$(pgrep -x corosync) $(pidof corosync) $(cat /run/corosync.pid)" = "$pid $pid $pid"
		test "$(readlink /proc/$pid/exe)" = '"$2"
}

# chat NODE: builds the example and waits for the delivery of a line
chat() {
	on "$1" 'cd /tmp
		cc -o chat /mnt/clone/examples/chat.c $(pkg-config --cflags --libs libcpg libcorosync_common)
		{ echo hello; timeout 60 sh -c "until grep -qs hello said; do sleep 0.2; done"; } | ./chat >said
		grep "^1/[0-9]*: hello$" said'
}
