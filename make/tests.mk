# The test suite, and selected tests that are not part of it.

FUZZ_SECONDS ?= 120

# The releases that test-upgrade runs against. RELEASE_TREE may instead name checkouts that are already built.
COMMIT_0.7.0   := cf5e6f695e94dfe91cfb0b2860e041dde33a19e2
RELEASE_BUILDS := $(addprefix target/release-,0.7.0)
RELEASE_TREE   ?= $(RELEASE_BUILDS)
# The unit tests that open what the releases have stored.
STORED_FILE_TESTS := process::promises process::quorum_memory history::tests::version_1 election::office \
                     version::tests::the_first_format

# Every target that uses the staged tree depends on stage, so its programs need not check the tree again.
export EVENSONG_STAGED := 1

# Plain cargo reports the tests that measure time as ignored, because it does not run them alone.
WITH_TIMED := --features c-tests/timed

# The packages are split into three test builds: system, unit and simulator. Cargo chooses the features of dependencies
# from the set of selected packages, so a target that selects any other set recompiles the dependencies.
#
# The system packages need the staged tree, or have few tests and large dependencies.
SYSTEM_PACKAGES := c-tests evensong-bench evensong-headers corosync-notifyd
SYSTEM_TESTS    := $(SYSTEM_PACKAGES:%=-p %) $(WITH_TIMED)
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

# These tests stand beside the unit tests, but make check leaves them to make test. The first is too long, and the
# others are system tests of the transports, which need network namespaces.
BEYOND_CHECK := a_ring_recovers_from_random_corruption own_network::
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

.PHONY: test test-selected test-parallel test-foreground test-sim test-timed \
        test-unprivileged test-upgrade test-loaded test-stack test-failures test-replica \
        abi compare loom fuzz deny

help-all::
	@echo
	@echo 'The test suite and its parts:'
	@echo '  make test          run the whole test suite, and list the skipped tests'
	@echo '                     (COROSYNC=1: install corosync, and fail if the comparisons with it cannot run)'
	@echo '                     (TEST_ARGS="--test NAME": only what cargo test selects with these arguments)'
	@echo '  make test-selected the tests that TEST_ARGS selects, without the list of skipped tests'
	@echo '  make test-parallel test-foreground and test-sim at the same time; make test then runs test-timed'
	@echo '  make test-foreground'
	@echo '                     all unit tests, the examples in the documentation, and the system tests that do not'
	@echo '                     measure time (TEST_THREADS=6)'
	@echo '  make test-sim      sim-check at idle priority, with its output in $(SIM_LOG)'
	@echo
	@echo 'Selected tests:'
	@echo '  make abi           only the tests of symbols, headers and layouts'
	@echo '  make compare       only the tests that run the same C programs on evensong and on corosync'
	@echo '  make test-timed    only the tests that measure time, one at a time; they need an idle host'
	@echo '  make test-unprivileged'
	@echo '                     the tests of make check, for an ordinary user with the limits of stock Debian; needs root'
	@echo '  make test-loaded   the long tests of the commands and of the event loop; needs root'
	@echo '  make test-stack    the long tests with pacemaker or a quorum device, the rolling switch from corosync, and'
	@echo '                     the rarer advice of evensong status; needs root and make deps COROSYNC=1'
	@echo '  make test-failures fail each kind of system call of a running daemon, and exhaust its limits; needs root'
	@echo '  make test-replica  replicated state and an election in C, through 50 faults with power failures, and'
	@echo '                     with 400 MB of state; needs root and loop devices'
	@echo '  make test-upgrade  build release 0.7.0 from git, run its clients and daemons with this build, and open'
	@echo '                     the recorded files of all releases'
	@echo '                     (RELEASE_TREE=DIR: only the release in this checkout, which is already built)'
	@echo '  make loom          model-check the wake-up protocol of the shared-memory ring buffers'
	@echo '  make fuzz          fuzz the IPC and wire decoders, FUZZ_SECONDS=120 for each target'
	@echo '  make deny          check the dependencies for licences, duplicates and advisories; needs cargo-deny'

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

# The simulator is built and run at idle priority, in parallel with the other tests.
test-parallel:
	@$(MAKE) --no-print-directory -j2 --keep-going test-foreground test-sim; status=$$?; cat $(SIM_LOG); exit $$status

