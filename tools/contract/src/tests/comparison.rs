//! Tests of the comparison with corosync: which differences count as worse than corosync, and which do not.

use super::Story;
use crate::{judge, judge_reference, measure, Engine, Property, Repeats};

/// Two causes, so that only the comparison applies.
fn cut() -> Story {
    Story::of("nodes 3; at 0: cut 3 - * for 5; at 1: pause 1 for 0.1; end at 30").guarded()
}

/// All nodes lose quorum for 0.1 s during the cut.
fn blip() -> Story {
    cut().ring(4.0, &[1, 2, 3], false).ring(4.1, &[1, 2, 3], true)
}

#[test]
fn the_comparison_is_only_a_measurement_unless_the_scenario_guards_a_gain() {
    let scenario = Story::of("nodes 3; at 0: cut 3 - * for 5; at 1: pause 1 for 0.1; end at 30").scenario;
    let play = |engine, _| if engine == Engine::Evensong { blip() } else { cut() }.history;
    assert_eq!(judge(&scenario, Repeats::LAB, play), []);
    assert!(measure(&scenario, Repeats::LAB, play).iter().any(|it| it.property == Property::NoNeedlessLoss));
}

#[test]
fn a_loss_of_quorum_counts_however_short_it_is() {
    assert_eq!(blip().beside(&cut()), [Property::NoNeedlessLoss]);
    assert_eq!(cut().beside(&blip()), []);
}

/// In every run but one, evensong loses quorum and corosync does not. The exception is the last run that `Repeats::LAB`
/// plays of an engine: run 2 of evensong, or run 5 of corosync, counted from 0.
#[test]
fn one_run_in_which_the_engines_agree_keeps_a_measure_from_counting_as_worse() {
    for (agreeing, number) in [(Engine::Evensong, 2), (Engine::Corosync, 5)] {
        let is_bad = |engine, run| (engine == Engine::Evensong) != ((engine, run) == (agreeing, number));
        let play = |engine, run| if is_bad(engine, run) { blip() } else { cut() }.history;
        assert_eq!(judge(&cut().scenario, Repeats::LAB, play), []);
    }
}

#[test]
fn either_end_of_a_bad_link_may_be_removed_whatever_fault_follows() {
    for later in ["", "at 15: kill 1;"] {
        let start = Story::of(&format!("nodes 3; at 0: cut 1 - 2; {later} end at 15.1"));
        let without_1 = start.clone().ring(7.0, &[1], false).ring(8.0, &[2, 3], true);
        let without_2 = start.ring(7.0, &[2], false).ring(8.0, &[1, 3], true);
        assert_eq!([without_1.beside(&without_2), without_2.beside(&without_1)], [[], []]);
    }
}

#[test]
fn a_node_that_stays_paused_is_not_kept_by_a_ring_that_drops_it_without_quorum() {
    let start = Story::of("nodes 3; at 0: stop 2; at 1: pause 3; at 8: start 2; end at 10").ring(0.1, &[1, 3], true);
    let replaced = start.clone().ring(8.0, &[2], false).ring(9.3, &[1, 2], true);
    let kept = start.ring(8.0, &[2], false);
    let dropped = kept.clone().ring(9.0, &[1], false).ring(9.3, &[1, 2], true);
    let loses = [kept, dropped].map(|corosync| replaced.beside(&corosync).contains(&Property::NoNeedlessLoss));
    assert_eq!(loses, [true, false]);
}

#[test]
fn a_node_that_stays_paused_is_kept_if_no_node_runs_that_could_drop_it() {
    let kept = Story::of("nodes 3; at 0: pause 3; at 5: stop 1,2; end at 6");
    assert!(kept.clone().ring(2.0, &[1, 2], true).beside(&kept).contains(&Property::NoNeedlessLoss));
}

#[test]
fn comparing_corosync_with_itself_can_raise_an_alarm() {
    let alarms =
        judge_reference(&cut().scenario, Repeats::LAB, |run| if run % 2 == 0 { blip() } else { cut() }.history);
    assert!(!alarms.is_empty() && alarms.iter().all(|alarm| alarm.property == Property::Reference));
}

#[test]
fn a_broken_run_is_never_judged_as_good() {
    let mut broken = cut();
    broken.history.broken = Some("a daemon has crashed".to_owned());
    assert_eq!(broken.beside(&cut()), [Property::Invariant]);
    assert_eq!(blip().beside(&broken), [Property::Reference]);
}

#[test]
fn a_node_may_learn_sooner_than_on_corosync_that_it_is_out() {
    let start = Story::of("nodes 3; at 0: cut 2 - 3; end at 40");
    let evensong = start.clone().ring(7.0, &[3], false).ring(8.0, &[1, 2], true);
    assert_eq!(evensong.beside(&start.ring(11.0, &[1, 2], true).ring(15.0, &[3], false)), []);
}

