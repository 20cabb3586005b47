//! A cold start under load.

use std::time::{Duration, Instant};

use c_tests::lab::{Engine, Group, Lab};

/// Members that answer each change of the group with a burst, ten on each node from the first moment on.
#[test]
fn case_b24_timed_a_storm_of_answers_at_a_cold_start_ends_in_one_order() {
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
        assert!(took < Duration::from_secs(30), "they agreed after {took:?}");
        group.check();
        for member in members {
            let rings = group.stream(member).rings();
            let whole = rings.iter().find(|(_, nodes)| nodes.len() == 5);
            assert_eq!(whole, rings.last(), "the storm broke the ring: {rings:?}");
            let wait = group.end(member).longest_wait_ms;
            assert!(wait.is_some_and(|wait| wait < 10_000), "a message was refused for {wait:?} ms");
        }
    });
}
