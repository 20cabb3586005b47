# The deterministic simulator, and the quorum search.

SIM_ARGS ?=
# The bounds of make quorum-search, each as NODES:DEPTH:DEPTH. The first depth applies to the search with all kinds of
# step, the second to the search in which service synchronization is never interrupted.
QUORUM_DEPTHS ?= 2:4:4 3:3:3 4:2:2 5:1:2 6:1:1
# The long sweeps play one in this many of their seeds.
ONE_IN ?= 1
seeds = $$((($(1) + $(ONE_IN) - 1) / $(ONE_IN)))
SIM = $(CARGO) run -q --profile plain -p evensong-sim --
# Random seeds miss a bound of the measured tier now and then. A sweep only lists those, and a campaign judges their rate.
SWEEP = $(SIM) --keep-going --allow-misses
# The searches of the membership contract, each with its number of seeds.
SEARCHES = faults:3000 bad-node:20000 together:1000 slow:200 longer:200 operator:200 network:200
# The seeds of each scenario file. `make test` plays seed 0.
SCENARIO_SEEDS = 20
# The searches that validate the comparison on corosync. libknet has fixed times of its own, so corosync does not pass
# the search with longer timeouts.
SELF_CHECKS = faults:1000 slow:200 operator:200 network:200
LOAD_PROFILES = congestion readers reader-faults
# A campaign ends after this many seeds or seconds. With neither, it takes ten minutes.
CAMPAIGN_SEEDS   ?=
CAMPAIGN_SECONDS ?= $(if $(CAMPAIGN_SEEDS),,600)
CAMPAIGN_STATE   ?= target/campaign.json

.PHONY: campaign sim sim-check sim-contract sim-relay sim-safe sim-large sim-replica sim-hashes mutations quorum-search

help-all::
	@echo
	@echo 'The simulator:'
	@echo '  make sim           300 simulated clusters with fault injection (SIM_ARGS=--help for all options)'
	@echo '  make campaign      new seeds of the profiles and searches, with the failures by kind; can be resumed'
	@echo '                     (CAMPAIGN_SECONDS=600, or CAMPAIGN_SEEDS=N)'
	@echo '  make sim-check     the simulator runs of CI: scripted cases, and the seeds of tools/sim/seeds.txt'
	@echo '  make sim-contract  the membership contract: the searches, more seeds of the scenarios, and the explorer'
	@echo '  make sim-relay     20,000 simulated clusters that relay bulk data under faults'
	@echo '  make sim-safe      10,000 simulated clusters with safe messages, whose acknowledgements are lost or late'
	@echo '  make sim-large     500 simulated clusters of 64 to 256 nodes, and the targets for large rings'
	@echo '  make sim-replica   20,000 new seeds of replicated state, with power failures and disk faults'
	@echo '  make sim-hashes    a hash of 200 simulated runs per profile, which a pure restructuring keeps'
	@echo '  make mutations     disable one protocol rule at a time; the simulator must detect each'
	@echo '  make quorum-search check all short histories of 2 to 6 nodes for split brain (QUORUM_DEPTHS)'

sim:
	$(if $(SIM_ARGS),$(SIM) $(SIM_ARGS),$(SWEEP) --seeds 300)

campaign:
	@mkdir -p $(dir $(CAMPAIGN_STATE))
	$(CARGO) run -q --profile campaign -p evensong-sim -- campaign --state $(CAMPAIGN_STATE) \
	    $(CAMPAIGN_SEEDS:%=--seeds %) $(CAMPAIGN_SECONDS:%=--time %)

sim-check:
	$(run_sim_tests)

# Each command runs even if an earlier one failed.
sim-contract:
	@status=0; for run in $(SEARCHES:%=search:%) $(SELF_CHECKS:%=self-check:%); do set -- $$(echo $$run | tr : ' '); \
	    $(SIM) contract $$1 --kind $$2 --seeds $(call seeds,$$3) --allow-misses || status=1; \
	done; $(SIM) contract scenarios --seed 1 --seeds $(call seeds,$(SCENARIO_SEEDS)) || status=1; \
	$(SIM) contract explore --depth 2 --one-in $(ONE_IN) && exit $$status

# A test that fails prints its seeds, and the last one is the seed that has failed.
sim-replica:
	EVENSONG_SEED="$$(date +%s)" EVENSONG_REPLICA_SEEDS=$(call seeds,20000) \
	    $(CARGO) test --profile plain -p evensong-client --lib replica::tests

sim-relay:
	$(SWEEP) --profile relay --seeds $(call seeds,20000)

sim-safe:
	$(SWEEP) --safe --seeds $(call seeds,10000)

sim-large:
	$(CARGO) test --profile plain -p evensong-sim --test scripted -- --ignored large:: relay::
	$(SWEEP) --profile large --seeds $(call seeds,500)

sim-hashes:
	@for profile in mixed membership hard distant plain hostile links saf $(LOAD_PROFILES); do \
	    report=$$($(SIM) --profile $$profile --seeds 200 --allow-misses) || { echo "$$report"; exit 1; }; \
	    echo "$$profile: $$(echo "$$report" | grep '^trace hash')"; \
	done
	@report=$$(EVENSONG_SEED=1 EVENSONG_REPLICA_SEEDS=200 $(CARGO) test -q --profile plain -p evensong-client --lib \
	    replica::tests::trace::print_hashes -- --ignored --nocapture) || { echo "$$report"; exit 1; }; \
	    echo "$$report" | grep -o 'replica .*: trace hash .*'

quorum-search:
	QUORUM_DEPTHS='$(QUORUM_DEPTHS)' $(CARGO) test --profile plain -p evensong-core --lib deep_search -- --ignored --nocapture

# Disabling protocol rules needs a cargo feature of the core, so this build has its own target directory.
mutations:
	$(CARGO) run -q --profile plain -p evensong-sim --features mutation --target-dir target/mutation -- --mutations
