//! Tests of the fault model. With five nodes, *F* is 10.89 s.

use super::Story;
use crate::place;
use crate::Outside::{self, *};

fn placed(steps: &str) -> Result<(), Outside> {
    place(&Story::of(&format!("nodes 5; {steps}; end at 90")).scenario)
}

#[test]
fn each_cause_is_inside_and_may_repeat() {
    let causes = [
        "kill 1",
        "power-off 1",
        "hang 1",
        "suspend 1",
        "cut 1 - *",
        "cut * > 1",
        "cut 1 > 2",
        "cut 1,2 - 3,4,5",
        "lose 20% 1 - *",
        "lose 20% * - *",
        "cut * - *",
        "pause *",
        "pause 1,2,3",
        "power-off *",
    ];
    for cause in causes {
        assert_eq!(placed(&format!("at 0 3 6: {cause} for 2")), Ok(()), "{cause}");
    }
}

#[test]
fn another_cause_needs_a_ring_that_has_been_settled_for_the_timeout_and_2_seconds() {
    for (first, settled) in [("pause 1 for 2", 5.0), ("kill 1", 0.5), ("power-off 1", 12.89)] {
        let second = |at: f64| placed(&format!("at 0: {first}; at {}: cut 2 - *", settled + at));
        assert_eq!([12.88, 12.89].map(second), [Err(SeveralCauses), Ok(())], "{first}");
    }
    assert_eq!(placed("at 0: cut 1 - *; at 60: kill 2"), Err(SeveralCauses));
    assert_eq!(placed("at 0: cut 1 - 2,3"), Err(SeveralCauses));
}

#[test]
fn machines_pause_together_only_if_they_stop_at_once_and_leave_no_quorum() {
    assert_eq!(placed("at 0: pause 1,2 for 12; at 0.5: pause 3 for 12"), Ok(()));
    assert_eq!(placed("at 0: pause 1,2 for 12; at 0.6: pause 3 for 12"), Err(SeveralCauses));
    assert_eq!(placed("at 0: pause 1,2 for 12"), Err(SeveralCauses));
    assert_eq!(placed("at 0: stop 4,5; at 5: pause 1 for 2; at 8: pause 2 for 2"), Err(SeveralCauses));
}

#[test]
fn during_a_cause_an_operator_may_act_on_one_node() {
    assert_eq!(placed("at 0: stop 4,5; at 5: cut 1 - *; at 6: stop 2 for 1; at 8: reload"), Ok(()));
    assert_eq!(placed("at 0: stop 4,5; at 5: cut 1 - *; at 6: start 4,5"), Err(SeveralSteps));
    assert_eq!(placed("at 0: stop 3,4,5; at 5: expected_votes 2 on 1"), Err(Override));
}

#[test]
fn working_paths_must_be_fast_wide_and_nearly_lossless() {
    for (inside, outside, why) in [
        ("delay 0.54 1 - 2", "delay 0.55 1 - 2", SlowPath),
        ("queue 1 > 2 for 1", "queue 1 > 2 for 1.1", SlowPath),
        ("limit 1 to 270 packets/s", "limit 1 to 269 packets/s", NarrowPath),
        ("limit 1 to 1000 kbit/s", "limit 1 to 999 kbit/s", NarrowPath),
        ("lose 20% 1 - *", "lose 21% 1 - *", HeavyLoss),
    ] {
        assert_eq!([inside, outside].map(|step| placed(&format!("at 0: {step}"))), [Ok(()), Err(why)]);
    }
    assert_eq!(placed("fast_membership no"), Err(Classic));
}
