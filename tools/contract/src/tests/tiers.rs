//! Tests of what is promised, and what is only measured. With three nodes, *F* is 8.03 s.

use super::Story;
use crate::one_fault::promised_part;
use crate::Property::{self, *};
use crate::Severity::{self, *};
use crate::{judge_alone, Engine};

/// The whole seconds for which the promises for one fault hold in a schedule of 90 s.
fn promised_for(steps: &str) -> Option<u64> {
    let part = promised_part(&Story::of(&format!("nodes 3; {steps}; end at 90")).scenario)?;
    Some(part.end().as_secs_f64().round() as u64)
}

/// The most severe violation.
fn worst(story: &Story) -> Option<(Severity, Property)> {
    let violations = judge_alone(&story.scenario, Engine::Evensong, &story.history);
    violations.iter().map(|violation| (violation.severity, violation.property)).min()
}

#[test]
fn each_single_fault_is_promised_and_so_is_its_end() {
    let faults = [
        "kill 1",
        "stop 1",
        "power-off 1",
        "hang 1",
        "pause 1",
        "cut 1 - *",
        "cut * > 1",
        "cut 1 - 2",
        "lose 5% 1 - *",
        "lose 5% * - *",
        "cut * - *",
        "pause 1,2",
        "power-off *",
    ];
    for fault in faults {
        assert_eq!(promised_for(&format!("at 1: {fault} for 2")), Some(90), "{fault}");
    }
}

#[test]
fn the_promises_end_at_a_repetition_or_an_operators_step_and_return_in_a_settled_ring() {
    assert_eq!(promised_for("at 1 4: cut 1 - * for 2"), Some(4));
    assert_eq!(promised_for("at 1 1.4: pause 1 for 0.2"), Some(1));
    assert_eq!(promised_for("at 1: cut 1 - *; at 60: reload"), Some(60));
    assert_eq!(promised_for("at 1: cut 1 - * for 20; at 7: stop 2"), Some(7));
    assert_eq!(promised_for("at 1 18: cut 1 - * for 2"), Some(18));
    assert_eq!(promised_for("at 1 19: cut 1 - * for 2"), Some(90));
    assert_eq!(promised_for("at 1: stop 3; at 2: power-off 3; at 12: cut 1 - 2"), Some(90));
}

#[test]
fn more_loss_and_longer_round_trips_are_only_measured() {
    assert_eq!(promised_for("at 5: lose 6% 1 - *"), Some(5));
    assert_eq!(promised_for("stall_budget; at 5: lose 5% 1 - *"), Some(5));
    assert_eq!(promised_for("node 3 is 0.049 away; at 5: cut 1 - *"), Some(90));
    assert_eq!(promised_for("node 3 is 0.05 away; at 5: cut 1 - *"), None);
}

#[test]
fn a_return_is_promised_in_five_seconds_and_measured_against_three() {
    let removed =
        Story::of("nodes 3; at 0: cut 3 - * for 10; end at 30").ring(8.0, &[3], false).ring(8.3, &[1, 2], true);
    let results = [12.9, 13.1, 14.9, 15.1].map(|at| worst(&removed.clone().ring(at, &[1, 2, 3], true)));
    assert_eq!(results, [None, Some((Miss, Return)), Some((Miss, Return)), Some((BrokenPromise, Return))]);
}

#[test]
fn a_long_gap_breaks_a_promise_under_one_fault_and_otherwise_only_beyond_twice_its_bound() {
    let gap =
        |steps: &str, seconds: f64| worst(&Story::of(&format!("nodes 3; {steps}; end at 60")).stall(0.0, seconds));
    assert_eq!(gap("at 0: cut 3 - *", 10.25), Some((BrokenPromise, BoundedGap)));
    assert_eq!(gap("at 0 3: cut 3 - * for 2", 10.25), Some((Miss, BoundedGap)));
    assert_eq!(gap("at 0 3: cut 3 - * for 2", 20.0), Some((Miss, BoundedGap)));
    assert_eq!(gap("at 0 3: cut 3 - * for 2", 20.25), Some((BrokenPromise, BoundedGap)));
    assert_eq!(gap("at 0: lose 60% 3 - *", 40.0), Some((NoPromise, BoundedGap)));
}

#[test]
fn a_later_fault_excuses_nothing_that_happened_before_it() {
    let story = Story::of("nodes 3; at 0: cut 3 - *; at 20: kill 2; end at 30");
    assert_eq!(worst(&story.ring(2.0, &[3], false).ring(2.1, &[1, 2], true)), Some((BrokenPromise, Tolerance)));
}
