//! Tests of the network model.

use super::{time, Story};
use crate::{Packet, Passage, Wire};

/// What happens to 200 packets of 1000 bytes that node 1 sends to node 2 on link 0, at second 1.
fn passages(step: &str) -> Vec<Passage> {
    let mut wire = Wire::new(&Story::of(&format!("nodes 2; links 2; at 0: {step}; end at 9")).scenario, 1);
    (0..200).filter_map(|_| wire.carry(Packet { from: 1, to: 2, link: 0, bytes: 1000 }, time(1.0))).collect()
}

#[test]
fn a_queue_holds_the_packets_of_its_path_until_it_is_released() {
    assert_eq!(passages("queue 1 > 2 for 3"), [Passage { wait: time(2.0), ..Passage::default() }; 200]);
    for other in ["queue 2 > 1", "queue 1 > 2 on link 1"] {
        assert_eq!(passages(other), [Passage::default(); 200]);
    }
}

#[test]
fn each_packet_and_each_copy_has_its_own_delay() {
    let passages = passages("delay 0.1 to 0.2 1 - 2; at 0: duplicate 100% 1 - 2");
    assert!(passages.iter().all(|it| (time(0.1)..=time(0.2)).contains(&it.delay)));
    assert!(passages.iter().all(|it| it.duplicate.is_some_and(|delay| delay != it.delay)));
    assert!(!passages.is_sorted_by_key(|it| it.delay));
}

#[test]
fn a_bandwidth_queues_and_a_packet_rate_drops() {
    let queued = passages("limit 2 to 80 kbit/s");
    assert_eq!((queued.len(), queued[9].wait), (131, time(1.0)));
    assert_eq!(passages("limit 1 to 50 packets/s"), [Passage::default(); 50]);
}
