#!/bin/sh
# demo.sh - the script of make demo. It runs as a client of node 1 in a sandbox, with the build tree first in PATH.
set -eu

echo "== Three encrypted nodes on this host. Evensong's own evsbench sends ordered messages from node 1,"
echo '   without the limit of ten outstanding messages that the evsbench of openais has:'
evsbench -t "${DEMO_SECONDS:-1}" -s 1,101,1001,4001,10001,20001,40001
echo
echo '== Node 3 crashes:'
evensong sandbox kill 3
echo
echo '== evensong status on node 1:'
# Exit status 3 means degraded, which is expected with a dead node.
evensong status || [ $? = 3 ]
echo
evensong=$(command -v evensong)
echo "To keep a sandbox running: ${evensong#"$PWD"/} sandbox. To program against it, see docs/programming/TUTORIAL.md."
