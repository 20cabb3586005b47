# This Makefile is deliberately thin: cargo and the small tools under tools/ do the work.
# `make help` lists the targets.

PREFIX     ?= /usr/local
LIBDIR     ?= $(PREFIX)/lib
LIB32DIR   ?= $(PREFIX)/lib32
SBINDIR    ?= $(PREFIX)/sbin
BINDIR     ?= $(PREFIX)/bin
INCLUDEDIR ?= $(PREFIX)/include
MANDIR     ?= $(PREFIX)/share/man
UNITDIR    ?= $(PREFIX)/lib/systemd/system
DESTDIR    ?=
GENERATIONS ?= all

CARGO      ?= cargo
BENCH_ARGS ?=
TEST_ARGS  ?=
SIM_ARGS   ?=
SCENARIOS  ?=
SCENARIO   ?=
KIND       ?= faults
FRONTIER   ?=
SEED       ?= 1
SCHEDULES  ?= 30
RELEASES   ?= bookworm trixie
ARCHES     ?= aarch64 s390x
FUZZ_SECONDS ?= 120
SOAK_SECONDS ?= 14400
# The bounds of make quorum-search, each as NODES:DEPTH:DEPTH. The first depth applies to the search with all kinds of
# step, the second to the search in which service synchronization is never interrupted.
QUORUM_DEPTHS ?= 2:4:4 3:3:3 4:2:2 5:1:2 6:1:1
STORM_SECONDS ?= 1800
# The long sweeps play one in this many of their seeds.
ONE_IN ?= 1
seeds = $$((($(1) + $(ONE_IN) - 1) / $(ONE_IN)))
SIM = $(CARGO) run -q --profile plain -p evensong-sim --
# The searches of the membership contract, each with its number of seeds.
SEARCHES = faults:1000 slow:200 longer:200 operator:200 network:200
# The seeds of each scenario file. `make test` plays seed 0.
SCENARIO_SEEDS = 20
# libknet has fixed times of its own, so corosync does not pass the search with longer timeouts.
SELF_CHECKS = $(filter-out longer:%,$(SEARCHES))

# The parts of the gates. In make verify, the computing parts run at idle priority beside the waiting ones. The others
# run alone, because they measure time or need both CPUs.
VERIFY_ALONE     = deny test-loaded bench-check
VERIFY_WAITING   = test-upgrade test-stack test-failures lab-contract
VERIFY_COMPUTING = sim-contract sim-failover sim-relay sim-large mutations loom fuzz
VERIFY_PLATFORMS = test-lib32 test-without-corosync test-packages test-cts test-vm test-rpm test-emulated
SOAK = quorum-search sim-contract sim-failover sim-relay sim-large lab-scenarios lab-compare lab-self-check lab-slow
# $(call gate,SETTINGS) runs the stages that follow it. The settings reach the parts through the environment. A part's
# result also depends on the variables in GATE_VARIABLES.
GATE_VARIABLES = ONE_IN FUZZ_SECONDS QUORUM_DEPTHS RELEASE_TREE RELEASES SCENARIOS SCENARIO KIND SEED SCHEDULES ARCHES \
                 DAEMON CTS_ARGS TEST_ARGS GENERATIONS
gate = $(1) EVENSONG_REQUIRE_ALL=1 GATE_SETTINGS="$(foreach name,$(GATE_VARIABLES),$(name)=$($(name)))" bash tools/gate.sh $@
LOAD_PROFILES = congestion readers reader-faults

# ORIGINAL=1 is a synonym of COROSYNC=1
COROSYNC   ?= $(ORIGINAL)

# The releases that test-upgrade runs against. RELEASE_TREE may instead name checkouts that are already built.
COMMIT_0.1.0   := 51d588703750921627201afacb449fb5173e18da
COMMIT_0.2.0   := 8b19d55c01cacc49d76a58e8f25de5854774cee5
COMMIT_0.3.0   := ae9cb158879b238ca06656cb728bb2172cf17fbc
COMMIT_0.4.0   := 1887a562d39568617d906a595166ec3d56a4ac43
RELEASE_BUILDS := target/release-0.1.0 target/release-0.2.0 target/release-0.3.0 target/release-0.4.0
RELEASE_TREE   ?= $(RELEASE_BUILDS)

