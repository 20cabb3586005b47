# Power fencing for containers: fence-agent.sh leaves a request in a shared directory, and the host carries it out.

# install_fence_agent NODE NAME: installs fence-agent.sh in the container as /usr/sbin/NAME
install_fence_agent() { install "$here/fence-agent.sh" "$scratch/$1/tree/usr/sbin/$2"; }

# Resets each node that has a pending request. Removing the request file confirms the reset to the agent.
serve_power_requests() {
	local request node
	for request in "$scratch"/power/node*; do
		[ -e "$request" ] || continue
		node=${request##*/}
		echo "power: resetting $node"
		power_off "$node"
		rm "$request"
		boot "$node"
	done
}

# with_power_switch COMMAND...: runs the command, and serves fencing requests until it exits
with_power_switch() {
	local command
	"$@" &
	command=$!
	while kill -0 $command 2>/dev/null; do
		serve_power_requests
		sleep 0.5
	done
	wait $command
}
