//! Several nodes pause again and again, so that the ring stalls for long although no pause reaches a timeout.

use evensong_contract::{judge_alone, parse, Engine, Nodes, Scenario};
use evensong_sim::contract::Player;

/// The failure timeout of three nodes, in seconds.
const TIMEOUT: f64 = 8.03;

/// Nodes 2 and 3 pause three times each, and each pause overlaps the next. Also returns when the last one ends.
fn by_turns(length: f64, overlap: f64) -> (Scenario, f64) {
    let start = |turn: u32| 2.0 + f64::from(turn) * (length - overlap);
    let steps = String::from_iter((0..6).map(|it| format!("at {:.1}: pause {} for {length}\n", start(it), 2 + it % 2)));
    (parse(&format!("nodes 3\n{steps}end at 60")).expect("it is valid"), start(5) + length)
}

/// The ring may lose quorum meanwhile. A node that resumes takes its own pause for a long round trip, and is slow to
/// blame the other one. It must: on a slow path, nodes that pause together keep each other only through that margin.
#[test]
fn all_nodes_are_together_within_the_timeout_and_2_s_after_the_last_pause() {
    for (length, overlap) in [3.1, 3.6, 4.0, 4.7, 5.3, 6.2].into_iter().flat_map(|it| [(it, 0.4), (it, 1.3)]) {
        let (scenario, end) = by_turns(length, overlap);
        let history = Player { seed: 1, ..Player::default() }.play(&scenario, Engine::Evensong, 0);
        let violations = judge_alone(&scenario, Engine::Evensong, &history);
        assert!(violations.is_empty(), "{length} s, {overlap} s: {violations:?}");
        for view in history.records.iter().filter_map(|record| record.views.last()) {
            assert!(view.quorate && view.members == Nodes::from_iter([1, 2, 3]), "{history}");
            assert!(view.at.as_secs_f64() <= end + TIMEOUT + 2.0, "{history}");
        }
    }
}

#[test]
fn distant_nodes_that_pause_together_keep_quorum() {
    let steps = "nodes 3\nat 3.5: delay 0.3 3 - 1,2\nat 4.32 to 10 every 2.67: pause 1,2,3 for 2.47\nend at 35";
    let scenario = parse(steps).expect("it is valid");
    for seed in 0..10 {
        let history = Player { seed, ..Player::default() }.play(&scenario, Engine::Evensong, 0);
        let mut views = history.records.iter().flat_map(|record| &record.views);
        assert!(views.all(|view| view.quorate || view.at.as_secs() < 1), "{history}");
    }
}
