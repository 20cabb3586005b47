#!/bin/busybox sh
# The init process of a guest's initrd. It sets up the devices in place of udev, and then starts systemd. The kernel
# option node=N gives the guest's node number.
/bin/busybox --install -s /bin
set -e
mount -t devtmpfs dev /dev
mount -t sysfs sysfs /sys
xargs modprobe -a </modules

# The serial ports get their names a moment after the driver has loaded.
for name in commands acknowledged; do
	until port=$(grep -slx $name /sys/class/virtio-ports/*/name); do sleep 0.1; done
	ln -s "$(basename "${port%/name}")" /dev/$name
done
mkdir /dev/misc
for name in dlm-control dlm-monitor dlm_plock; do ln -s ../$name /dev/misc/$name; done

ip address add "192.0.2.$node/24" dev eth0
ip link set eth0 up
mount -t ext4 -o noatime /dev/vda /tree
mount --move /dev /tree/dev
umount /sys
exec switch_root /tree /sbin/init
