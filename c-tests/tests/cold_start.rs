//! A cold start under load: all daemons start at once while their clients already send.

use std::time::{Duration, Instant};

use c_tests::lab::{Engine, Group, Lab};

/// Each node has ten group members from the start, and each member answers every configuration change with a burst of
/// messages. Users of corosync reported faults under this load.
#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_bursts_during_a_cold_start_are_delivered_in_one_order() {
    c_tests::timed(Duration::from_millis(500), || {
        let Some(lab) = Lab::new(5) else { return };
        let mut group = Group::join(&lab, "storm", &[]);
        let began = Instant::now();
        lab.nodes().iter().for_each(|node| node.launch(Engine::Evensong));
        let members: Vec<usize> = lab.nodes().iter().cycle().take(50).map(|node| group.add(node)).collect();
        for member in &members {
            group.say(*member, "size 5000");
            group.say(*member, "answer 20");
        }
        group.wait_for_members(&members);
        group.settle(&members);
        let took = began.elapsed();
        assert!(took < Duration::from_secs(30), "the members agreed only after {took:?}");
        group.check();
        for member in members {
            let rings = group.stream(member).rings();
            let first_full_ring = rings.iter().find(|(_, nodes)| nodes.len() == 5);
            assert_eq!(first_full_ring, rings.last(), "the load broke the ring: {rings:?}");
            let wait = group.end(member).longest_wait_ms;
            assert!(wait.is_some_and(|wait| wait < 10_000), "a message was refused for {wait:?} ms");
        }
    });
}
