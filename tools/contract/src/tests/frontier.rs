//! Tests of the search for the frontier.

use crate::frontier::{Ladder, Outcome};
use crate::{Action, Engine};

#[test]
fn the_highest_tolerated_rung_is_found_and_a_difference_must_repeat() {
    let ladder = Ladder::all().into_iter().find(|it| it.to_string() == "loss, 3 nodes, default timers");
    let [stays, returns] = ladder.expect("it exists").climb(|scenario, engine, run| {
        let Action::Loss(percent, _) = scenario.steps()[0].action else { panic!("{scenario}") };
        match engine {
            Engine::Evensong => Outcome { stays: percent <= 10, returns: run < 2 },
            Engine::Corosync => Outcome { stays: percent <= 30, returns: false },
        }
    });
    assert_eq!((&*stays.evensong, &*stays.corosync, stays.better), ("10 %", "30 %", Some(Engine::Corosync)));
    assert_eq!((&*returns.evensong, &*returns.corosync, returns.better), ("60 % (last rung)", "none", None));
}
