# The membership contract on real daemons in network namespaces.

SCENARIO  ?=
KIND      ?= faults
FRONTIER  ?=
SEED      ?= 1
SCHEDULES ?= 30

.PHONY: lab-contract lab-scenarios lab-compare lab-self-check lab-frontier lab-narrow

help-all::
	@echo
	@echo 'The membership contract on real daemons (needs root):'
	@echo '  make lab-contract  the scenario files, without the comparison with corosync'
	@echo '  make lab-scenarios the scenario files, beside corosync (SCENARIO=FILE: only this one)'
	@echo '  make lab-compare   random fault schedules, beside corosync (KIND=faults SEED=1 SCHEDULES=30)'
	@echo '  make lab-self-check'
	@echo '                     the same with corosync on both sides, which must raise no alarm (KIND: faults, then slow)'
	@echo '  make lab-frontier  the worst delay, loss and so on that each daemon tolerates; can be resumed'
	@echo '                     (FRONTIER=jitter: only the rows with this word)'
	@echo '  make lab-narrow    how often each daemon keeps a node behind the narrowest paths; eight minutes'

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

lab-self-check: KINDS = $(if $(filter file,$(origin KIND)),faults slow,$(KIND))
lab-self-check: need stage
	status=0; $(foreach KIND,$(KINDS),$(call run_in_lab,corosync_beside_itself) || status=1;) exit $$status