# MAKEFLAGS would limit cargo to the one job of the recipe. The examples in the documentation run on the staged daemon.
test-foreground:
	@export MAKEFLAGS=; status=0; \
	$(if $(CHECK_PASSED),,$(MAKE) --no-print-directory check || status=1;) \
	$(MAKE) --no-print-directory stage || exit; \
	$(CARGO) test $(UNIT_TESTS) --tests -q -- $(BEYOND_CHECK) || status=1; \
	$(CARGO) test $(UNIT_TESTS) --doc -q || status=1; \
	$(call run_system_tests,$(TEST_THREADS),--skip $(TIMED)) && exit $$status

test-sim:
	@mkdir -p $(dir $(SIM_LOG))
	MAKEFLAGS= chrt --idle 0 $(run_sim_tests) >$(SIM_LOG) 2>&1

test-timed: stage
	$(call run_system_tests,1,$(TIMED))

test-unprivileged:
	EVENSONG_REQUIRE_ALL=1 bash c-tests/restricted.sh user $(MAKE) --no-print-directory check

test-upgrade: need stage $(addsuffix /built,$(filter $(RELEASE_BUILDS),$(RELEASE_TREE)))
	@status=0; for tree in $(abspath $(RELEASE_TREE)); do \
	    echo "== upgrade from $$tree"; \
	    EVENSONG_RELEASE_TREE="$$tree" $(CARGO) test $(SYSTEM_TESTS) --no-fail-fast --test upgrade --test rolling \
	        -- --ignored --skip from_corosync || status=1; \
	    EVENSONG_RELEASE_TREE="$$tree" $(CARGO) test $(SYSTEM_TESTS) --test replica -- --ignored release:: || status=1; \
	done; \
	echo '== recorded files'; \
	$(CARGO) test $(SYSTEM_TESTS) --no-fail-fast --test compatibility || status=1; \
	$(CARGO) test $(SYSTEM_TESTS) --test replica -- recorded:: || status=1; \
	$(CARGO) test $(UNIT_TESTS) --lib -q -- $(STORED_FILE_TESTS) || status=1; \
	exit $$status

target/release-%/built:
	@git cat-file -e $(COMMIT_$*) || { \
	    echo 'release $* is not in the git history: run git fetch --unshallow, or set RELEASE_TREE' >&2; exit 1; }
	mkdir -p $(@D)
	git archive $(COMMIT_$*) | tar -x -C $(@D)
	env -u CARGO_TARGET_DIR $(MAKE) -C $(@D) stage
	touch $@

test-loaded: SLOW_TESTS = --test commands --test event_loop
test-stack: SLOW_TESTS = --test rolling --test stack --test diagnosis
test-loaded test-stack: need stage
	$(CARGO) test $(SYSTEM_TESTS) --no-fail-fast $(SLOW_TESTS) -- --ignored --skip from_a_release --skip in_ten_minutes \
	    --test-threads 1 --show-output

test-failures: need stage
	$(CARGO) test $(SYSTEM_TESTS) --test lifecycle -- --ignored system_calls::

test-replica: need stage
	$(CARGO) test $(SYSTEM_TESTS) --test replica -- --ignored --skip release:: --test-threads 1 --show-output

deny:
	@$(CARGO) deny --version >/dev/null 2>&1 || { echo 'cargo-deny is missing: cargo install --locked cargo-deny' >&2; exit 1; }
	$(CARGO) deny check licenses bans
	@if $(CARGO) deny fetch db; then \
	    $(CARGO) deny check --disable-fetch advisories; \
	elif [ -d "$$(echo "$${CARGO_HOME:-$$HOME/.cargo}"/advisory-dbs/*/crates)" ]; then \
	    echo 'Advisories are checked against an earlier copy of their database, which cannot be updated.'; \
	    $(CARGO) deny check --disable-fetch advisories; \
	else \
	    echo 'Advisories are NOT checked, because their database cannot be fetched.'; \
	fi

abi: need stage
	$(CARGO) test $(SYSTEM_TESTS) --test abi --test headers --test layout --test linking

compare: need stage
	@$(CARGO) run -q -p evensong-stage -- original
	EVENSONG_REQUIRE_ORIGINAL=1 $(CARGO) test $(SYSTEM_TESTS) --test same_output --test differential

# loom replaces the atomics of the shared-memory ring buffer, so this build has its own target directory.
loom:
	RUSTFLAGS='--cfg loom' $(CARGO) test -p evensong-shm --test loom --profile plain --target-dir target/loom

fuzz:
	@sh core/fuzz/run.sh $(FUZZ_SECONDS)
