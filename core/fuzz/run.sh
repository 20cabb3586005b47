#!/bin/sh
# Runs every fuzz target for a number of seconds: sh core/fuzz/run.sh [SECONDS]
# The corpus is kept in core/fuzz/corpus, and failing inputs in core/fuzz/artifacts.
set -eu
cd "$(dirname "$0")"
seconds=${1:-120}

# libFuzzer's instrumentation works with a stable compiler. The decoders have no unsafe code, so no sanitizer is needed.
RUSTFLAGS='--cfg fuzzing -Cdebug-assertions -Cpasses=sancov-module'
for feature in level=4 inline-8bit-counters pc-table trace-compares; do
    RUSTFLAGS="$RUSTFLAGS -Cllvm-args=-sanitizer-coverage-$feature"
done
# With an explicit target, build scripts are not instrumented.
host=$(rustc --print host-tuple)
RUSTFLAGS=$RUSTFLAGS cargo build -q --release --target "$host" --target-dir ../../target/fuzz
for target in health_summary ipc_request knet_packet openais_request qb_request saf status_frame wire_frame; do
    echo "== $target, $seconds s"
    mkdir -p "corpus/$target" "artifacts/$target"
    "../../target/fuzz/$host/release/$target" -max_total_time="$seconds" -max_len=8192 -print_final_stats=1 \
        -verbosity=0 -artifact_prefix="artifacts/$target/" "corpus/$target"
done
