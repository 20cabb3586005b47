//! The offload guard, which the hosts' stacks run against paths that mishandle GSO batches.

use evensong_core::output::LogLevel;
use evensong_sim::host::offload::{BatchFault, Harm};
use evensong_sim::host::stack::Stack;
use evensong_sim::measure::Totals;
use evensong_sim::scenario::Scenario;
use evensong_sim::workload::Spec;

use crate::token_gate::Transport;

const ALWAYS: u32 = 1_000_000;

/// A ring of three in which the hosts 0 and 1 each send 100 messages of `size` bytes per second. It has run for 0.2 s
/// of that load, in which host 0 has sent batches.
fn ring(transport: Transport, size: u32) -> Scenario {
    let programs = vec![Spec::sender(0, 1, 100, size), Spec::sender(1, 1, 100, size), Spec::reader(2, 1)];
    let mut scenario = Scenario::with(transport.options(3, programs));
    scenario.world.model_stacks();
    scenario.run(1200);
    assert!(stack(&mut scenario, 0).offload.batches > 0, "{transport:?}");
    scenario
}

fn stack(scenario: &mut Scenario, host: usize) -> &mut Stack {
    scenario.world.hosts[host].stack().expect("the stacks are modelled")
}

/// The levels of the messages that a host's guard has logged.
fn log_levels(scenario: &mut Scenario, host: usize) -> Vec<LogLevel> {
    stack(scenario, host).log.iter().map(|event| event.level).collect()
}

/// Runs for `ms`, and returns how many batches host 0 has sent meanwhile.
fn batches_during(scenario: &mut Scenario, ms: u64) -> u64 {
    let before = stack(scenario, 0).offload.batches;
    scenario.run(ms);
    stack(scenario, 0).offload.batches - before
}

/// The ring is `steady`, so the flow-control checker also requires that its membership does not change.
fn assert_falls_back(transport: Transport, fault: BatchFault) {
    let case = format!("{transport:?}, {fault:?}");
    let mut scenario = ring(transport, 10_000);
    stack(&mut scenario, 0).offload.fault = Some(fault);
    scenario.run(5000);
    assert_eq!(log_levels(&mut scenario, 0), [LogLevel::Warning], "{case}");
    assert!(stack(&mut scenario, 0).log[0].text.contains("segmentation offload is off"), "{case}");
    assert_eq!(log_levels(&mut scenario, 1), [], "{case}: the other sender's batches arrive");

    let retransmitted = Totals::of(&scenario.world).retransmits;
    let received = scenario.program(2).stats.received;
    assert_eq!(batches_during(&mut scenario, 1000), 0, "{case}");
    assert_eq!(Totals::of(&scenario.world).retransmits, retransmitted, "{case}");
    assert!(scenario.program(2).stats.received - received >= 1_980_000, "{case}");
    scenario.end();
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_sender_whose_batches_are_dropped_or_damaged_turns_offload_off() {
    for transport in Transport::ALL {
        for harm in [Harm::Drop, Harm::Truncate] {
            assert_falls_back(transport, BatchFault { to: None, chance: ALWAYS, harm });
        }
    }
}

/// If host 1 loses the batches, host 2 serves its retransmit requests, so the sender never finds them in the token.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn one_faulty_path_turns_offload_off_whichever_member_repairs_the_loss() {
    for host in [1, 2] {
        assert_falls_back(Transport::Udpu, BatchFault { to: Some(host), chance: ALWAYS, harm: Harm::Drop });
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_path_that_drops_a_third_of_the_batches_turns_offload_off() {
    assert_falls_back(Transport::Udpu, BatchFault { to: Some(2), chance: ALWAYS / 3, harm: Harm::Drop });
}

/// Short batches are the hard case, because random loss often hits all their frames.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn random_loss_of_datagrams_leaves_offload_on() {
    for transport in Transport::ALL {
        for (size, percent) in [(10_000, 5), (10_000, 20), (2000, 20)] {
            let mut scenario = ring(transport, size);
            scenario.world.network.for_all(|link| link.long_loss = percent * 10_000);
            scenario.run(5000);
            let case = format!("{transport:?}, {size} bytes, {percent} % loss");
            assert!(Totals::of(&scenario.world).retransmits > 100, "{case}");
            assert!(batches_during(&mut scenario, 1000) > 0, "{case}");
            assert_eq!(log_levels(&mut scenario, 0), [], "{case}");
            scenario.end();
        }
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn offload_returns_once_the_path_is_repaired() {
    let mut scenario = ring(Transport::Udpu, 10_000);
    stack(&mut scenario, 0).offload.fault = Some(BatchFault { to: Some(2), chance: ALWAYS, harm: Harm::Drop });
    scenario.run(1000);
    stack(&mut scenario, 0).offload.fault = None;
    assert_eq!(batches_during(&mut scenario, 28_000), 0, "the first pause lasts 30 s");
    assert!(batches_during(&mut scenario, 6000) > 0);
    assert_eq!(log_levels(&mut scenario, 0), [LogLevel::Warning, LogLevel::Notice]);
    scenario.end();
}
