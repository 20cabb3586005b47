# Shell functions that debhelper inserts into each maintainer script.

has_systemd() { [ -d /run/systemd/system ]; }
is_installed() { [ "$(dpkg-query -Wf '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]; }

refuse() {
	echo "evensong: $1" >&2
	exit 1
}

# Whether Proxmox VE has armed its watchdog, which resets the host if pmxcfs stays without quorum.
has_active_proxmox_ha() { [ -e "${DPKG_ROOT-}/run/watchdog-mux.active" ]; }

# Whether the node runs corosync's own daemon, which unlike evensong's is linked with libqb.
runs_corosync() {
	pid=$(cat /run/corosync.pid 2>/dev/null) || return 1
	grep -qsx corosync "/proc/$pid/comm" && grep -qs /libqb "/proc/$pid/maps"
}

# Removes this package's diversions. A diverted copy is moved back to the file's path if nothing is there, and is deleted
# otherwise.
undivert() {
	LC_ALL=C dpkg-divert --list evensong | while read -r _ _ file _ copy _; do
		[ -e "$file" ] || [ -L "$file" ] || [ ! -e "$copy" ] || mv "$copy" "$file"
		rm -f "$copy"
		dpkg-divert --quiet --package evensong --no-rename --remove "$file"
	done
}

# When apt installs corosync as a dependency, corosync's postinst enables and starts the unit, or restarts a running
# node. That happens between this package's preinst and postinst. The preinst therefore calls hold_unit, which blocks
# the start with a temporary policy-rc.d and notes whether the unit was disabled. This package's postinst disables a
# unit that was disabled before, and then calls release_unit.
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
	! grep -qsxF "$policy_mark" $policy || return 0
	# The policy file stays in place if this package is never configured. To do little harm in that case, it blocks
	# only the actions of corosync's own maintainer scripts, and never a stop. An existing policy of the
	# administrator still decides all other cases.
	if [ -e $policy ] || [ -L $policy ]; then mv $policy $policy.evensong; fi
	cat >$policy <<-EOF
	#!/bin/sh
	$policy_mark
	case "\$DPKG_MAINTSCRIPT_PACKAGE: \$* " in
	*" stop "*) ;;
	corosync:*" corosync "* | corosync:*" corosync.service "*) exit 101 ;;
	esac
	[ ! -x $policy.evensong ] || exec $policy.evensong "\$@"
	EOF
	chmod 755 $policy
}

release_unit() {
	if grep -qsxF "$policy_mark" $policy; then rm $policy; fi
	if [ -e $policy.evensong ] || [ -L $policy.evensong ]; then mv -n $policy.evensong $policy; fi
	rm -f $keep_disabled
}
