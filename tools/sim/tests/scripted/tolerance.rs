//! An idle cluster on the worst paths on which real corosync keeps a node and takes it back (`make lab-frontier`).

use evensong_contract::{parse, Engine};
use evensong_sim::contract::Player;

/// Disturbs node 3, and cuts it off from second 60 to 76. Returns whether it stays until then, and whether it returns.
fn outcome(disturbance: &str) -> [bool; 2] {
    let scenario =
        parse(&format!("nodes 3\nat 0: {disturbance}\nat 60: cut 3 - * for 16\nend at 136")).expect("it is valid");
    let history = Player { is_idle: true, ..Player::default() }.play(&scenario, Engine::Evensong, 0);
    assert_eq!(history.broken, None);
    let stays = history.records[0].departures.first().is_some_and(|(at, ..)| at.as_secs() >= 60);
    [stays, history.records[0].views.iter().any(|view| view.at.as_secs() >= 76 && view.members.len() == 3)]
}

#[test]
fn a_node_behind_a_slow_or_narrow_path_stays_and_returns() {
    for disturbance in ["delay 0.73 3 - *", "delay 0 to 1.46 3 - *", "limit 3 to 32 kbit/s", "limit 3 to 25 packets/s"]
    {
        assert_eq!(outcome(disturbance), [true; 2], "{disturbance}");
    }
}

#[test]
fn a_node_stays_with_twelve_packets_per_second() {
    assert!(outcome("limit 3 to 12 packets/s")[0]);
}
