# Follows docs/operating/PROXMOX.md. A dummy package stands in for Proxmox VE. It has dependencies like those of pve-cluster,
# the same order of units, and the marker directory that shows that the HA watchdog is active.

create node1 base
package=$scratch/node1/tree/srv/pve
mkdir -p "$package"/{DEBIAN,usr/lib/systemd/system}
printf '%s\n' 'Package: pve-cluster' 'Version: 9' 'Architecture: all' 'Maintainer: none' 'Description: stand-in' \
	"Depends: corosync (>= 2.3.4-1), libcpg4 (>= $([ "$release" = bookworm ] && echo 3.1.7 || echo 3.1.9))" >"$package/DEBIAN/control"

# unit NAME RELATIONS START STOP: adds a systemd unit to the dummy package
unit() {
	printf '[Unit]\n%b\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=%s\nExecStop=%s\n[Install]\nWantedBy=multi-user.target\n' \
		"${@:2}" >"$package/usr/lib/systemd/system/$1.service"
}
unit pve-cluster 'Wants=corosync.service\nBefore=corosync.service' true true
unit pve-ha-crm 'Wants=pve-cluster.service\nAfter=corosync.service' true true
unit pve-ha-lrm 'Wants=pve-ha-crm.service\nAfter=pve-ha-crm.service' 'mkdir /run/watchdog-mux.active' 'rmdir /run/watchdog-mux.active'
boot node1
on node1 'dpkg-deb --build /srv/pve; apt install --no-install-recommends /srv/pve.deb; systemctl enable --now pve-cluster pve-ha-lrm'

step 'with active HA, the installation is refused and corosync keeps running'
on node1 "pid=\$(pidof corosync); fails $to_evensong >/run/output 2>&1; grep 'would fence this node' /run/output
	test \"\$(pidof corosync)\" = \$pid; dpkg --configure -a; corosync-quorumtool"
is_back node1

step 'switch and go back'
on node1 "$(manual PROXMOX 'Switch a node'); $(manual PROXMOX 'Check it'); evensong status; dpkg -l pve-cluster | grep ^ii"
runs node1 evensong
on node1 "test -e /run/watchdog-mux.active; fails apt remove evensong >/run/output 2>&1; grep 'would fence this node' /run/output
	dpkg -l evensong | grep '^.i'; evensong status"
on node1 "$(manual PROXMOX 'Go back'); dpkg -l pve-cluster | grep ^ii"
runs node1 corosync
is_back node1

step 'a host outside a cluster boots without a failed unit'
on node1 "$to_evensong; rm /etc/corosync/corosync.conf"
restart_container node1
on node1 'systemctl is-active pve-cluster; fails systemctl is-active corosync; fails systemctl is-failed corosync'