# A fixed seed makes the property tests repeatable. make soak uses a new one.
export PROPTEST_RNG_SEED ?= 1

# The packages are split into three test builds: system, unit and simulator. Cargo chooses the features of dependencies
# from the set of selected packages, so a target that selects any other set recompiles the dependencies.
#
# The system packages need the staged tree, or have few tests and large dependencies.
SYSTEM_PACKAGES := c-tests evensong-bench evensong-headers corosync-notifyd
SYSTEM_TESTS    := $(SYSTEM_PACKAGES:%=-p %) --no-default-features
UNIT_TESTS      := --workspace --exclude evensong-sim $(SYSTEM_PACKAGES:%=--exclude %)
SIM_TESTS       := -p evensong-sim

# TEST_ARGS runs in those of the three builds that have the test programs which it names.
TEST_WORDS    = $(subst --test ,--test=,$(strip $(TEST_ARGS)))
TEST_PROGRAMS = $(patsubst --test=%,%,$(filter --test=%,$(TEST_WORDS)))
SYSTEM_DIRS  := c-tests tools/bench tools/headers
UNIT_DIRS    := core daemon ffi/* ipc/*
# $(call programs_in,DIRECTORIES)
programs_in = $(strip $(foreach name,$(TEST_PROGRAMS),\
    $(if $(wildcard $(1:%=%/tests/$(name).rs) $(1:%=%/tests/$(name)/main.rs)),$(name))))
# $(call run_selected,BUILD,DIRECTORIES)
run_selected = $(if $(if $(TEST_PROGRAMS),$(call programs_in,$(2)),all),\
    $(CARGO) test $(1) $(addprefix --test=,$(call programs_in,$(2))) $(filter-out --test=%,$(TEST_WORDS)))
# Other ways to select packages or targets, and unknown programs, are left to cargo.
NEEDS_WORKSPACE = $(filter -p --package% --exclude% --bin% --example% --release --profile% --features%,$(TEST_WORDS)) \
    $(filter-out $(call programs_in,$(SYSTEM_DIRS) $(UNIT_DIRS) tools/sim),$(TEST_PROGRAMS))

# The one unit test that is too long for make check.
LONG_UNIT_TEST := a_ring_recovers_from_random_corruption
# A test with this in its name measures time, and runs alone.
TIMED := timed_
# Most system tests wait for protocol timeouts, so more of them run at once than there are CPUs.
TEST_THREADS ?= 6
# $(call run_system_tests,THREADS,FILTER): cargo-nextest also runs tests of different programs at once.
HAS_NEXTEST = $(shell $(CARGO) nextest --version 2>/dev/null)
run_system_tests = $(if $(HAS_NEXTEST),$(CARGO) nextest run $(SYSTEM_TESTS) --test-threads $(1) -- $(2),\
                       $(CARGO) test $(SYSTEM_TESTS) --tests --no-fail-fast -- --test-threads $(1) $(2))
run_sim_tests = $(if $(HAS_NEXTEST),$(CARGO) nextest run --cargo-profile plain $(SIM_TESTS) --status-level slow,\
                    $(CARGO) test --profile plain $(SIM_TESTS) --tests --no-fail-fast)
TEST_PARTS = $(if $(TEST_ARGS),test-selected,test-parallel test-timed)
SKIP_LOG := $(CURDIR)/target/skipped-tests
SIM_LOG  := target/sim-check.log

DEMO  := target/demo/usr
STAGE := target/stage
TOOL  := $(STAGE)/evensong-stage
DIRS   = --destdir '$(DESTDIR)' --prefix '$(PREFIX)' --libdir '$(LIBDIR)' --sbindir '$(SBINDIR)' \
         --bindir '$(BINDIR)' --includedir '$(INCLUDEDIR)' --mandir '$(MANDIR)' --unitdir '$(UNITDIR)'

# Other software also sets variables such as LIBDIR, so $(call report_inherited,NAMES) reports each of the variables
# whose value comes from the environment.
DIR_VARIABLES := DESTDIR PREFIX LIBDIR SBINDIR BINDIR INCLUDEDIR MANDIR UNITDIR
report_inherited = $(foreach name,$(1),$(if $(and $(filter environment,$(origin $(name))),$($(name))),\
    printf 'note: %s=%s is taken from the environment; unset it to use the default\n' $(name) "$$$(name)" >&2;)) :

.PHONY: all help demo deps need bench check check-tests test test-upgrade loom fuzz sim sim-check quorum-search soak mutations watchdog \
        stage lib32 test-lib32 install install-lib32 uninstall dist deb rpm test-packages test-cts test-vm test-rpm test-emulated abi compare clean bench-publish bench-docs \
        test-selected test-unit-rest test-parallel test-foreground test-system test-sim test-timed test-without-corosync bench-check \
        verify deny test-slow sim-hashes sim-contract sim-failover sim-relay sim-large lab-scenarios lab-compare lab-self-check \
        verify-platforms test-loaded test-stack test-failures lab-contract lab-slow lab-frontier lab-narrow \
        soak-sweeps soak-random

all: stage

help:
	@echo 'Getting started:'
	@echo '  make               build everything into $(STAGE)/usr (the same as make stage)'
	@echo '  make demo          run three nodes on this host, without root: throughput, a crash, the status'
	@echo '                     (20 s once built)'
	@echo '  make check         run the unit and golden-frame tests; no root, about a minute once built'
	@echo '  make test          run the whole test suite, and list the skipped tests; multi-node tests need root'
	@echo '                     (COROSYNC=1: install corosync, and fail if the comparisons with it cannot run)'
	@echo '                     (TEST_ARGS="--test NAME": only what cargo test selects with these arguments)'
	@echo '  make bench         measure throughput and latency, beside corosync if it is installed; about two minutes'
	@echo '                     (BENCH_ARGS=--full for the long run, BENCH_ARGS=--help for all options)'
	@echo '  make install       install (DESTDIR PREFIX LIBDIR SBINDIR BINDIR INCLUDEDIR MANDIR UNITDIR)'
	@echo '                     (GENERATIONS=current: without the libraries of openais and corosync 1 and 2)'
	@echo
	@echo 'Building and packaging:'
	@echo '  make deps          install missing Debian packages (COROSYNC=1 or ORIGINAL=1: also corosync and pacemaker)'
	@echo '  make deb           build the Debian packages into target/deb'
	@echo '  make dist          write a source archive with all crates into target/dist, for offline package builds'
	@echo '  make rpm           build the RPM packages from that archive into target/rpm'
	@echo '  make lib32         build the 32-bit x86 shared libraries into $(STAGE)/usr/lib32'
	@echo '  make install-lib32 install what make lib32 built (DESTDIR PREFIX LIB32DIR INCLUDEDIR)'
	@echo '  make uninstall     remove what make install put there (same variables)'
	@echo '  make clean         remove everything that was built'
	@echo
	@echo 'Before a release:'
	@echo '  make verify        the checks that are too long for CI, in about an hour; needs root, and can be resumed'
	@echo '  make verify-platforms'
	@echo '                     the checks in containers, virtual machines and emulators; can be resumed'
	@echo '  make soak          soak-sweeps, then soak-random'
	@echo '  make soak-sweeps   the whole sweeps, and the comparisons on real daemons; can be resumed'
	@echo '  make soak-random   new seeds: restarts and partitions for STORM_SECONDS=1800, then the simulator for'
	@echo '                     SOAK_SECONDS=14400'
	@echo
	@echo 'Selected tests:'
	@echo '  make abi           only the tests of symbols, headers and layouts'
	@echo '  make compare       only the tests that run the same C programs on evensong and on corosync'
	@echo '  make test-slow     test-loaded and test-stack; needs root and make deps COROSYNC=1'
	@echo '  make test-loaded   the long tests of the commands and of the event loop'
	@echo '  make test-stack    the long tests with pacemaker or a quorum device, and the rolling switch from corosync'
	@echo '  make test-failures fail each kind of system call of a running daemon, and exhaust its limits; needs root'
	@echo '  make test-upgrade  build releases 0.1.0 to 0.4.0 from git, and run their clients and daemons with this build'
	@echo '                     (RELEASE_TREE=DIR: only the release in this checkout, which is already built)'
	@echo '  make quorum-search check all short histories of 2 to 6 nodes for split brain (QUORUM_DEPTHS)'
	@echo '  make loom          model-check the wake-up protocol of the shared-memory ring buffers'
	@echo '  make fuzz          fuzz the IPC and wire decoders, FUZZ_SECONDS=120 for each target'
	@echo '  make deny          check the licences and duplicate versions of dependencies; needs cargo-deny'
	@echo
	@echo 'The simulator:'
	@echo '  make sim           300 simulated clusters with fault injection (SIM_ARGS=--help for all options)'
	@echo '  make sim-check     the simulator runs of CI: scripted cases, and the seeds of tools/sim/seeds.txt'
	@echo '  make sim-contract  the membership contract: the searches, more seeds of the scenarios, and the explorer'
	@echo '  make sim-failover  50,000 simulated clusters with one bad node'
	@echo '  make sim-relay     20,000 simulated clusters that relay bulk data under faults'
	@echo '  make sim-large     500 simulated clusters of 64 to 256 nodes, and the targets for large rings'
	@echo '  make sim-hashes    a hash of 200 simulated runs per profile, which a pure restructuring keeps'
	@echo '  make mutations     disable one protocol rule at a time; the simulator must detect each'
	@echo
	@echo 'The membership contract on real daemons (needs root):'
	@echo '  make lab-contract  the scenario files, without the comparison with corosync'
	@echo '  make lab-scenarios the scenario files, beside corosync (SCENARIO=FILE: only this one)'
	@echo '  make lab-compare   random fault schedules, beside corosync (KIND=faults SEED=1 SCHEDULES=30)'
	@echo '  make lab-self-check'
	@echo '                     the same with corosync on both sides, which must raise no alarm'
	@echo '  make lab-slow      slow clusters on real corosync, which must tolerate them'
	@echo '  make lab-frontier  the worst delay, loss and so on that each daemon tolerates; can be resumed'
	@echo '                     (FRONTIER=jitter: only the rows with this word)'
	@echo '  make lab-narrow    how often each daemon keeps a node behind the narrowest paths; eight minutes'
	@echo
	@echo 'Packages and other platforms:'
	@echo '  make test-packages switch a pcs cluster to the packages and back, in containers; needs root'
	@echo '                     (RELEASES, SCENARIOS)'
	@echo '  make test-cts      the cts-lab of Pacemaker on the packages, in containers; needs root'
	@echo '                     (DAEMON=corosync, CTS_ARGS)'
	@echo '  make test-vm       pacemaker, sbd, kernel DLM and GFS2 through faults on three virtual machines; needs root'
	@echo '  make test-rpm      check the RPM packages with rpmlint, and their contents'
	@echo '  make test-emulated cross-build for arm64 and s390x, and test under qemu-user; needs root (ARCHES)'
	@echo '  make test-lib32    run 32-bit clients against the 64-bit daemon'
	@echo '  make test-without-corosync'
	@echo '                     make test as root and as an ordinary user, with the files of corosync hidden'
	@echo '  make watchdog      test in a virtual machine that only a hung or crashed daemon resets the host'
	@echo
	@echo 'Published benchmark results:'
	@echo '  make bench-check   a short benchmark that fails if it cannot compare with corosync'
	@echo '  make bench-publish measure the cases of docs/concepts/PERFORMANCE.md beside corosync; a little over two hours'
	@echo '  make bench-docs    regenerate the benchmark tables and plots of the manual and README from the saved results'

deps:
	@sh tools/deps.sh $(if $(COROSYNC),--corosync)

# Like deps, but silent if nothing is missing, so that other targets can always depend on it.
need:
	@sh tools/deps.sh --check $(if $(COROSYNC),--corosync) 2>/dev/null || sh tools/deps.sh $(if $(COROSYNC),--corosync)

stage:
	@$(CARGO) run -q -p evensong-stage -- stage --generations '$(GENERATIONS)'

lib32:
	@echo 'int main(void) { return 0; }' | cc -m32 -x c -o /dev/null - || { \
	    echo 'cc cannot link 32-bit x86 programs: install gcc-multilib (make deps)' >&2; exit 1; }
	@$(CARGO) run -q -p evensong-stage -- stage-lib32 --generations '$(GENERATIONS)'

test-lib32: need stage lib32
	$(CARGO) test $(SYSTEM_TESTS) $(TEST_ARGS) --test linking --test saf -- --ignored

# The demo is staged in its own tree, so that make install never installs this build.
demo:
	@$(CARGO) build --profile quick --target-dir target -p evensongd -p evensong -p evensong-evs4
	@install -D -t $(DEMO)/sbin target/quick/evensongd target/quick/evensong-sentinel
	@install -D -t $(DEMO)/bin target/quick/evensong
	@install -D -m 644 -t $(DEMO)/include/corosync include/corosync/*.h
	@install -D target/quick/libevensong_evs4.so $(DEMO)/lib/libevs.so.4
	@ln -sf libevs.so.4 $(DEMO)/lib/libevs.so
	@$(DEMO)/bin/evensong sandbox -- sh tools/demo.sh

bench: need stage
	$(CARGO) run -q -p evensong-bench -- $(BENCH_ARGS)

bench-check: need stage
	$(CARGO) run -q -p evensong-bench -- --quick --vs corosync --require-vs

bench-publish: need stage
	$(CARGO) run -q -p evensong-bench -- --publish --vs corosync $(BENCH_ARGS)

bench-docs:
	$(CARGO) run -q -p evensong-bench -- --docs

check check-tests:
	$(CARGO) test $(UNIT_TESTS) --tests $(TEST_ARGS) -- --skip $(LONG_UNIT_TEST)

# Every part runs even if an earlier one failed. The skipped tests are listed last.
test: export EVENSONG_SKIP_LOG = $(SKIP_LOG)
test: need
	@mkdir -p '$(dir $(SKIP_LOG))' && : >'$(SKIP_LOG)'
	@$(if $(COROSYNC),EVENSONG_REQUIRE_ORIGINAL=1 )$(MAKE) --no-print-directory -j1 --keep-going $(TEST_PARTS); status=$$?; \
	    sort -u '$(SKIP_LOG)' | sed 's/^/Skipped: /'; \
	    echo "$$(sort -u '$(SKIP_LOG)' | wc -l) skipped in whole or in part"; exit $$status

test-selected: stage
ifeq ($(strip $(NEEDS_WORKSPACE)),)
	$(call run_selected,$(SYSTEM_TESTS),$(SYSTEM_DIRS))
	$(call run_selected,$(UNIT_TESTS),$(UNIT_DIRS))
	$(call run_selected,--profile plain $(SIM_TESTS),tools/sim)
else
	$(CARGO) test --workspace $(TEST_ARGS)
endif

# The examples in the documentation run on the staged daemon.
test-unit-rest: stage
	$(CARGO) test $(UNIT_TESTS) --tests -q -- $(LONG_UNIT_TEST)
	$(CARGO) test $(UNIT_TESTS) --doc -q

# The simulator is built and run at idle priority, in parallel with the other tests.
test-parallel:
	@$(MAKE) --no-print-directory -j2 --keep-going test-foreground test-sim; status=$$?; cat $(SIM_LOG); exit $$status

# MAKEFLAGS would limit cargo to the one job of the recipe.
test-foreground:
	@MAKEFLAGS= $(MAKE) --no-print-directory --keep-going $(if $(CHECK_PASSED),,check) test-unit-rest test-system

test-sim:
	@mkdir -p $(dir $(SIM_LOG))
	MAKEFLAGS= chrt --idle 0 $(run_sim_tests) >$(SIM_LOG) 2>&1

test-system: stage
	$(call run_system_tests,$(TEST_THREADS),--skip $(TIMED))

test-timed: stage
	$(call run_system_tests,1,$(TIMED))

test-without-corosync: need
	bash c-tests/without-corosync.sh

test-upgrade: need stage $(addsuffix /built,$(filter $(RELEASE_BUILDS),$(RELEASE_TREE)))
	@status=0; for tree in $(abspath $(RELEASE_TREE)); do \
	    echo "== upgrade from $$tree"; \
	    EVENSONG_RELEASE_TREE="$$tree" $(CARGO) test $(SYSTEM_TESTS) --no-fail-fast --test upgrade --test rolling \
	        -- --ignored --skip from_corosync || status=1; \
	done; exit $$status

verify: ONE_IN = 10
verify: FUZZ_SECONDS = 30
verify: need stage
	@$(call gate,ONE_IN=$(ONE_IN) FUZZ_SECONDS=$(FUZZ_SECONDS)) '$(VERIFY_ALONE)' '$(VERIFY_WAITING) + $(VERIFY_COMPUTING)'

verify-platforms:
	@$(call gate) '$(VERIFY_PLATFORMS)'

test-slow:
	@$(MAKE) --no-print-directory -j1 --keep-going test-loaded test-stack

test-loaded: SLOW_TESTS = --test commands --test event_loop
test-stack: SLOW_TESTS = --test rolling --test stack
test-loaded test-stack: need stage
	$(CARGO) test $(SYSTEM_TESTS) --no-fail-fast $(SLOW_TESTS) -- --ignored --skip from_a_release --test-threads 1 --show-output

test-failures: need stage
	$(CARGO) test $(SYSTEM_TESTS) --test lifecycle -- --ignored system_calls::

deny:
	@$(CARGO) deny --version >/dev/null 2>&1 || { echo 'cargo-deny is missing: cargo install --locked cargo-deny' >&2; exit 1; }
	$(CARGO) deny check licenses bans

target/release-%/built:
	@git cat-file -e $(COMMIT_$*) || { \
	    echo 'release $* is not in the git history: run git fetch --unshallow, or set RELEASE_TREE' >&2; exit 1; }
	mkdir -p $(@D)
	git archive $(COMMIT_$*) | tar -x -C $(@D)
	env -u CARGO_TARGET_DIR $(MAKE) -C $(@D) stage
	touch $@

sim:
	$(SIM) $(if $(SIM_ARGS),$(SIM_ARGS),--seeds 300 --keep-going)

sim-check:
	$(run_sim_tests)

# Each command runs even if an earlier one failed.
sim-contract:
	@status=0; for run in $(SEARCHES:%=search:%) $(SELF_CHECKS:%=self-check:%); do set -- $$(echo $$run | tr : ' '); \
	    $(SIM) contract $$1 --kind $$2 --seeds $(call seeds,$$3) || status=1; \
	done; $(SIM) contract scenarios --seed 1 --seeds $(call seeds,$(SCENARIO_SEEDS)) || status=1; \
	$(SIM) contract explore --depth 2 --one-in $(ONE_IN) && exit $$status

# $(call run_in_lab,FILTER)
run_in_lab = EVENSONG_REQUIRE_ALL=1 EVENSONG_KIND='$(KIND)' EVENSONG_SEED='$(SEED)' EVENSONG_SCHEDULES='$(SCHEDULES)' \
             $(CARGO) test $(SYSTEM_TESTS) --test scenarios -- --ignored --test-threads 1 --nocapture $(1)

lab-scenarios: need stage
	$(if $(SCENARIO),EVENSONG_SCENARIO='$(abspath $(SCENARIO))' )$(call run_in_lab,files_on_)

lab-contract: need stage
	$(if $(SCENARIO),EVENSONG_SCENARIO='$(abspath $(SCENARIO))' )$(call run_in_lab,files_within_)

lab-frontier: need stage
	EVENSONG_FRONTIER='$(FRONTIER)' $(call run_in_lab,frontier::evensong_tolerates)

lab-narrow: need stage
	EVENSONG_FRONTIER='$(FRONTIER)' $(call run_in_lab,frontier::a_node_stays)

lab-compare: need stage
	$(call run_in_lab,random_schedules)

lab-slow: override KIND = slow
lab-self-check lab-slow: need stage
	$(call run_in_lab,corosync_beside_itself)

sim-failover:
	$(SIM) --profile failover --seeds $(call seeds,50000) --keep-going

sim-relay:
	$(SIM) --profile relay --seeds $(call seeds,20000) --keep-going

sim-large:
	$(CARGO) test --profile plain -p evensong-sim --test scripted -- --ignored large:: relay::
	$(SIM) --profile large --seeds $(call seeds,500) --keep-going

sim-hashes:
	@for profile in mixed membership plain hostile links saf failover $(LOAD_PROFILES); do \
	    report=$$($(SIM) --profile $$profile --seeds 200) || { echo "$$report"; exit 1; }; \
	    echo "$$profile: $$(echo "$$report" | grep '^trace hash')"; \
	done

quorum-search:
	QUORUM_DEPTHS='$(QUORUM_DEPTHS)' $(CARGO) test --profile plain -p evensong-core --lib deep_search -- --ignored --nocapture

soak:
	@$(MAKE) --no-print-directory -j1 --keep-going soak-sweeps soak-random

soak-sweeps:
	@$(call gate) '$(SOAK)'

# First the property tests and the tests on real daemons, including the storm of restarts and partitions. Then the
# simulator, with a quarter of SOAK_SECONDS for each of: ordinary runs; knet links, SA Forum services and failover; flow
# control; and runs with half an hour of continuous faults.
soak-random: need stage
	export PROPTEST_RNG_SEED="$$(date +%s)"; echo "PROPTEST_RNG_SEED=$$PROPTEST_RNG_SEED"; \
	    PROPTEST_CASES=4096 $(CARGO) test $(UNIT_TESTS) --tests
	EVENSONG_STORM_SECONDS=$(STORM_SECONDS) EVENSONG_SEED="$$(date +%s)" \
	    $(CARGO) test $(SYSTEM_TESTS) --test storm -- --nocapture
	$(CARGO) test $(SYSTEM_TESTS) --test diagnosis -- --ignored
	EVENSONG_SEED="$$(date +%s)" EVENSONG_SEEDS=100 $(CARGO) test $(SYSTEM_TESTS) --test differential -- --include-ignored
	EVENSONG_LAB_KNET=1 $(CARGO) test $(SYSTEM_TESTS) --test backpressure -- --skip over_knet
	$(SIM) --seed "$$(date +%s)000000" --seeds 1000000000 \
	    --time $$(($(SOAK_SECONDS) / 4)) --keep-going
	for profile in links saf failover; do \
	    $(SIM) --profile $$profile --seed "$$(date +%s)000000" \
	        --seeds 1000000000 --time $$(($(SOAK_SECONDS) / 12)) --keep-going || exit; \
	done
	for profile in $(LOAD_PROFILES) $(LOAD_PROFILES:%='% --knet'); do \
	    $(SIM) --profile $$profile --seed "$$(date +%s)000000" \
	        --seeds 1000000000 --time $$(($(SOAK_SECONDS) / 24)) --keep-going || exit; \
	done
	$(SIM) --profile storm --seed "$$(date +%s)" --seeds 1000000000 \
	    --time $$(($(SOAK_SECONDS) / 4)) --keep-going

# Disabling protocol rules needs a cargo feature of the core, so this build has its own target directory.
mutations:
	$(CARGO) run -q --profile plain -p evensong-sim --features mutation --target-dir target/mutation -- --mutations

# loom replaces the atomics of the shared-memory ring buffer, so this build has its own target directory.
loom:
	RUSTFLAGS='--cfg loom' $(CARGO) test -p evensong-shm --test loom --profile plain --target-dir target/loom

fuzz:
	@sh core/fuzz/run.sh $(FUZZ_SECONDS)

# The first run downloads a kernel and an emulator (90 MB) into target/machine, without installing them.
watchdog: need stage
	@sh tools/machine.sh target/machine
	EVENSONG_MACHINE='$(CURDIR)/target/machine' $(CARGO) test $(SYSTEM_TESTS) --test watchdog -- --ignored

abi: need stage
	$(CARGO) test $(SYSTEM_TESTS) --test abi --test headers --test layout --test linking

compare: need stage
	@$(CARGO) run -q -p evensong-stage -- original
	EVENSONG_REQUIRE_ORIGINAL=1 $(CARGO) test $(SYSTEM_TESTS) --test same_output --test differential

# Under sudo nothing is built, because that would leave files owned by root in target/.
install:
	@if [ -z "$$SUDO_UID" ] && command -v $(CARGO) >/dev/null; then $(MAKE) --no-print-directory stage; fi
	@[ -x $(TOOL) ] || { echo 'nothing is built yet: run make first' >&2; exit 1; }
	@$(call report_inherited,$(DIR_VARIABLES) GENERATIONS)
	@$(TOOL) install --generations '$(GENERATIONS)' $(DIRS)

install-lib32: override LIBDIR = $(LIB32DIR)
install-lib32:
	@[ -d $(STAGE)/usr/lib32 ] || { echo 'the 32-bit libraries are not built yet: run make lib32 first' >&2; exit 1; }
	@$(call report_inherited,DESTDIR PREFIX LIB32DIR INCLUDEDIR GENERATIONS)
	@$(TOOL) install-lib32 --generations '$(GENERATIONS)' $(DIRS)

uninstall:
	@[ -x $(TOOL) ] || { echo 'nothing is built here: run make first' >&2; exit 1; }
	@$(call report_inherited,$(DIR_VARIABLES))
	@$(TOOL) uninstall $(DIRS)

deb:
	@sh tools/deps.sh --deb
	@$(MAKE) --no-print-directory stage GENERATIONS=all
	@sh tools/deb.sh

dist:
	@sh tools/dist.sh

# --nodeps is needed because rpm's database of installed packages is empty on Debian.
rpm: dist
	@sh tools/deps.sh --rpm
	rm -rf target/rpm
	env -u MAKEFLAGS rpmbuild -ta target/dist/evensong-*.tar.gz --nodeps --with rustup --define '_topdir $(CURDIR)/target/rpm'

target/release-0.2.0/packaged: target/release-0.2.0/built
	DEB_VERSION=0.1.0+git.8b19d55 sh $(@D)/tools/deb.sh
	touch $@

test-packages: deb dist target/release-0.2.0/packaged
	@sh tools/deps.sh --containers
	lintian --fail-on error target/deb/*.changes
	for release in $(RELEASES); do bash c-tests/packages/run.sh $$release $(SCENARIOS) || exit; done

# This runs on Debian 13, because Debian 12 does not package Pacemaker's test suite.
test-cts: deb target/release-0.2.0/packaged
	@sh tools/deps.sh --containers
	bash c-tests/packages/run.sh trixie cts

# This runs on Debian 12. In Debian 13, dlm_stonith loads a library that pacemaker no longer ships, and so never
# confirms a fencing.
test-vm: deb target/release-0.2.0/packaged
	@sh tools/deps.sh --containers
	@sh tools/machine.sh target/machine
	bash c-tests/packages/run.sh bookworm vm

test-rpm: rpm
	bash c-tests/packages/rpm.sh

test-emulated: need stage
	@sh tools/deps.sh --emulated --corosync
	for arch in $(ARCHES); do bash c-tests/emulated/run.sh $$arch || exit; done

clean:
	$(CARGO) clean
