# Virtual machines in place of the containers, under QEMU's software emulation. This file replaces the functions `boot`,
# `on` and `power_off` of containers.sh, so that steps.sh also works on guests. A guest's disk is a copy of the
# container's tree, and its only network is the bridge. QEMU exits when a guest resets, so a fenced guest stays down
# until the test boots it.

machine=$PWD/target/machine
modules=(virtio_pci virtio_blk virtio_net virtio_console crc32c_generic ext4 softdog dlm gfs2)
declare -A boots
PATH=$PATH:$machine/usr/bin

# Builds an initrd with the modules above. It omits udev, because a guest boots several times faster without it.
make_initrd() {
	local tree=$scratch/initrd version module
	version=$(basename "$machine"/lib/modules/*)
	[ -e "$machine/lib/modules/$version/modules.dep" ] || depmod -b "$machine" "$version"
	mkdir -p "$tree"/{bin,dev,sys,tree,"lib/modules/$version"}
	modprobe -d "$machine" -S "$version" -a --show-depends "${modules[@]}" | awk '$1 == "insmod" { print $2 }' |
		while read -r module; do install -D -m 644 "$module" "$tree/${module#"$machine"}"; done
	cp "$machine/lib/modules/$version"/modules.{order,builtin,builtin.modinfo} "$tree/lib/modules/$version"
	depmod -b "$tree" "$version"
	echo "${modules[*]}" >"$tree/modules"
	install "$machine/bin/busybox" "$tree/bin"
	install "$here/guest/init.sh" "$tree/init"
	(cd "$tree" && find . | "$machine/bin/busybox" cpio -o -H newc) >"$scratch/initrd.cpio"
}

# make_disk nodeN: turns the container's tree into a disk image, and masks the units that would only slow the boot
make_disk() {
	local tree=$scratch/$1/tree generator
	cp -r "$scratch/initrd/lib/modules" "$tree/usr/lib"
	cp "$scratch"/share/*.deb "$tree/mnt"
	install "$here/guest/commands.sh" "$tree/usr/local/sbin/host-commands"
	cp "$here/guest/host-commands.service" "$tree/etc/systemd/system"
	mkdir -p "$tree"/etc/systemd/{system-generators,journald.conf.d}
	for generator in "$tree"/usr/lib/systemd/system-generators/*; do
		ln -s /dev/null "$tree/etc/systemd/system-generators/${generator##*/}"
	done
	printf '%s\n' '[Journal]' Storage=none ForwardToConsole=yes TTYPath=/dev/hvc0 RateLimitBurst=0 ReadKMsg=no \
		>"$tree/etc/systemd/journald.conf.d/host.conf"
	systemctl --quiet --root "$tree" enable host-commands
	systemctl --quiet --root "$tree" mask getty.target ldconfig e2scrub_reap pcsd pcsd-ruby logd ssh sshd-keygen \
		corosync-notifyd systemd-{logind,firstboot,sysusers,journal-catalog-update,random-seed,hostnamed.socket}
	truncate -s 3G "$scratch/$1/disk"
	mke2fs -q -t ext4 -E lazy_itable_init=0 -d "$tree" "$scratch/$1/disk"
}

# log_of NODE console|journal|acknowledged: the file that collects that output of the guest, over all its boots
log_of() { echo "$logs/$scenario-$1.$2"; }

# power_on nodeN: starts the guest without waiting for it to boot
power_on() {
	local dir=$scratch/$1 number=${1#node} log options=()
	boots[$1]=$((${boots[$1]:-0} + 1))
	for log in console journal acknowledged; do
		[ "${boots[$1]}" != 1 ] || : >"$(log_of "$1" $log)"
		options+=(-chardev "file,id=$log,path=$(log_of "$1" $log),append=on")
	done
	rm -f "$dir"/{commands,monitor}.{in,out}
	mkfifo "$dir"/{commands,monitor}.in
	touch "$dir"/{commands,monitor}.out
	ip tuntap add "vb-$1" mode tap
	ip link set "vb-$1" master cluster up
	LD_LIBRARY_PATH=$machine/usr/lib/x86_64-linux-gnu qemu-system-x86_64 -L "$machine/usr/share/qemu" -L "$machine/usr/share/seabios" \
		-accel tcg -machine pc -cpu qemu64,+aes,+pclmulqdq,+ssse3,+sse4.1,+sse4.2,+rdrand -m 1024 -nodefaults -display none -no-reboot \
		-kernel "$machine/vmlinux" -initrd "$scratch/initrd.cpio" \
		-append "console=ttyS0 loglevel=7 panic=-1 mitigations=off init_on_alloc=0 cryptomgr.notests systemd.show_status=no node=$number" \
		"${options[@]}" -serial chardev:console -monitor "pipe:$dir/monitor" -chardev "pipe,id=commands,path=$dir/commands" \
		-device virtio-serial -device virtconsole,chardev=journal \
		-device virtserialport,chardev=commands,name=commands -device virtserialport,chardev=acknowledged,name=acknowledged \
		-drive "if=none,id=own,format=raw,file=$dir/disk" -device virtio-blk,drive=own \
		-drive "if=none,id=shared,format=raw,file=$scratch/build/shared-disk,file.locking=off" -device virtio-blk,drive=shared,share-rw=on \
		-netdev "tap,id=cluster,ifname=vb-$1,script=no,downscript=no" -device "virtio-net,netdev=cluster,romfile=,mac=52:54:00:00:00:0$number" \
		</dev/null 3>&- &
	supervisor[$1]=$!
}

is_up() { kill -0 "${supervisor[$1]}" 2>/dev/null; }
is_down() { ! is_up "$1"; }

# set_clock NODE: sets the guest's time to the host's. The guest's own real-time clock is only accurate to a second or
# two, and stops while the guest is paused.
set_clock() { on "$1" "date -s @$EPOCHREALTIME"; }

await_boot() {
	retry_seconds=300 eventually grep -x ready "$scratch/$1/commands.out"
	set_clock "$1"
}

boot() {
	power_on "$1"
	await_boot "$1"
}

power_off() {
	kill -KILL "${supervisor[$1]}" 2>/dev/null || true
	wait "${supervisor[$1]}" || true
	ip link delete "vb-$1"
	unset "supervisor[$1]"
}

# pause NODE SECONDS: stops the guest's CPU and clocks, as a hypervisor does for a snapshot
pause() {
	echo stop 1<>"$scratch/$1/monitor.in"
	sleep "$2"
	echo cont 1<>"$scratch/$1/monitor.in"
}

# send NODE ID SCRIPT: passes the script to guest/commands.sh without waiting for the result
send() {
	local script="PS4=+$1\\ ; set -x; fails() { ! \"\$@\"; }; $3"
	echo "$2 $(base64 -w 0 <<<"$script")" 1<>"$scratch/$1/commands.in"
}

# on NODE SCRIPT: as for a container, but over a serial port, which also works while the network is cut
on() {
	local id=$EPOCHREALTIME answers=$scratch/$1/commands.out deadline=$((SECONDS + ${limit:-600})) status
	send "$1" "$id" "$2"
	until status=$(grep -a "^$id status " "$answers"); do
		is_up "$1" || { echo "$1 went down during: $2" >&2; return 1; }
		[ $SECONDS -lt $deadline ] || { echo "$1 did not finish: $2" >&2; return 1; }
		sleep 0.2
	done
	sed -n "s/^$id error //p" "$answers" >&2
	sed -n "s/^$id output //p" "$answers"
	return "${status##* }"
}
