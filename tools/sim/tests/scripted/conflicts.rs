//! Which node leaves when a link between two members breaks, and another fault passes meanwhile.

use evensong_contract::{parse, Engine};
use evensong_sim::contract::Player;

/// The nodes that have lost quorum at any time, in the first 14 s of a scenario.
fn losers(steps: &str) -> Vec<usize> {
    let scenario = parse(&format!("{}\nend at 14", steps.replace("; ", "\n"))).expect("it is valid");
    let history = Player::default().play(&scenario, Engine::Evensong, 0);
    assert_eq!(history.broken, None);
    let records = (1..).zip(&history.records);
    let losers = records.filter(|(_, record)| record.views.iter().any(|view| !view.quorate && !view.at.is_zero()));
    losers.map(|(node, _)| node).collect()
}

#[test]
fn a_silence_that_has_ended_does_not_decide_a_conflict() {
    assert_eq!(losers("nodes 4; at 1: cut 3 - 2,4; at 1.5: hang 2 for 5.5"), [3]);
    assert_eq!(losers("nodes 5; at 1: cut 3 - 2,4,5; at 1.5: pause 2 for 6.5"), [3]);
    assert_eq!(losers("nodes 3; node 1 has two votes; at 1: cut 1 - 2; at 1.5: pause 1 for 5"), [2]);
}

#[test]
fn members_that_have_seen_different_silences_remove_the_same_node() {
    let losers = losers("nodes 4; at 1: cut 2 - 3; at 1: cut 1 - 2 for 5.5; at 1: cut 4 - 3 for 5.5");
    assert!(losers == [2] || losers == [3], "{losers:?}");
}
