//! Which node leaves when a link between two members breaks or a split ends, and another fault passes meanwhile.

use evensong_contract::{parse, Engine, Record, Scenario};
use evensong_sim::contract::Player;

/// Parses a scenario whose lines are separated by semicolons.
fn scenario(text: &str) -> Scenario {
    parse(&text.replace("; ", "\n")).expect("it is valid")
}

/// The nodes that have lost quorum at any time, in the first 14 s of a scenario.
fn losers(steps: &str) -> Vec<usize> {
    let scenario = scenario(&format!("{steps}; end at 14"));
    let history = Player::default().play(&scenario, Engine::Evensong, 0);
    assert_eq!(history.broken, None);
    let records = (1..).zip(&history.records);
    let losers = records.filter(|(_, record)| record.views.iter().any(|view| !view.quorate && !view.at.is_zero()));
    losers.map(|(node, _)| node).collect()
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_silence_that_has_ended_does_not_decide_a_conflict() {
    assert_eq!(losers("nodes 4; at 1: cut 3 - 2,4; at 1.5: hang 2 for 5.5"), [3]);
    assert_eq!(losers("nodes 5; at 1: cut 3 - 2,4,5; at 1.5: pause 2 for 6.5"), [3]);
    assert_eq!(losers("nodes 3; node 1 has two votes; at 1: cut 1 - 2; at 1.5: pause 1 for 5"), [2]);
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn members_that_have_seen_different_silences_remove_the_same_node() {
    let losers = losers("nodes 4; at 1: cut 2 - 3; at 1: cut 1 - 2 for 5.5; at 1: cut 4 - 3 for 5.5");
    assert!(losers == [2] || losers == [3], "{losers:?}");
}

/// A busy host can delay one node of a pair just as a split ends. Neither of these rings has a quorum to save
/// by admitting the other node at once: the first wins the tie, and node 1 of the second has been removed.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_rescue_that_saves_no_quorum_waits_for_both_nodes_of_a_pair() {
    let timers = "transport udpu; token 2; failure_timeout 3; token_coefficient 0";
    let tie = "at 0.037: cut 1,3 - 2,4; at 2.884: heal; at 2.884: pause 2 for 0.038";
    let hang = "at 0.042: cut 1,4,5 - 2,3; at 1.931: hang 1 for 6.65; at 8.387: heal; at 8.581: pause 2 for 0.046";
    for (cluster, steps, companion) in [("nodes 4; auto_tie_breaker", tie, 4), ("nodes 5", hang, 3)] {
        let scenario = scenario(&format!("{cluster}; {timers}; {steps}; end at 12"));
        for run in 0..10 {
            let history = Player::default().play(&scenario, Engine::Evensong, run);
            let departures = &history.records[1].departures;
            assert!(departures.iter().all(|(_, node)| *node != companion), "{cluster}, run {run}: {departures:?}");
        }
    }
}

/// Node 3 can follow the rescue of node 1 only when node 2 has released it from its promise. Node 2 forms its own ring
/// at the moment of its last request to node 3, and must not hold that news back until the request is answered.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn the_loser_of_a_conflict_announces_its_ring_in_time_for_the_rescue_of_the_winner() {
    let scenario = scenario("nodes 5; at 0: stop 4; at 1: stop 5; at 3: cut 1 - 2; at 5: start 4,5; end at 25");
    for seed in 0..10 {
        let history = Player { seed, ..Player::default() }.play(&scenario, Engine::Evensong, 0);
        let keeps_quorum = |record: &&Record| record.views.iter().all(|view| view.quorate);
        assert_eq!(history.records[..3].iter().filter(keeps_quorum).count(), 2, "seed {seed}");
    }
}

/// Node 3 steps down during a pause of node 1 that is shorter than the failure timeout. Node 2 will not come back, and
/// corosync keeps quorum here.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_resumed_node_keeps_quorum_with_those_former_members_that_answer() {
    let cluster = "nodes 4; auto_tie_breaker; token 2; token_coefficient 0; failure_timeout 3";
    let steps = "at 0: cut 1,2,3 - 4; at 6.084: heal; at 6.917: cut 2 - *; at 7.504: pause 1 for 2.583";
    let losers = losers(&format!("{cluster}; {steps}"));
    assert!(losers.contains(&3) && !losers.contains(&1), "{losers:?}");
}

/// Nodes 2 and 4 have not heard node 1 for the failure timeout, but node 3 has missed it for only a third of that.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_returning_minority_cannot_have_a_briefly_paused_node_removed() {
    assert_eq!(losers("nodes 4; auto_tie_breaker; at 0: cut 2,4 - 1,3 for 8.8; at 6.5: pause 1 for 4"), [2, 4]);
}
