//! Tests of the contract's properties, just inside and just outside each bound.
//!
//! *F* is the failure timeout, and *S* the limit for a hung daemon. With the default timers, both are 6.6 s for two
//! nodes and 8.03 s for three. `failure_timeout 1` lowers only *F*. The histories have a message every 0.25 s, so gaps
//! in delivery differ in steps of that size.

use super::Story;
use crate::Property::*;

#[test]
fn the_loser_must_lose_quorum_first() {
    let split =
        |loser| Story::of("nodes 3; at 0: cut 3 - *; end at 20").ring(8.0, &[1, 2], true).ring(loser, &[3], false);
    assert_eq!(split(7.999).violated(), []);
    assert_eq!(split(8.001).violated(), [OneQuorateSide]);
}

#[test]
fn a_slow_cluster_loses_no_member_no_quorum_and_no_last_link() {
    let slow = Story::named("jitter");
    let mut without_link = slow.clone();
    without_link.history.records[0].lost_links = crate::Nodes::one(3);
    let without_quorum = slow.clone().ring(1.0, &[1, 2, 3], false);
    assert_eq!(slow.violated(), []);
    for story in [without_link, without_quorum, slow.ring(1.0, &[1, 2], true)] {
        assert!(story.violated().contains(&Tolerance));
    }
}

/// With three nodes the ping timeout is 1.825 s, of which the wait for the next ping can take 1.1125 s.
#[test]
fn a_cluster_is_slow_up_to_the_ping_timeout_and_two_fifths_of_the_failure_timeout() {
    let is_slow =
        |text: &str| crate::properties::slow::is_slow(&Story::of(&format!("nodes 3; {text}; end at 9")).scenario);
    for (text, limit) in [
        ("at 0: queue * > 3 for X", 0.7125),
        ("at 0: delay 0 to X 3 - *", 0.7125 / 2.0),
        ("transport udpu; at 0: pause 3 for X", 1.825),
        ("failure_timeout 1; at 0: hang 3 for X", 0.4),
    ] {
        assert_eq!(
            [0.99, 1.01].map(|it| is_slow(&text.replace('X', &(it * limit).to_string()))),
            [true, false],
            "{text}"
        );
    }
    assert!(!is_slow("at 0: lose 1% 1 - 2"));
}

#[test]
fn a_join_costs_no_quorum_unless_the_votes_say_so() {
    let joined = |nodes, others| {
        let text =
            format!("nodes {nodes}; at 0: stop {others}; at 9: expected_votes 1 on 1; at 15: start 2; end at 16");
        Story::of(&text).ring(0.1, &[1], false).ring(9.0, &[1], true).ring(15.2, &[1, 2], false).guarded().violated()
    };
    assert_eq!([joined(3, "2,3"), joined(4, "2,3,4")], [vec![JoinCostsNothing], vec![]]);
}

#[test]
fn an_override_acts_at_once() {
    let alone = Story::of("nodes 3; at 0: stop 2,3; at 9: expected_votes 1 on 1; end at 12").ring(0.1, &[1], false);
    assert_eq!([9.5, 9.6].map(|at| alone.clone().ring(at, &[1], true).violated()), [vec![], vec![Return]]);
}

#[test]
fn a_crashed_daemon_is_out_in_half_a_second_plus_twenty_rotations() {
    let out = |setting, at| Story::of(&format!("nodes 3; {setting}; at 0: kill 3; end at 9")).ring(at, &[1, 2], true);
    for (setting, bound) in [("", 0.5), ("node 2 is 0.025 away", 1.5)] {
        assert_eq!([bound, bound + 0.01].map(|at| out(setting, at).violated()), [vec![], vec![Crash]]);
    }
}

#[test]
fn two_nodes_change_rings_within_half_a_second_or_no_further_apart_than_on_corosync() {
    let start = Story::of("nodes 2; two_node; at 0: cut 1 - 2; end at 20").ring(6.0, &[1], true);
    let apart = |seconds: f64| start.clone().ring(6.0 + seconds, &[2], true);
    assert_eq!(apart(0.5).beside(&apart(0.0)), []);
    assert_eq!(apart(0.6).beside(&apart(0.0)), [OneQuorateSide]);
    assert_eq!(apart(2.0).beside(&apart(2.0)), []);
}

