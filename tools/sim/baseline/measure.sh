#!/bin/bash
# measure.sh SEEDS - measure how often the core of release 0.7.0 misses a bound of the measured tier, and write rates.json.
#
# The campaign runs on a copy of the tree that has today's profiles and checks, but the core of that release. core.patch
# adds to that core what the simulator needs in order to compile, and changes none of its behaviour.
set -euo pipefail
[ $# -eq 1 ] || { echo 'usage: measure.sh SEEDS' >&2; exit 2; }
cd "$(dirname "$0")/../../.."
release=cf5e6f69
baseline=$PWD/tools/sim/baseline
tree=target/baseline/tree

rm -rf "$tree"
mkdir -p "$tree"
git ls-files -z --cached --others --exclude-standard -- . ':!core/src' | xargs -0 cp -a --parents -t "$tree"
git archive "$release" core/src | tar -x -m -C "$tree"
# The simulator needs this module in order to compile, but only scripted tests run it.
cp -R core/src/transport "$tree/core/src"
patch -s -p1 -d "$tree" <"$baseline/core.patch"

# That core breaks promises, for which a campaign exits with 10.
status=0
"${CARGO:-cargo}" run -q --manifest-path "$tree/Cargo.toml" --target-dir target/baseline --profile campaign -p evensong-sim -- \
	campaign --state target/baseline/campaign.json --seeds "$1" --save-rates "$baseline/rates.json" || status=$?
[ "$status" -eq 0 ] || [ "$status" -eq 10 ]
