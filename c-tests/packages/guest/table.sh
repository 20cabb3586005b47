#!/bin/bash
# table.sh serve | write | lost KEYS - run examples/table.c in a container, write rows to it, or look for lost rows.
# The replica reads its questions from one FIFO, and prints its answers to another.
set -euo pipefail
questions=/run/table.questions answers=/run/table.answers

# ask LINE: prints the replica's answer
ask() {
	local answer
	echo "$1" >&3
	read -r answer <&4
	echo "$answer"
}

# Reads the greeting of a new replica, and then waits until it answers a read.
connect() {
	exec 3>"$questions" 4<"$answers"
	read -r <&4
	until [ "$(ask absent)" = '(none)' ]; do sleep 0.2; done
}

case $1 in
serve)
	exec /srv/table /var/lib/table <>"$questions" 1<>"$answers"
	;;
write)
	# Each key is written once. The table has 1,000 rows, so a writer that has used its share only waits.
	connect
	first=$(($(wc -l </srv/attempted) + 1))
	for number in $(seq "$first" 330); do
		key=$HOSTNAME-$number
		echo "$key" >>/srv/attempted
		if [ "$(ask "$key value of $key")" = added ]; then echo "$key" >>/srv/acknowledged; fi
		sleep 1
	done
	sleep infinity
	;;
lost)
	connect
	while read -r key; do
		[ "$(ask "$key")" = "value of $key" ] || echo "$key"
	done <"$2"
	;;
esac