#[test]
fn a_gap_must_end_within_two_seconds_after_the_timeout() {
    let gap = |fault, seconds| {
        Story::of(&format!("nodes 3; failure_timeout 1; at 0: {fault}; end at 20")).stall(0.0, seconds).violated()
    };
    assert_eq!([gap("cut 3 - *", 3.0), gap("cut 3 - *", 3.25)], [vec![], vec![BoundedGap]]);
    assert_eq!([gap("hang 3", 10.0), gap("hang 3", 10.25)], [vec![], vec![BoundedGap]]);
}

#[test]
fn a_cluster_of_two_has_a_bounded_gap_too() {
    let gap = |seconds| Story::of("nodes 2; two_node; at 0: lose 20% 1 - 2; end at 20").stall(0.0, seconds).violated();
    assert_eq!([gap(8.5), gap(8.75)], [vec![], vec![BoundedGap]]);
}

/// Node 3 pauses this many `times`, once every 10 s. Each pause stalls the ring for `lasts` seconds.
fn pauses(times: u32, lasts: f64) -> Story {
    let starts = Vec::from_iter((0..times).map(|number| 10.0 * f64::from(number)));
    let text = Vec::from_iter(starts.iter().map(f64::to_string)).join(" ");
    let story =
        Story::of(&format!("nodes 3; stall_budget; at {text}: pause 3 for {lasts}; end at {}", 10 * times + 20));
    starts.iter().fold(story, |story, at| story.stall(*at, at + lasts))
}

/// As `pauses`, but node 3 is removed during its last pause, and rejoins `back_after` seconds after it resumes.
fn removed_after(times: u32, lasts: f64, back_after: f64) -> Story {
    let resumed = 10.0 * f64::from(times - 1) + lasts;
    let story = pauses(times, lasts).ring(resumed - 0.1, &[1, 2], true).ring(resumed, &[3], false);
    story.ring(resumed + back_after, &[1, 2, 3], true)
}

#[test]
fn stalls_that_total_under_twenty_seconds_do_not_justify_a_removal() {
    assert!(removed_after(4, 4.75, 1.0).beside(&pauses(4, 4.75)).contains(&NoNeedlessLoss));
    assert_eq!(removed_after(4, 5.0, 1.0).beside(&pauses(4, 5.0)), []);
    assert_eq!(removed_after(4, 4.75, 1.0).violated(), [Tolerance]);
}

#[test]
fn a_node_that_stalls_the_ring_half_of_the_time_must_go() {
    assert_eq!(pauses(12, 4.0).violated(), []);
    assert_eq!(pauses(12, 5.0).violated(), [StallBudget]);
}

#[test]
fn a_node_is_not_blamed_for_the_stalls_of_a_slow_ring() {
    let story = Story::of("nodes 3; stall_budget; at 5: pause 3 for 1.5; at 60: pause 3 for 2; end at 100");
    let rotations = (0..50).map(|number| 2.0 * f64::from(number));
    assert!(!rotations.fold(story, |story, at| story.stall(at + 0.1, at + 1.9)).violated().contains(&StallBudget));
}

#[test]
fn a_node_is_back_in_three_seconds_or_with_an_empty_budget_in_fifteen() {
    assert_eq!(removed_after(1, 7.25, 2.9).violated(), []);
    assert_eq!(removed_after(1, 7.25, 3.1).violated(), [Return]);
    assert_eq!(removed_after(3, 7.25, 14.9).violated(), []);
    assert_eq!(removed_after(3, 7.25, 15.1).violated(), [Return]);
}

/// Node 1 loses quorum at 12.6 s. That is a violation if node 3 started before 9.6 s, because the ring then had the
/// allowed 3 s to admit it.
#[test]
fn a_ring_admits_a_waiting_node_before_it_loses_quorum() {
    let blip = |start| {
        let story = Story::of(&format!("nodes 3; at 0: stop 3; at 5: cut 2 - *; at {start}: start 3; end at 20"));
        let story = story.ring(0.1, &[1, 2], true).ring(12.5, &[2], false).ring(12.6, &[1], false);
        story.ring(13.0, &[1, 3], true).violated()
    };
    assert_eq!([blip(9.5), blip(9.7)], [vec![Return], vec![]]);
}

#[test]
fn a_minority_stays_together() {
    let start = Story::of("nodes 5; at 0: cut 1,2 - 3,4,5; end at 20").ring(11.0, &[3, 4, 5], true);
    assert_eq!(start.clone().ring(10.0, &[1, 2], false).violated(), []);
    let separated = start.ring(10.0, &[1], false).ring(10.0, &[2], false).ring(10.1, &[1, 2], false);
    assert_eq!(separated.violated(), [Tolerance, GroupsStayTogether]);
}

