//! Tests of the random searches.

use super::{time, Story};
use crate::properties::slow::is_slow;
use crate::{place, Engine, Repeats, Scenario, Search};

#[test]
fn every_slow_schedule_is_subject_to_tolerance() {
    assert!((1..=40).map(|seed| Search::Slow.draw(seed)).all(|it| is_slow(&it) && !it.cluster.stall_budget));
}

#[test]
fn most_schedules_are_inside_the_model() {
    let inside = |search: Search| (1..=200).filter(|seed| place(&search.draw(*seed)).is_ok()).count();
    assert_eq!(inside(Search::Together), 200);
    assert!([Search::Faults, Search::Operator, Search::BadNode].into_iter().all(|search| inside(search) > 100));
}

#[test]
fn longer_timeouts_expose_a_fixed_threshold_but_not_a_proportional_one() {
    let kept = Story::of("nodes 3; token_coefficient 0; at 0: pause 3 for 2; end at 9");
    let violations = |threshold: fn(&Scenario) -> std::time::Duration| {
        let play = |scenario: &Scenario, _, _| match scenario.steps()[1].at > threshold(scenario) {
            true => kept.clone().ring(1.0, &[1, 2], true).history,
            false => kept.history.clone(),
        };
        Search::Longer.judge(&kept.scenario, Engine::Evensong, Repeats::LAB, play).len()
    };
    assert_eq!([violations(|_| time(5.0)), violations(|it| it.cluster.token), violations(|_| time(1.0))], [1, 0, 0]);
}
