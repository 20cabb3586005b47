# The gates before a release, which run the targets of the other files.

SOAK_SECONDS  ?= 14400
STORM_SECONDS ?= 1800

# The parts of the gates. In make verify, the computing parts run at idle priority beside the waiting ones. The others
# run alone, because they measure time or need both CPUs.
VERIFY_ALONE     = deny test-loaded bench-check
VERIFY_WAITING   = test-upgrade test-stack test-failures test-replica lab-contract
VERIFY_COMPUTING = sim-contract sim-relay sim-safe sim-large sim-replica mutations loom fuzz campaign
VERIFY_PLATFORMS = test-lib32 test-without-corosync test-container test-packages test-cts test-vm test-rpm test-emulated
SOAK = quorum-search sim-contract sim-relay sim-safe sim-large sim-replica lab-scenarios lab-compare lab-self-check
# $(call gate,SETTINGS) runs the stages that follow it. The settings reach the parts through the environment. A part's
# result also depends on the variables in GATE_VARIABLES.
GATE_VARIABLES = ONE_IN FUZZ_SECONDS QUORUM_DEPTHS RELEASE_TREE RELEASES SCENARIOS SCENARIO KIND SEED SCHEDULES ARCHES \
                 DAEMON CTS_ARGS TEST_ARGS GENERATIONS CAMPAIGN_SEEDS CAMPAIGN_SECONDS
gate = $(1) EVENSONG_REQUIRE_ALL=1 GATE_SETTINGS="$(foreach name,$(GATE_VARIABLES),$(name)=$($(name)))" bash tools/gate.sh $@

.PHONY: verify verify-platforms soak soak-random

help-all::
	@echo
	@echo 'Before a release:'
	@echo '  make verify        the checks that are too long for CI, in about an hour; needs root, and can be resumed'
	@echo '  make verify-platforms'
	@echo '                     the checks in containers, virtual machines and emulators; can be resumed'
	@echo '  make soak          the whole sweeps and the comparisons on real daemons, which can be resumed; then soak-random'
	@echo '  make soak-random   new seeds: restarts and partitions for STORM_SECONDS=1800, then the simulator for'
	@echo '                     SOAK_SECONDS=14400'

verify: ONE_IN = 10
verify: FUZZ_SECONDS = 30
verify: need stage
	@$(call gate,ONE_IN=$(ONE_IN) FUZZ_SECONDS=$(FUZZ_SECONDS)) '$(VERIFY_ALONE)' '$(VERIFY_WAITING) + $(VERIFY_COMPUTING)'

verify-platforms:
	@$(call gate) '$(VERIFY_PLATFORMS)'

soak:
	@status=0; $(call gate) '$(SOAK)' || status=1; $(MAKE) --no-print-directory soak-random && exit $$status

# First the property tests and the tests on real daemons, including the storm of restarts and partitions. Then a
# campaign takes three quarters of SOAK_SECONDS, and runs with half an hour of continuous faults take the rest.
soak-random: need stage
	export PROPTEST_RNG_SEED="$$(date +%s)"; echo "PROPTEST_RNG_SEED=$$PROPTEST_RNG_SEED"; \
	    PROPTEST_CASES=4096 $(CARGO) test $(UNIT_TESTS) --tests
	EVENSONG_STORM_SECONDS=$(STORM_SECONDS) EVENSONG_SEED="$$(date +%s)" \
	    $(CARGO) test $(SYSTEM_TESTS) --test storm -- --nocapture
	$(CARGO) test $(SYSTEM_TESTS) --test diagnosis -- --ignored in_ten_minutes
	EVENSONG_SEED="$$(date +%s)" EVENSONG_SEEDS=100 $(CARGO) test $(SYSTEM_TESTS) --test differential -- --include-ignored
	EVENSONG_LAB_KNET=1 $(CARGO) test $(SYSTEM_TESTS) --test backpressure -- --skip over_knet
	$(MAKE) --no-print-directory campaign CAMPAIGN_SECONDS=$$(($(SOAK_SECONDS) * 3 / 4)) \
	    CAMPAIGN_STATE=target/soak-campaign.json
	$(SIM) --profile storm --seed "$$(date +%s)" --seeds 1000000000 \
	    --time $$(($(SOAK_SECONDS) / 4)) --keep-going --allow-misses
