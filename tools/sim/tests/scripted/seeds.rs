//! Regression seeds of the profile `mixed`, grouped by the failure that each once showed. They are here and not in
//! `seeds.txt` because they override some of the options that their seeds give, or also run with classic membership.

use evensong_sim::faults::{Kind, Moment, Strike, Trap};
use evensong_sim::options::{Options, Profile};
use evensong_sim::run::{run, Outcome};
use evensong_sim::scenario::Scenario;

/// Asserts that the run passes with classic membership, and with the membership protocol that its seed selects.
fn assert_passes(options: Options) {
    for options in [options.clone().classic(), options] {
        assert_eq!(run(options.clone(), 0).outcome, Outcome::Ok, "seed {}, {:?}", options.seed, options.totem);
    }
}

fn passes(seeds: &[u64]) {
    for seed in seeds {
        let mut options = Options { events_max: 200_000, ..Options::draw(*seed, Profile::Mixed, None) };
        // These seeds reproduce their failures without corosync nodes and nodelist changes.
        options.plain_hosts = 0;
        options.faults.retain(|kind| *kind != Kind::Relist);
        assert_passes(options);
    }
}

/// Nodes that had marked each other failed kept rejecting each other after the network had healed.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn nodes_that_marked_each_other_failed_merge() {
    passes(&[59, 81, 263, 430]);
}

/// Recovery retransmitted more frames than a ring may have in flight, and made no progress.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_recovery_larger_than_the_window_comes_to_an_end() {
    passes(&[258]);
}

/// One node ignored another that did not ignore it, and each waited for the other.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn an_ignored_node_is_admitted_once_both_directions_work() {
    passes(&[33, 46, 393, 12765]);
}

/// A node waited for consensus from nodes whose frames it received, but that never entered gather.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn nobody_waits_for_a_ring_that_does_not_gather() {
    passes(&[10661, 10675, 10971]);
}

/// A third node died while two nodes gathered. Each marked it failed, but accepted the other's older join that still
/// listed it, so the two never merged.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_that_dies_during_gather_does_not_prevent_a_merge() {
    passes(&[101218]);
}

/// A slow node that lacked thousands of frames got only thirty each time the idle ring's held token was released.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_that_is_far_behind_catches_up_on_an_idle_ring() {
    passes(&[102372]);
}

/// Two more regression seeds, whose cause is not recorded.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn miscellaneous_regression_seeds() {
    passes(&[1070, 1141]);
}

/// These short runs failed because of the simulator itself. After the fault phase it started a daemon that should have
/// stayed down, delayed joins broke a settled ring, and clients sent more than the run had time to deliver.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn late_effects_of_faults_do_not_fail_a_run() {
    for seed in [3004239, 3006586, 5003667, 5004337] {
        let options = Options { events_max: 3000, ..Options::draw(seed, Profile::Mixed, None) };
        assert_passes(options);
    }
}

/// A node crashed while a ring was forming, restarted, and mistook a message from before the crash for its current
/// state.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_restarted_node_joins_with_its_current_state() {
    let options = Options::draw(9001032, Profile::Mixed, None);
    assert_passes(options);
}

/// A host was paused in the middle of a token visit, and the fault phase ended before the pause did. The simulator
/// resumed the daemon, but delayed its frames until the planned end of the pause, so a ring formed without it.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_pause_that_ends_early_releases_the_queued_frames() {
    let options = Options::draw(9002119, Profile::Mixed, None);
    assert_passes(options);

    let mut options = Scenario::options(3);
    options.load.think = 1_000_000;
    options.outage = 3_600_000_000_000;
    let mut scenario = Scenario::with(options);
    scenario.wait_for_one_ring(1500);
    scenario.run(100);
    let before = scenario.rings(0);
    scenario.world.set_trap(1, Trap { moment: Moment::Data, passes: 0, strike: Strike::Pause });
    scenario.run(500);
    assert!(!scenario.world.hosts[1].outbox.is_empty(), "the daemon must be paused with unsent frames");
    scenario.world.end_faults();
    scenario.run(scenario.settle_ms());
    assert_eq!(scenario.rings(0), before, "the membership must not change");
    scenario.end();
}

/// While other nodes were forming a ring with a host, that host lost its stored ring sequence number. It then created a
/// second ring with the id of the first. The simulator may erase the number only when no node still uses the ring.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_ring_sequence_number_is_erased_only_when_no_node_uses_it() {
    let options = Options::draw(9100192, Profile::Mixed, None);
    assert_passes(options);
}

/// A delayed join from a dead node reached a settled ring. The simulator counted the nodes as settled while they were
/// still gathering.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_gathering_node_does_not_count_as_settled() {
    let options = Options { events_max: 1500, ..Options::draw(12009820, Profile::Mixed, None) };
    assert_passes(options);
}
