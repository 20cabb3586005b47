#!/bin/sh
# A fence agent for the containers. It asks the host to reset a node (see power.sh), and ignores the parameters that
# real hardware needs.
action='' node=''
[ $# = 0 ] || action=metadata
while [ -z "$*" ] && IFS='=' read -r key value; do
	case $key in
	action) action=$value ;;
	# Some tests of cts-lab restart a member as a Pacemaker Remote node named remote-NODE. It is the same container.
	nodename) node=${value#remote-} ;;
	esac
done

case $action in
metadata)
	echo "<resource-agent name=\"${0##*/}\"><longdesc>Resets a container.</longdesc><parameters>"
	for name in ip username password; do echo "<parameter name=\"$name\"><content type=\"string\"/></parameter>"; done
	echo '</parameters><actions><action name="reboot"/><action name="off"/><action name="on"/><action name="monitor"/></actions></resource-agent>'
	;;
reboot | off)
	: >"/srv/power/${node:?}"
	while [ -e "/srv/power/$node" ]; do sleep 0.2; done
	;;
on | monitor | status | validate-all) ;;
*) exit 1 ;;
esac
