//! The end of a wait for promises, as the clients see it.

use std::ops::RangeInclusive;

use evensong_contract::{parse, Engine, Record};
use evensong_sim::contract::Player;

/// How many messages a node has delivered on its ring of two before that ring had quorum. The result is a range,
/// because the record does not order events of the same instant.
fn messages_without_quorum(record: &Record) -> RangeInclusive<usize> {
    let views = || record.views.iter().filter(|view| view.at.as_secs() >= 10 && view.members.len() == 2);
    let formed = views().find(|view| !view.quorate).expect("the ring withholds quorum").at;
    let quorate = views().find(|view| view.at > formed && view.quorate).expect("the wait ends").at;
    let times = || record.deliveries.iter().map(|(at, _)| *at).filter(|at| *at >= formed);
    times().filter(|at| *at < quorate).count()..=times().filter(|at| *at <= quorate).count()
}

/// pmxcfs leaves its group if a write arrives while it has no quorum.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn all_members_gain_quorum_at_the_same_message() {
    let text = "nodes 3\nnode 2 is 0.1 away\nat 0: stop 2\nat 10: cut 3 - *\nat 10: kill 1 for 0.1\nat 10.1: start 2\n\
                end at 30";
    let scenario = parse(text).expect("it is valid");
    for run in 0..10 {
        let history = Player::default().play(&scenario, Engine::Evensong, run);
        assert_eq!(history.broken, None);
        let [near, far] = [0, 1].map(|node| messages_without_quorum(&history.records[node]));
        assert!(*near.start() > 0 && near.start() <= far.end() && far.start() <= near.end(), "{run}: {near:?} {far:?}");
    }
}
