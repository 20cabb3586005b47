#!/bin/bash
# Runs the scripts that guests.sh sends, one at a time. A request is a line with an id and the script in base64.
# Each line of the answer starts with that id.
exec <>/dev/commands >&0
echo ready
while read -r id script; do
	bash -ec "$(base64 -d <<<"$script")" </dev/null >/run/command.output 2>/run/command.error
	status=$?
	for stream in output error; do
		while IFS= read -r line || [ -n "$line" ]; do echo "$id $stream $line"; done </run/command.$stream
	done
	echo "$id status $status"
done
