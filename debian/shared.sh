# Functions of all maintainer scripts.

has_systemd() { [ -d /run/systemd/system ]; }
is_installed() { [ "$(dpkg-query -Wf '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]; }

# Whether the node runs corosync's own daemon, which unlike evensong's is linked with libqb.
runs_corosync() {
	pid=$(cat /run/corosync.pid 2>/dev/null) || return 1
	grep -qsx corosync "/proc/$pid/comm" && grep -qs /libqb "/proc/$pid/maps"
}

# undivert_files --rename|--no-rename: removes this package's diversions outside /etc
undivert_files() {
	LC_ALL=C dpkg-divert --list evensong | while read -r _ _ file _; do
		case $file in
		/etc/*) ;;
		*) dpkg-divert --quiet --package evensong "$1" --remove "$file" ;;
		esac
	done
}

# When apt installs corosync as a dependency, its postinst enables and starts the unit, or restarts a running node.
# It runs between this package's preinst and postinst, which undo or prevent that.
policy=/usr/sbin/policy-rc.d
policy_mark='# Exists until the evensong package is configured.'
keep_disabled=/var/lib/evensong.dpkg-disabled

is_enabled() {
	if command -v systemctl >/dev/null; then
		systemctl --quiet is-enabled corosync.service 2>/dev/null
	else
		ls /etc/rc2.d/S??corosync >/dev/null 2>&1
	fi
}

hold_unit() {
	is_enabled || touch $keep_disabled
	# An administrator's policy stays in force.
	[ ! -e $policy ] && [ ! -L $policy ] || return 0
	printf '%s\n' '#!/bin/sh' "$policy_mark" \
		'case " $* " in *" corosync "* | *" corosync.service "*) exit 101 ;; esac' 'exit 104' >$policy
	chmod 755 $policy
}

release_unit() {
	if grep -qsxF "$policy_mark" $policy; then rm $policy; fi
	if [ -e $keep_disabled ] && is_enabled; then update-rc.d corosync disable; fi
	rm -f $keep_disabled
}
