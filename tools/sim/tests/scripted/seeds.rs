//! Seeds that once failed, by what was wrong. Each is a run with mixed faults of 200,000 events.

use evensong_sim::faults::{Kind, Moment, Strike, Trap};
use evensong_sim::options::{Options, Profile};
use evensong_sim::run::{run, Outcome};
use evensong_sim::scenario::Scenario;

/// The run as it once failed, and the same with the fast membership that its seed draws.
fn assert_passes(options: Options) {
    for options in [options.clone().classic(), options] {
        assert_eq!(run(options.clone(), 0).outcome, Outcome::Ok, "seed {}, {:?}", options.seed, options.totem);
    }
}

fn passes(seeds: &[u64]) {
    for seed in seeds {
        let mut options = Options { events_max: 200_000, ..Options::draw(*seed, Profile::Mixed, None) };
        // what the draw did not have then
        options.plain_hosts = 0;
        options.faults.retain(|kind| *kind != Kind::Relist);
        assert_passes(options);
    }
}

/// Nodes that had given each other up went on refusing each other after the network was whole.
#[test]
fn nodes_that_gave_each_other_up_come_together() {
    passes(&[59, 81, 263, 430]);
}

/// More frames were copied in recovery than a ring may have under way, and nothing went on.
#[test]
fn a_recovery_larger_than_the_window_comes_to_an_end() {
    passes(&[258]);
}

/// One node passed over another that was not passing over it, and each waited for the other.
#[test]
fn whoever_is_passed_over_is_taken_in_when_both_can_talk() {
    passes(&[33, 46, 393, 12765]);
}

/// A node waited for others that it heard, and that did not think of gathering.
#[test]
fn nobody_waits_for_a_ring_that_does_not_gather() {
    passes(&[10661, 10675, 10971]);
}

/// Two nodes gave up a third one that had died while they gathered, each believed the other one's older
/// word that it was still there, and both went on alone for ever.
#[test]
fn who_died_while_others_gathered_keeps_nobody_apart() {
    passes(&[101218]);
}

/// A slow node that lacked thousands of frames got thirty of them each time that the token of the idle
/// ring was let go.
#[test]
fn a_node_that_is_far_behind_catches_up_on_an_idle_ring() {
    passes(&[102372]);
}

/// Reported with the first version of the ring.
#[test]
fn first_reports() {
    passes(&[1070, 1141]);
}

/// Short runs whose faults the simulator itself made: a daemon that was to stay down started after the end,
/// joins that the network had held up broke a ring that had settled, and clients sent more than a run has time
/// to deliver.
#[test]
fn what_is_left_of_the_faults_counts_as_one() {
    for seed in [3004239, 3006586, 5003667, 5004337] {
        let options = Options { events_max: 3000, ..Options::draw(seed, Profile::Mixed, None) };
        assert_passes(options);
    }
}

/// A node that had crashed while a ring was agreed on came back, and took what it had said before for its own.
#[test]
fn a_node_that_came_back_joins_with_what_it_is_now() {
    let options = Options::draw(9001032, Profile::Mixed, None);
    assert_passes(options);
}

/// A host stood still amid the frames of a token visit, and the faults ended before its pause. The
/// simulator let it go on at once, but those frames, and all it said after them, leave at the planned end of
/// the pause: nobody heard it, and a ring formed without it.
#[test]
fn a_pause_that_ends_early_holds_nothing_back() {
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
    assert!(!scenario.world.hosts[1].outbox.is_empty(), "it stands still amid what it sends");
    scenario.world.calm_down();
    scenario.run(scenario.settle_ms());
    assert_eq!(scenario.rings(0), before, "nobody was missed");
    scenario.end();
}

/// A host lost its ring number while others were on the way to a ring with it, and founded one with the same id.
/// Whoever loses it may come back only when nobody knows that ring any more.
#[test]
fn a_number_is_lost_only_when_nobody_counts_on_it() {
    let options = Options::draw(9100192, Profile::Mixed, None);
    assert_passes(options);
}

/// A join that the network had held up reached a ring that had settled, and while its nodes looked for the one
/// that had sent it, long dead, the simulator took them for settled again.
#[test]
fn who_looks_for_others_has_not_settled() {
    let options = Options { events_max: 1500, ..Options::draw(12009820, Profile::Mixed, None) };
    assert_passes(options);
}
