#!/bin/sh
# demo.sh - the script of make demo. It runs as a client of node 1 in a sandbox, with the build tree first in PATH.
set -eu

evensong=$(command -v evensong)
usr=${evensong%/bin/evensong}
evsbench=$EVENSONG_SANDBOX/evsbench
${CC:-cc} -O2 -o "$evsbench" "$(dirname "$0")/bench/c/evsbench.c" -I"$usr/include" -L"$usr/lib" -levs -lpthread

echo '== Three encrypted nodes on this host. evsbench, the benchmark of openais, sends ordered messages from node 1:'
LD_LIBRARY_PATH=$usr/lib "$evsbench" -t "${DEMO_SECONDS:-2}" -s 1,101,1001,4001,10001,20001,40001
echo
echo '== Node 3 crashes:'
evensong sandbox kill 3
echo
echo '== evensong status on node 1:'
# Exit status 3 means degraded, which is expected with a dead node.
evensong status || [ $? = 3 ]
echo
echo "To keep a sandbox running: ${evensong#"$PWD"/} sandbox. To program against it, see docs/programming/TUTORIAL.md."
