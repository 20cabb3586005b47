# Sourced by run.sh: functions that manage systemd-nspawn containers with systemd as process 1. Each container is an
# overlay on the Debian trees in $images (see image.sh), keeps its changes in $scratch, and is attached to a shared
# bridge that has no route to the outside.

# By container name, `supervisor` holds the pid of systemd-nspawn, and `leader` that of the container's process 1.
declare -A supervisor leader
cgroup=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/evensong-packages-$$

# Needs private mount and network namespaces.
prepare_host() {
	mount -t tmpfs tmpfs /run
	[ -e /sys/fs/cgroup/cgroup.controllers ] || mount -t cgroup2 cgroup2 /sys/fs/cgroup
	mkdir -p "$cgroup" "$scratch/share" "$scratch/power"
	ip link add cluster up type bridge
}

# create NAME minimal|base|cluster
create() {
	local dir=$scratch/$1 lower=$images/minimal
	[ "$2" = minimal ] || lower=$images/base:$lower
	[ "$2" != cluster ] || lower=$images/cluster:$lower
	mkdir -p "$dir"/{upper,scratch,tree}
	mount -t overlay overlay -o "lowerdir=$lower,upperdir=$dir/upper,workdir=$dir/scratch" "$dir/tree"
	rm -f "$dir/tree"/{usr/sbin/policy-rc.d,var/lib/dbus/machine-id}
	tr -d - </proc/sys/kernel/random/uuid >"$dir/tree/etc/machine-id"
	echo "$1" >"$dir/tree/etc/hostname"
	: >"$dir/tree/etc/resolv.conf"
	printf '%s\n' '127.0.0.1 localhost' '192.0.2.'{'1 node1','2 node2','3 node3','4 node4'} >"$dir/tree/etc/hosts"
	echo 'APT::Get::Assume-Yes "true";' >"$dir/tree/etc/apt/apt.conf.d/assume-yes"
	# Mask dlm because it needs a kernel module, and corosync-qdevice because few scenarios have a quorum device.
	systemctl --quiet --root "$dir/tree" mask dlm.service corosync-qdevice.service timers.target
}

# boot nodeN [KERNEL OPTION]
boot() {
	mkdir -p "$cgroup/$1"
	(
		echo 0 >"$cgroup/$1/cgroup.procs"
		exec systemd-nspawn --quiet --register=no --keep-unit --machine="$1" --directory="$scratch/$1/tree" \
			--network-bridge=cluster --capability=CAP_IPC_LOCK --resolv-conf=off --link-journal=no \
			--bind-ro="$scratch/share:/mnt" --bind="$scratch/power:/srv/power" --console=read-only --boot "${@:2}"
	) </dev/null >"$logs/$scenario-$1.console" 2>&1 &
	supervisor[$1]=$!
	eventually pgrep -P $! -x systemd
	leader[$1]=$(pgrep -P $! -x systemd)
	on "$1" "ip address add 192.0.2.${1#node}/24 dev host0; ip link set host0 up"
	eventually on "$1" 'systemctl is-active multi-user.target'
}

# inside NAME USER SCRIPT: runs the script in the container without booting it. The working directory is /build, which
# is $scratch/build on the host.
inside() {
	mkdir -p "$cgroup/$1" "$scratch/build"
	chmod 777 "$scratch/build"
	(
		echo 0 >"$cgroup/$1/cgroup.procs"
		exec systemd-nspawn --quiet --register=no --keep-unit --machine="$1" --directory="$scratch/$1/tree" --pipe --as-pid2 \
			--private-network --resolv-conf=off --link-journal=no --bind-ro="$scratch/share:/mnt" --bind="$scratch/build:/build" \
			--user="$2" --chdir=/build --setenv=PATH=/mnt/rust/bin:/usr/sbin:/usr/bin --setenv=HOME=/build bash -exc "$3"
	) </dev/null
}

# power_off NAME: kills the container but keeps its files
power_off() {
	if [ -n "${leader[$1]:-}" ]; then
		on "$1" journalctl >"$logs/$scenario-$1.journal" || true
		ip link delete "vb-$1" || true
	fi
	kill -KILL "${leader[$1]:-${supervisor[$1]}}" || true
	wait "${supervisor[$1]}" || true
	unset "supervisor[$1]" "leader[$1]"
}

# restart_container NAME: shuts the container down cleanly and boots it again
restart_container() {
	on "$1" 'systemctl --no-block poweroff' || true
	timeout 120 tail --pid="${supervisor[$1]}" -f /dev/null
	power_off "$1"
	boot "$1"
}

destroy_all() {
	local name
	for name in "${!supervisor[@]}"; do power_off "$name"; done
	for name in "$scratch"/node*; do
		if [ -d "$name" ]; then umount "$name/tree" && rm -rf "$name"; fi
	done
}

# on NAME SCRIPT: runs the script in a booted container, for at most $limit seconds. It stops at the first command that
# fails. Use `fails COMMAND` to require a failure, because `set -e` ignores the status of `! COMMAND`.
on() {
	timeout --foreground "${limit:-300}" nsenter --target "${leader[$1]}" --all env -i LC_ALL=C.UTF-8 HOME=/root \
		DEBIAN_FRONTEND=noninteractive PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin \
		bash -ec "PS4=+$1\\ ; set -x; fails() { ! \"\$@\"; }; $2" </dev/null
}

# eventually COMMAND...: retries the command until it succeeds, for at most $retry_seconds seconds
eventually() {
	local deadline=$((SECONDS + ${retry_seconds:-120}))
	until "$@" >/dev/null 2>&1; do
		if [ $SECONDS -ge $deadline ]; then
			"$@"
			return
		fi
		sleep 1
	done
}
