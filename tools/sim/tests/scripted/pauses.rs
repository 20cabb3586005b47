//! Several nodes pause again and again, so that the ring stalls for long although no pause reaches a timeout.

use evensong_contract::{judge_alone, parse, Engine, Scenario};
use evensong_sim::contract::Player;

/// Nodes 2 and 3 pause three times each, and each pause overlaps the next.
fn by_turns(nodes: usize, length: f64, overlap: f64) -> Scenario {
    let start = |turn: u32| 2.0 + f64::from(turn) * (length - overlap);
    let steps = String::from_iter((0..6).map(|it| format!("at {:.1}: pause {} for {length}\n", start(it), 2 + it % 2)));
    parse(&format!("nodes {nodes}\n{steps}end at 60")).expect("it is valid")
}

/// The ring may lose quorum meanwhile. A node that resumes takes its own pause for a long round trip, and is slow to
/// blame the other one. It must: on a slow path, nodes that pause together keep each other only through that margin.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn pauses_by_turns_break_neither_safety_nor_convergence() {
    for (length, overlap) in [3.1, 3.6, 4.0, 4.7, 5.3, 6.2].into_iter().flat_map(|it| [(it, 0.4), (it, 1.3)]) {
        for (nodes, seed) in [3, 5].into_iter().flat_map(|nodes| (0..5).map(move |seed| (nodes, seed))) {
            let scenario = by_turns(nodes, length, overlap);
            let history = Player { seed, ..Player::default() }.play(&scenario, Engine::Evensong, 0);
            let violations = judge_alone(&scenario, Engine::Evensong, &history);
            assert!(violations.is_empty(), "{nodes} nodes, {length} s, {overlap} s, seed {seed}: {violations:?}");
        }
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn distant_nodes_that_pause_together_keep_quorum() {
    let steps = "nodes 3\nat 3.5: delay 0.3 3 - 1,2\nat 4.32 to 10 every 2.67: pause 1,2,3 for 2.47\nend at 35";
    let scenario = parse(steps).expect("it is valid");
    for seed in 0..10 {
        let history = Player { seed, ..Player::default() }.play(&scenario, Engine::Evensong, 0);
        let mut views = history.records.iter().flat_map(|record| &record.views);
        assert!(views.all(|view| view.quorate || view.at.as_secs() < 1), "{history}");
    }
}
