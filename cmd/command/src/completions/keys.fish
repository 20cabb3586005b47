complete -c corosync-cmapctl -f -a '(corosync-cmapctl -m (contains stats (commandline -o); and echo stats; or echo icmap) 2>/dev/null | string replace -rf " \\\\(.*" "")'
