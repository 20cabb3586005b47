# Power fencing for containers: fence-agent.sh leaves a request in a shared directory, and the host carries it out.

# install_fence_agent NODE NAME
install_fence_agent() { install "$here/fence-agent.sh" "$scratch/$1/tree/usr/sbin/$2"; }

# Resets each node for which a request waits, and then removes the request, which confirms it to the agent.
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

# with_power_switch COMMAND...: runs the command, and serves requests until it has ended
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
