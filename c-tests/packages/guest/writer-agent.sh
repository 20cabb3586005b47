#!/bin/sh
# The resource agent that mounts the shared GFS2 file system and runs writer.c on it.
shared=/srv/shared pid_file=/run/writer.pid not_running=7 unimplemented=3

is_running() { [ -e $pid_file ] && read -r pid <$pid_file && kill -0 "$pid" 2>/dev/null; }

case $1 in
meta-data)
	echo '<resource-agent name="writer"><version>1.1</version><parameters/><actions>'
	for action in start stop monitor; do echo "<action name=\"$action\" timeout=\"180s\"/>"; done
	echo '</actions></resource-agent>'
	;;
start)
	mount --mkdir -t gfs2 -o noatime /dev/vdb $shared || exit 1
	setsid /usr/local/bin/writer $shared/records /dev/acknowledged </dev/null >/dev/kmsg 2>&1 &
	echo $! >$pid_file
	;;
stop)
	if is_running; then kill "$pid"; fi
	while is_running; do sleep 0.5; done
	rm -f $pid_file
	if mountpoint -q $shared; then umount $shared; fi
	;;
monitor) is_running || exit $not_running ;;
*) exit $unimplemented ;;
esac
