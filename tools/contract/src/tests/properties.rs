//! Tests of the contract's five properties, just inside and just outside each bound.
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
fn a_removed_node_may_keep_quorum_only_while_it_is_paused() {
    let paused = |lasts| {
        let story = Story::of(&format!("nodes 3; at 0: pause 3 for {lasts}; end at 10"));
        story.ring(8.0, &[1, 2], true).ring(9.0, &[3], false)
    };
    assert_eq!(paused(8.5).violated(), []);
    assert_eq!(paused(7.5).violated(), [OneQuorateSide]);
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
    let gap = |seconds| Story::of("nodes 2; two_node; at 0: lose 50% 1 - 2; end at 20").stall(0.0, seconds).violated();
    assert_eq!([gap(8.5), gap(8.75)], [vec![], vec![BoundedGap]]);
}

#[test]
fn with_two_faults_the_bound_is_the_gap_of_corosync() {
    let gap = |seconds| Story::of("nodes 5; at 0: power-off 4; at 5: power-off 5; end at 40").stall(0.0, seconds);
    assert_eq!(gap(25.0).beside(&gap(25.0)), []);
    assert_eq!(gap(25.0).beside(&gap(24.0)), [BoundedGap]);
}

/// Node 3 pauses this many `times`, once every 10 s. Each pause stalls the ring for `lasts` seconds.
fn pauses(times: u32, lasts: f64) -> Story {
    let starts = Vec::from_iter((0..times).map(|number| 10.0 * f64::from(number)));
    let text = Vec::from_iter(starts.iter().map(f64::to_string)).join(" ");
    let story = Story::of(&format!("nodes 3; at {text}: pause 3 for {lasts}; end at {}", 10 * times + 20));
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
    assert!(removed_after(4, 4.75, 1.0).beside(&pauses(4, 4.75)).contains(&NoNeedlessRemoval));
    assert_eq!(removed_after(4, 5.0, 1.0).beside(&pauses(4, 5.0)), []);
    assert_eq!(removed_after(4, 4.75, 1.0).violated(), [], "a removal is allowed if corosync removes the node too");
}

#[test]
fn a_node_that_stalls_the_ring_half_of_the_time_must_go() {
    assert_eq!(pauses(12, 4.0).violated(), []);
    assert_eq!(pauses(12, 5.0).violated(), [NoNeedlessRemoval]);
}

#[test]
fn a_node_is_not_blamed_for_the_stalls_of_a_slow_ring() {
    let story = Story::of("nodes 3; at 5: pause 3 for 1.5; at 60: pause 3 for 2; end at 100");
    let rotations = (0..50).map(|number| 2.0 * f64::from(number));
    assert!(!rotations
        .fold(story, |story, at| story.stall(at + 0.1, at + 1.9))
        .violated()
        .contains(&NoNeedlessRemoval));
}

#[test]
fn a_node_is_back_in_three_seconds_or_with_an_empty_budget_in_fifteen() {
    assert_eq!(removed_after(1, 7.0, 2.9).violated(), []);
    assert_eq!(removed_after(1, 7.0, 3.1).violated(), [NoNeedlessAbsence]);
    assert_eq!(removed_after(3, 7.0, 14.9).violated(), []);
    assert_eq!(removed_after(3, 7.0, 15.1).violated(), [NoNeedlessAbsence]);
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
    assert_eq!([blip(9.5), blip(9.7)], [vec![NoNeedlessAbsence], vec![]]);
}

#[test]
fn a_minority_stays_together() {
    let start = Story::of("nodes 5; at 0: cut 1,2 - 3,4,5; end at 20").ring(11.0, &[3, 4, 5], true);
    assert_eq!(start.clone().ring(10.0, &[1, 2], false).violated(), []);
    let separated = start.ring(10.0, &[1], false).ring(10.0, &[2], false).ring(10.1, &[1, 2], false);
    assert_eq!(separated.violated(), [GroupsStayTogether]);
}

#[test]
fn a_false_expectation_fails_only_for_its_engine() {
    let expecting = |claim| Story::of(&format!("nodes 3; end at 5; expect {claim}")).violated();
    assert_eq!(expecting("at 1: 2 sees 1,2,3 with quorum"), []);
    assert_eq!(expecting("at 1: 2 sees 1,2 with quorum"), [Expectation]);
    assert_eq!(expecting("evensong gap 1 to 2"), [Expectation]);
    assert_eq!(expecting("corosync gap 1 to 2"), []);
}

/// Node 3 resumes at 9 s, and must lose quorum within *S* + 2 s, so by 19.03 s.
#[test]
fn a_node_that_was_removed_during_a_pause_must_notice_it() {
    let resumed = Story::of("nodes 3; at 0: pause 3 for 9; at 1: cut 3 - *; end at 30").ring(8.0, &[1, 2], true);
    assert_eq!(resumed.clone().ring(19.0, &[3], false).violated(), []);
    assert_eq!(resumed.ring(19.1, &[3], false).violated(), [OneQuorateSide]);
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
        story.ring(11.0, &[3, 4, 5], true).violated()
    };
    assert_eq!([split(0.0), split(0.1), split(0.2)], [vec![GroupsStayTogether], vec![GroupsStayTogether], vec![]]);
}

#[test]
fn a_harmless_second_fault_does_not_hide_a_long_gap() {
    let gap = |seconds| Story::of("nodes 3; at 0: pause 1 for 0.01; at 1: cut 3 - *; end at 40").stall(1.0, seconds);
    assert_eq!(gap(14.0).beside(&gap(9.0)), [BoundedGap]);
}

/// If *F* is shorter than corosync's timeout, the contract allows a removal for a fault that lasts *F* / 2 or more.
/// Here *F* is 8 s, just below corosync's 8.03 s, so that bound is 4 s.
#[test]
fn a_shorter_failure_timeout_excuses_only_a_fault_that_comes_near_it() {
    let removed = |lasts: f64| {
        let start = Story::of(&format!("nodes 3; failure_timeout 8; at 0: pause 3 for {lasts}; end at 20"));
        let story = start.clone().ring(lasts - 0.01, &[1, 2], true).ring(lasts, &[3], false);
        story.ring(lasts + 1.0, &[1, 2, 3], true).beside(&start)
    };
    assert!(removed(3.9).contains(&NoNeedlessRemoval));
    assert_eq!(removed(4.1), []);
}