#[test]
fn a_false_expectation_fails_only_for_its_engine() {
    let expecting = |claim| Story::of(&format!("nodes 3; end at 5; expect {claim}")).violated();
    assert_eq!(expecting("at 1: 2 sees 1,2,3 with quorum"), []);
    assert_eq!(expecting("at 1: 2 sees 1,2 with quorum"), [Expectation]);
    assert_eq!(expecting("evensong gap 1 to 2"), [Expectation]);
    assert_eq!(expecting("corosync gap 1 to 2"), []);
}

#[test]
fn without_a_stall_budget_stalls_neither_justify_nor_demand_a_removal() {
    let without_budget = |mut story: Story| {
        story.scenario.cluster.stall_budget = false;
        story
    };
    assert!(without_budget(removed_after(4, 5.0, 1.0)).beside(&pauses(4, 5.0)).contains(&NoNeedlessLoss));
    assert_eq!(without_budget(pauses(12, 5.0)).violated(), []);
}

#[test]
fn a_device_may_leave_both_sides_quorate_only_as_long_as_on_corosync() {
    let start = Story::of("nodes 2; device sync_timeout 5; at 0: cut 1 - 2; end at 30");
    let both = start.ring(6.0, &[1], true).ring(6.0, &[2], true);
    assert_eq!(both.beside(&both.clone().ring(7.0, &[2], false)), [OneQuorateSide]);
}

/// Cuts that are at most 0.1 s apart count as one split, in which nodes 1 and 2 must stay together.
#[test]
fn a_split_may_consist_of_several_cuts() {
    let split = |second| {
        let story = Story::of(&format!("nodes 5; at 0: cut 1 - 3,4,5; at {second}: cut 2 - 3,4,5; end at 20"));
        let story = story.ring(10.0, &[1], false).ring(10.0, &[2], false).ring(10.1, &[1, 2], false);
        story.ring(11.0, &[3, 4, 5], true).violated().contains(&GroupsStayTogether)
    };
    assert_eq!([split(0.0), split(0.1), split(0.2)], [true, true, false]);
}

/// If *F* is shorter than corosync's timeout, the comparison allows a removal for a fault that lasts *F* / 2 or more.
/// Here *F* is 8 s, just below corosync's 8.03 s, so that bound is 4 s.
#[test]
fn a_shorter_failure_timeout_excuses_only_a_fault_that_comes_near_it() {
    let removed = |lasts: f64| {
        let start = Story::of(&format!("nodes 3; failure_timeout 8; at 0: pause 3 for {lasts}; end at 20"));
        let story = start.clone().ring(lasts - 0.01, &[1, 2], true).ring(lasts, &[3], false);
        story.ring(lasts + 1.0, &[1, 2, 3], true).beside(&start)
    };
    assert_eq!([3.9, 4.1].map(|lasts| removed(lasts).contains(&NoNeedlessLoss)), [true, false]);
}

#[test]
fn a_silence_within_the_limit_removes_nobody() {
    let removed = |setting: &str, fault: &str, at: f64| {
        let story = Story::of(&format!("nodes 3; {setting}; at 0: {fault}; end at 20"));
        story.ring(at, &[3], false).ring(at + 0.01, &[1, 2], true).violated()
    };
    let short = "failure_timeout 1";
    for (setting, fault, limit) in [("", "cut 3 - *", 6.95), (short, "pause 3", 0.65), (short, "hang 3", 6.95)] {
        assert_eq!([-0.02, 0.01].map(|it| removed(setting, fault, limit + it)), [vec![Tolerance], vec![]], "{fault}");
    }
    assert_eq!([3.9, 4.1].map(|at| removed("", "cut 3 - *; at 1: reload", at)), [vec![Tolerance], vec![]]);
    let queued = |at| removed("", "queue 1 > 3 for 0.5; at 1: cut 3 - *", at);
    assert_eq!([6.9, 7.0].map(queued), [vec![Tolerance], vec![]]);
    assert_eq!(removed("", "lose 20% 3 - *", 15.0), [Tolerance]);
}

