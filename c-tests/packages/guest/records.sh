# Host-side checks for writer.c. Each guest acknowledges a record over a serial port once the record is on disk.

acknowledged() { wc -l <"$(log_of "$1" acknowledged)"; }

# await_writers NODE...: waits until each node has acknowledged three more records
await_writers() {
	local node count deadline=$((SECONDS + 600))
	for node; do
		count=$(acknowledged "$node")
		until [ "$(acknowledged "$node")" -ge $((count + 3)) ]; do
			is_up "$node" || { echo "$node is down" >&2; return 1; }
			[ $SECONDS -lt $deadline ] || { echo "$node does not write" >&2; return 1; }
			sleep 1
		done
	done
}

# check_records FILE: checks that the records are numbered without a gap, and include every acknowledged one
check_records() {
	local lost
	awk '$1 + 0 != NR || length != 63 { print "record " NR " is damaged: " $0; exit 1 }' "$1"
	lost=$(sort "$logs/$scenario"-node?.acknowledged | comm -23 - "$1")
	[ -z "$lost" ] || { printf 'acknowledged, but lost:\n%s\n' "$lost"; return 1; }
	echo "$scenario: all $(cat "$logs/$scenario"-node?.acknowledged | wc -l) acknowledged records are in place" >&3
}
