# Sourced by run.sh: actions and checks that several scenarios share.

step() {
	echo "== $1"
	echo "$scenario: $1" >&3
}

# manual PAGE HEADING [N]: prints a script that runs the Nth indented code block under that heading of docs/*/PAGE.md.
# The script starts in /mnt, where the containers find the packages.
manual() {
	echo 'cd /mnt'
	block "$@"
}

# block PAGE HEADING [N]: prints only the code block
block() {
	awk -v heading="## $2" -v wanted="${3:-1}" '
		/^#+ / { inside = $0 == heading; count = 0 }
		inside && /^    / { if (!indented++) count++; if (count == wanted) { print substr($0, 5); found = 1 }; next }
		{ indented = 0 }
		END { if (!found) { print "echo no such block in the manual; exit 1"; exit 1 } }' docs/*/"$1.md"
}

# The command to_evensong installs this build, and to_0_7_0 installs evensong 0.7.0. They run without standard input, so
# the test fails if dpkg asks about a changed configuration file.
to_evensong='apt install /mnt/evensong_*.deb /mnt/libevensong_*.deb'
to_0_7_0='apt install --allow-downgrades /mnt/0.7.0/evensong_*.deb /mnt/0.7.0/libevensong_*.deb'

# all_online NODE: waits until pacemaker on that node sees all three nodes online, and has no action left
all_online() { eventually on "$1" 'crm_mon -1 | grep -F "Online: [ node1 node2 node3 ]"; crm_resource --wait'; }

# is_intact NODE: checks that no package is half installed or lacks a file, and that no temporary file is left
is_intact() {
	on "$1" 'apt-get check; test -z "$(dpkg --audit)"
		packages=$(dpkg-query -Wf "\${db:Status-Status} \${Package}\n" "*evensong*" "corosync*" "libcpg4" | sed -n "s/^installed //p")
		fails grep -v " c /etc/" <(dpkg --verify $packages)
		fails ls /usr/sbin/policy-rc.d*
		test -z "$(dpkg-divert --list "/etc/*"; find /etc /var/lib -name "*.distrib" -o -name "evensong.dpkg*")"'
}

# is_back NODE: checks that corosync's own files and libraries are restored after evensong was removed
is_back() {
	is_intact "$1"
	on "$1" 'test -z "$(dpkg-divert --list evensong; find /usr -name "corosync*.distrib*")"
		fails grep evensong <(corosync -v; systemctl cat corosync; ldd /usr/sbin/corosync-cpgtool)'
}

# runs NODE corosync|evensong [PREFIX]: checks that the unit, the process name and the pid file identify one process,
# and that it is that daemon, started from PREFIX/sbin (default: /usr/sbin)
runs() {
	on "$1" 'pid=$(systemctl show -P MainPID corosync)
		test "$(pgrep -x corosync) $(pidof corosync) $(cat /run/corosync.pid)" = "$pid $pid $pid"
		test "$(dirname "$(readlink /proc/$pid/exe)")" = '"${3:-/usr}"'/sbin
		test "$(/proc/$pid/exe -v | grep -o -m1 evensong || echo corosync)" = '"$2"
}

# chat NODE: builds examples/chat.c, sends a line with it, and waits for the delivery
chat() {
	on "$1" 'cd /tmp
		cc -o chat /mnt/clone/examples/chat.c $(pkg-config --cflags --libs libcpg libcorosync_common)
		{ echo hello; timeout 60 sh -c "until grep -qs hello said; do sleep 0.2; done"; } | ./chat >said
		grep "^1/[0-9]*: hello$" said'
}

# programs NODE: runs the installed evsbench, and builds and runs the examples of replicated state and of elections
programs() {
	on "$1" 'cd /tmp
		evsbench -t 0.2 -s 1001 >measured; grep "TP/s" measured
		for name in table leader; do
			cc -o $name /mnt/clone/examples/$name.c $(pkg-config --cflags --libs libevensong_replica libcorosync_common)
		done
		printf "%s\n" "colour red" colour | ./table >answers; test "$(tail -n 2 answers | xargs)" = "added red"
		timeout 60 sh -c "until grep -qs \"^I lead\" led; do sleep 0.2; done" | ./leader >led
		grep "^I lead" led'
}
