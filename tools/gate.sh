#!/bin/bash
# gate.sh NAME STAGE... - run make targets as the parts of a gate, and print each part's result and time.
#
# The stages run one after another. A stage is a list of targets, which run in turn even if one fails. A "+" in the list
# starts a second list, which runs at the same time and at idle priority: simulations then use the CPU time that tests
# on real daemons leave while they wait for timeouts.
#
# A part that has passed is not repeated while the sources, the compiler and GATE_SETTINGS stay the same, so a gate that
# was interrupted continues where it stopped. Logs and results are in target/gate; remove it to repeat everything.
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: gate.sh NAME 'TARGET... [+ TARGET...]'..." >&2; exit 2; }
name=$1
shift
dir=target/gate
mkdir -p "$dir"

sources() {
	if [ -e .git ]; then
		git ls-files -z --cached --others --exclude-standard
	else
		find . \( -name target -o -name corpus \) -prune -o \( -type f -o -type l \) -print0
	fi
}

# Identifies everything that a result depends on. A deleted file counts through the error of sha256sum.
fingerprint() {
	{
		sources | sort -z | xargs -0 sha256sum 2>&1 || :
		rustc --version
		echo "${GATE_SETTINGS-}"
	} | sha256sum | cut -d ' ' -f 1
}

minutes() {
	printf '%3d min %02d s' $(($1 / 60)) $(($1 % 60))
}

# run_part TARGET [LAUNCHER...]
run_part() {
	local part=$1 start=$SECONDS result=passed passed_on='' took
	shift
	[ ! -s "$dir/$part.passed" ] || read -r passed_on took <"$dir/$part.passed"
	if [ "$passed_on" = "$tree" ]; then
		result='passed earlier'
	else
		echo "== $part"
		"$@" "${MAKE:-make}" --no-print-directory "$part" </dev/null >"$dir/$part.log" 2>&1 ||
			result="FAILED, see $dir/$part.log"
		took=$((SECONDS - start))
		[ "$(fingerprint)" = "$tree" ] || result='FAILED, because the sources changed meanwhile'
		if [ "$result" = passed ]; then echo "$tree $took" >"$dir/$part.passed"; else tail -n 30 "$dir/$part.log"; fi
	fi
	printf '%-22s %s  %s\n' "$part" "$(minutes "$took")" "$result" | tee "$dir/$part.result"
}

# run_list 'TARGET...' [LAUNCHER...]
run_list() {
	local part
	for part in $1; do run_part "$part" "${@:2}"; done
}

summarize() {
	local part status=0
	echo "== summary of $name"
	for part in $parts; do
		cat "$dir/$part.result" 2>/dev/null || printf '%-36s not finished\n' "$part"
		grep -qs ' s  passed' "$dir/$part.result" || status=1
	done
	printf '%-22s %s\n' 'this invocation' "$(minutes $SECONDS)"
	exit $status
}

# Without the list of sources, every tree would look the same.
sources >/dev/null
[[ ! ${MAKEFLAGS-} =~ ^[a-zA-Z]*i[a-zA-Z]*( |$) ]] || { echo 'gate.sh: make -i would count failures as passes; omit it' >&2; exit 2; }
tree=$(fingerprint)
parts=${*//+/}
for part in $parts; do rm -f "$dir/$part.result"; done
trap summarize EXIT
exec 3>&1
for stage; do
	idle=''
	[[ $stage != *+* ]] || idle=${stage#*+}
	# The pipe carries nothing. Unlike "&", it keeps both lists in the foreground, where Ctrl-C reaches them.
	run_list "$idle" chrt --idle 0 >&3 | run_list "${stage%%+*}"
done