#[test]
fn no_fault_of_one_node_removes_another() {
    let cut = Story::of("nodes 5; at 0: cut 5 - *; end at 20").ring(10.0, &[5], false);
    assert_eq!(cut.clone().ring(11.0, &[1, 2, 3, 4], true).violated(), []);
    assert_eq!(cut.clone().ring(11.0, &[1, 2, 3, 4], false).violated(), [Tolerance, Return]);
    assert!(cut.ring(10.9, &[4], false).ring(11.0, &[1, 2, 3], true).violated().contains(&Tolerance));
    let paused = Story::of("nodes 2; two_node; at 0: pause 2 for 10; end at 20").ring(6.6, &[1], true);
    assert_eq!(paused.ring(10.1, &[2], true).ring(11.0, &[1, 2], true).violated(), [Tolerance]);
}

#[test]
fn beside_heavy_loss_a_healthy_majority_keeps_quorum_and_has_no_gap_of_35_seconds() {
    let lossy = Story::of("nodes 3; at 0: lose 60% 3 - *; end at 60");
    assert_eq!([35.0, 35.25].map(|end| lossy.clone().stall(0.0, end).violated()), [vec![], vec![BoundedGap]]);
    assert_eq!(
        [true, false].map(|it| lossy.clone().ring(1.0, &[3], false).ring(2.0, &[1, 2], it).violated()),
        [vec![], vec![Tolerance]]
    );
}

#[test]
fn outside_the_model_only_safety_and_convergence_hold() {
    let start = Story::of("nodes 5; at 0: cut 5 - *; at 1: pause 4 for 2; end at 60").stall(0.0, 50.0);
    let mut apart = start.clone().ring(4.0, &[4], false).ring(4.0, &[5], false).ring(5.0, &[1, 2, 3], true);
    assert_eq!(apart.violated(), []);
    apart.history.apart = Some("node 4 stays alone".to_owned());
    assert_eq!(apart.violated(), [Convergence]);
    assert_eq!(start.ring(5.0, &[1, 2, 3, 4], true).violated(), [OneQuorateSide]);
}

/// The switch fails for all three nodes. The ports of nodes 1 and 2 return at 10 s, and that of node 3 at `last`.
fn outage(last: f64) -> Story {
    let story = Story::of(&format!("nodes 3; at 0: cut * - *; at 10: heal 1 - 2; at {last}: heal; end at 20"));
    story.ring(8.0, &[1], false).ring(8.0, &[2], false).ring(8.0, &[3], false)
}

#[test]
fn the_first_quorate_ring_has_the_members_that_are_at_most_half_a_second_late() {
    let first = |last, quorate| outage(last).ring(11.0, &[1, 2], quorate).ring(12.0, &[1, 2, 3], true).violated();
    assert_eq!([first(10.5, false), first(10.5, true), first(10.6, true)], [vec![], vec![RecoveryTogether], vec![]]);
}

#[test]
fn the_wait_for_former_members_fits_into_a_return() {
    let quorate = |at| outage(19.0).ring(11.0, &[1, 2], false).ring(at, &[1, 2], true).violated();
    assert_eq!([13.0, 13.1].map(quorate), [vec![], vec![RecoveryTogether]]);
}

/// A third of *F* is 2.68 s.
#[test]
fn machines_that_resume_within_a_third_of_the_timeout_keep_quorum() {
    let blip = |last: f64| {
        let story = Story::of(&format!("nodes 3; at 0: pause 1,2 for 12; at 0: pause 3 for {last}; end at 20"));
        story.ring(15.0, &[1, 2, 3], false).ring(15.1, &[1, 2, 3], true).violated()
    };
    assert_eq!([14.6, 14.7].map(blip), [vec![RecoveryTogether], vec![]]);
}

#[test]
fn machines_that_pause_beside_a_minority_stay_together_and_share_the_next_quorate_ring() {
    let start = Story::of("nodes 3; at 0: pause 2 for 12; at 0: pause 3 for 14; end at 20").ring(8.0, &[1], false);
    assert_eq!(start.clone().ring(14.1, &[1, 2, 3], true).violated(), []);
    let without_3 = start.ring(12.5, &[1, 2], true).ring(14.1, &[1, 2, 3], true);
    assert_eq!(without_3.violated(), [RecoveryTogether]);
}

#[test]
fn a_majority_does_not_withhold_quorum_for_good() {
    let until = |end| Story::of(&format!("nodes 3; at 0: stop 3; end at {end}")).ring(0.1, &[1, 2], false).violated();
    assert_eq!([11.5, 11.6].map(|end| until(end).contains(&Return)), [false, true]);
}