/// Node 3 has been off for longer than any promise lasts.
#[test]
fn a_node_that_boots_has_quorum_no_later_than_on_corosync() {
    let back = |at| {
        let story = Story::of("nodes 3; at 0: power-off 2,3; at 20: start 2; end at 40").ring(8.0, &[1], false);
        story.ring(20.0, &[2], false).ring(at, &[1, 2], true)
    };
    assert_eq!([21.4, 21.6].map(|at| back(at).beside(&back(21.0))), [vec![], vec![Property::Return]]);
}

#[test]
fn behind_a_busy_port_a_node_returns_at_most_three_seconds_later_than_on_corosync() {
    let start = Story::named("return-through-a-busy-port").ring(10.0, &[3], false).ring(10.1, &[1, 2], true);
    let back = |at| start.clone().ring(at, &[1, 2, 3], true);
    assert_eq!([23.9, 24.1].map(|at| back(at).beside(&back(21.0))), [vec![], vec![Property::Return]]);
}

#[test]
fn a_quick_restart_excuses_no_loss_of_quorum() {
    for end in ["kill", "power-off"] {
        let start = Story::of(&format!("nodes 2; at 1: {end} 2 for 0.1; end at 10")).ring(1.1, &[2], false);
        let lost = start.clone().ring(1.2, &[1], false).ring(1.3, &[1, 2], true);
        assert_eq!(lost.beside(&start.ring(1.3, &[1, 2], true)), [Property::NoNeedlessLoss]);
    }
}

#[test]
fn many_short_gaps_must_not_add_up_to_less_service_than_on_corosync() {
    let start = Story::of("nodes 3; at 0: lose 10% 3 - *; end at 300");
    let gaps = |count| (0..count).map(|n| f64::from(10 * n)).fold(start.clone(), |story, at| story.stall(at, at + 2.0));
    let corosync = start.clone().stall(0.0, 8.0);
    assert_eq!([4, 5].map(|count| gaps(count).beside(&corosync)), [vec![], vec![Property::BoundedGap]]);
}

#[test]
fn a_classic_ring_is_only_compared_with_corosync() {
    let gap = |seconds| Story::of("nodes 3; fast_membership no; at 0: cut 3 - *; end at 30").stall(0.0, seconds);
    assert_eq!([gap(20.0).violated(), gap(9.0).beside(&gap(8.0))], [vec![], vec![Property::BoundedGap]]);
}

#[test]
fn an_exit_excuses_no_loss_of_quorum_while_the_votes_suffice() {
    let stopped = Story::of("nodes 3; at 0: stop 3; end at 10");
    let blip = stopped.clone().ring(0.1, &[1, 2], false).ring(0.2, &[1, 2], true);
    assert_eq!(blip.beside(&stopped.ring(0.1, &[1, 2], true)), [Property::Tolerance, Property::NoNeedlessLoss]);
}

#[test]
fn a_bad_link_that_removes_nobody_does_not_end_the_comparison() {
    let start = Story::of("nodes 3; at 0: lose 1% 1 - 2 for 0.01; at 20: pause 3 for 2; end at 30");
    let removed = start.clone().ring(21.0, &[1, 2], true).ring(22.0, &[3], false).ring(23.0, &[1, 2, 3], true);
    assert!(removed.beside(&start).contains(&Property::NoNeedlessLoss));
}

#[test]
fn a_node_that_corosync_has_not_readmitted_may_be_removed() {
    let start = Story::of("nodes 3; at 0: kill 3 for 1; at 2: cut 3 - *; end at 30").ring(0.1, &[1, 2], true);
    let start = start.ring(1.0, &[3], false);
    let readmitted = start.clone().ring(1.5, &[1, 2, 3], true).ring(9.0, &[3], false).ring(10.0, &[1, 2], true);
    assert_eq!(readmitted.beside(&start), []);
}

#[test]
fn a_later_fault_or_restart_does_not_hide_a_needless_removal() {
    let start = |later| Story::of(&format!("nodes 3; token 30; at 0: pause 3 for 13; {later}; end at 40"));
    let removed = |later| start(later).ring(9.0, &[1, 2], true).ring(13.0, &[3], false).ring(14.0, &[1, 2, 3], true);
    for later in ["at 11: delay 0.001 1 - 2 for 0.1", "at 30: stop 3 for 1"] {
        assert!(removed(later).beside(&start(later).stall(0.0, 13.0)).contains(&Property::NoNeedlessLoss), "{later}");
    }
}
