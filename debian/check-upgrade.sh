# debhelper inserts this check into the preinst of every package, so that a refused upgrade replaces no file. The
# libraries of this release cannot connect to the running daemon of an early one, and 0.2.0 diverted other files.
if [ "$1" = upgrade ] && dpkg --compare-versions "${2-}" lt-nl 0.7.0; then
	echo "evensong: cannot upgrade from $2: upgrade to 0.7.0 first, and restart the daemon." >&2
	exit 1
fi
