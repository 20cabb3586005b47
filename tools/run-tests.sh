#!/bin/bash
# run-tests.sh COMMAND... - run cargo's tests, then list what was skipped and why.
#
# A test reports a skip by writing "NAME: SKIPPED: REASON" to standard error, past the harness's capture.
# Exits with the command's status. With EVENSONG_REQUIRE_ALL=1 a skip is a failure too; #[ignore] is not.
set -u
# Most tests wait for protocol timeouts, so a small machine runs more of them than it has CPUs.
[ "$(nproc)" -ge 4 ] || export RUST_TEST_THREADS=${RUST_TEST_THREADS:-4}
log=$(mktemp) || exit 2
trap 'rm -f "$log"' EXIT

"$@" 2>&1 | tee "$log"
status=${PIPESTATUS[0]}

awk -v strict="${EVENSONG_REQUIRE_ALL:-}" '
    function add(kind, reason, name,  heading) {
        heading = kind ": " reason
        if (!(heading in tests)) order[++headings] = heading
        if (!listed[heading, binary, name]++) tests[heading] = tests[heading] "\n    " binary ": " name
        if (!counted[kind, binary, name]++) count[kind]++
    }
    { gsub(/\033\[[0-9;]*m/, "") }
    /^ +Running .*\)$/ { binary = $NF; sub(/.*\//, "", binary); sub(/-[0-9a-f]+\)$/, "", binary) }
    /^ +Doc-tests / { binary = $2 }
    match($0, /[^ ]+: SKIPPED: /) {
        add("Skipped", substr($0, RSTART + RLENGTH), substr($0, RSTART, RLENGTH - length(": SKIPPED: ")))
    }
    /^test / && match($0, / \.\.\. ignored(, |$)/) {
        reason = substr($0, RSTART + RLENGTH)
        add("Ignored", reason == "" ? "no reason given" : reason, substr($0, 6, RSTART - 6))
    }
    END {
        print ""
        for (i = 1; i <= headings; i++) print order[i] tests[order[i]]
        printf "%d skipped in whole or in part, %d ignored\n", count["Skipped"], count["Ignored"]
        if (strict == "1" && count["Skipped"]) {
            print "error: tests were skipped, and EVENSONG_REQUIRE_ALL=1 makes that a failure"
            exit 1
        }
    }' "$log" || [ "$status" -ne 0 ] || status=1
exit "$status"
