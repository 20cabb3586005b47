//! Tests where the token waits (`ring/hold.rs`). A hop takes `DELAY`, and the clients react within a tenth of that.

use super::*;
use crate::config::{TotemConfig, TotemOptions};
use crate::wire::acknowledgement::is_acknowledgement;

const STEP: Span = Span(DELAY.0 / 10);

/// An idle ring of `nodes` nodes with one group member on each.
fn ring(nodes: u32) -> Cluster {
    let mut cluster = Cluster::new(&Vec::from_iter(1..=nodes));
    cluster.run(500);
    (1..=nodes).for_each(|id| cluster.join(id));
    cluster.run(500);
    (1..=nodes).for_each(|id| drop(cluster.take(id)));
    cluster
}

/// Sends a message, and returns the time until it is delivered on the node `to`.
fn latency(cluster: &mut Cluster, from: u32, to: u32) -> Span {
    let (start, message) = (cluster.now, format!("{from}:at {}", cluster.now.0));
    cluster.mcast(from, format!("at {}", start.0).as_bytes(), Guarantee::Agreed);
    while !cluster.take(to).contains(&message) {
        assert!(cluster.now.since(start) < Span::from_millis(1000), "the message has not arrived");
        cluster.run_for(STEP);
    }
    cluster.now.since(start)
}

/// Node 2 sends `count` messages. It waits for each, and then for `pause`. Returns the mean latency.
fn write_serially(cluster: &mut Cluster, count: u64, pause: Span) -> Span {
    let write = |total: Span, _| {
        let took = latency(cluster, 2, 2);
        cluster.run_for(pause);
        total + took
    };
    (0..count).fold(Span::ZERO, write) / count
}

/// A token that circulates would make the writer wait for half of a rotation on average, which is four hops.
#[test]
fn a_serial_writer_hardly_waits_for_the_token_whatever_its_pause() {
    for pause_us in [20, 150, 500, 4000, 50_000] {
        let (mut cluster, pause) = (ring(8), Span(pause_us * 1000));
        write_serially(&mut cluster, 5, pause);
        let latency = write_serially(&mut cluster, 100, pause);
        assert!(latency < DELAY * 2, "{latency:?} with pauses of {pause_us} µs");
        assert!(cluster.nodes.values().all(|node| node.ring_counters().token_resent == 0), "{pause_us} µs");
    }
}

#[test]
fn another_node_gets_a_resting_or_held_token_within_one_rotation() {
    for (other, pause_us) in [1, 3, 5].into_iter().flat_map(|other| [50, 300, 20_000].map(|pause| (other, pause))) {
        let mut cluster = ring(5);
        for count in 5..25 {
            write_serially(&mut cluster, count, Span(pause_us * 1000));
            cluster.mcast(2, b"next", Guarantee::Agreed);
            let took = latency(&mut cluster, other, other);
            assert!(took <= DELAY * 6, "node {other} waited {took:?} beside pauses of {pause_us} µs");
        }
    }
}

#[test]
fn a_lost_hold_cancel_delays_a_message_by_at_most_one_rest() {
    let mut cluster = ring(3);
    write_serially(&mut cluster, 10, DELAY);
    cluster.filtered = Some(FrameType::HoldCancel);
    cluster.mcast(3, b"mine", Guarantee::Agreed);
    let start = cluster.now;
    while !cluster.take(3).contains(&"3:mine".to_owned()) {
        write_serially(&mut cluster, 1, DELAY);
        assert!(cluster.now.since(start) < Span::from_millis(6));
    }
}

/// A broadcast counts once, and each rotation adds three frames.
#[test]
fn a_slow_writer_keeps_the_token_for_as_many_messages_as_a_visit_of_corosync_has() {
    let pause = Span::from_millis(2);
    let mut cluster = ring(3);
    write_serially(&mut cluster, 20, pause);
    let mut unbroken = vec![0];
    for _ in 0..100 {
        let before = cluster.sent;
        write_serially(&mut cluster, 1, pause);
        if cluster.sent - before == 1 {
            *unbroken.last_mut().expect("not empty") += 1;
        } else {
            unbroken.push(0);
        }
    }
    assert!(unbroken.len() <= 12, "the token left too often: {unbroken:?}");
    assert!(unbroken.iter().all(|messages| *messages <= 17), "{unbroken:?}");
}

#[test]
fn a_node_repeats_a_lost_hold_cancel_while_a_slow_writer_keeps_the_token() {
    let pause = Span::from_millis(2);
    for count in 20..40 {
        let mut cluster = ring(3);
        write_serially(&mut cluster, count, pause);
        cluster.filtered = Some(FrameType::HoldCancel);
        cluster.mcast(3, b"mine", Guarantee::Agreed);
        let start = cluster.now;
        while !cluster.take(3).contains(&"3:mine".to_owned()) {
            write_serially(&mut cluster, 1, pause);
            cluster.filtered = None;
            assert!(cluster.now.since(start) < Span::from_millis(10), "after {count} messages");
        }
    }
}

#[test]
fn a_safe_message_without_acknowledgements_does_not_wait_for_a_slow_writers_whole_rest() {
    let pause = Span::from_millis(2);
    for (sender, count) in [1, 3].into_iter().flat_map(|sender| (0..40).map(move |count| (sender, count))) {
        let mut cluster = ring(3);
        write_serially(&mut cluster, 20 + count, pause);
        cluster.mcast(sender, b"safe", Guarantee::Safe);
        let (start, mut missing) = (cluster.now, vec![1, 2, 3]);
        for step in 0.. {
            missing.retain(|id| !cluster.take(*id).contains(&format!("{sender}:safe")));
            if missing.is_empty() {
                break;
            }
            if step % 40 == count {
                cluster.mcast(2, b"next", Guarantee::Agreed);
            }
            cluster.wire.retain(|(_, _, frame)| !is_acknowledgement(frame));
            cluster.run_for(DELAY / 2);
            assert!(cluster.now.since(start) < Span::from_millis(10), "{missing:?}, from {sender}, after {count}");
        }
    }
}

#[test]
fn a_rest_does_not_delay_the_retransmission_of_a_lost_token() {
    let pause = Span::from_millis(2);
    let mut cluster = ring(3);
    write_serially(&mut cluster, 100, pause);
    let has_token_left = |cluster: &mut Cluster| {
        let before = cluster.sent;
        write_serially(cluster, 1, pause);
        cluster.sent - before > 1
    };
    while has_token_left(&mut cluster) {}
    cluster.filtered = Some(FrameType::Token);
    while !has_token_left(&mut cluster) {}
    cluster.run(5);
    assert!(tokens_resent(&cluster) > 0);
}

/// Without a rest at node 2, its answer would just miss the token, and an exchange would take two rotations.
#[test]
fn a_request_and_its_answer_take_one_rotation() {
    let mut cluster = ring(3);
    let mut exchange = || {
        let start = cluster.now;
        for (from, to) in [(1, 2), (2, 1)] {
            latency(&mut cluster, from, to);
            cluster.run_for(STEP);
        }
        cluster.now.since(start)
    };
    let times = Vec::from_iter((0..30).map(|_| exchange()));
    assert!(times[5..].iter().all(|time| *time < DELAY * 5), "{times:?}");
}

/// The answering node sends last, but the next request comes from the other one.
#[test]
fn the_token_of_an_idle_ring_waits_at_the_node_that_asks() {
    let mut cluster = ring(8);
    let mut exchange = || {
        cluster.run(300);
        latency(&mut cluster, 5, 3) + latency(&mut cluster, 3, 5)
    };
    // The token takes six hops, and the answer one.
    let times = Vec::from_iter((0..8).map(|_| exchange()));
    assert!(times[2..].iter().all(|time| *time < DELAY * 8), "{times:?}");
}

/// If the token waited at the previous sender, node 1 would need a hold cancel and seven hops.
#[test]
fn the_representative_holds_the_token_while_nodes_take_turns_after_long_pauses() {
    let mut cluster = ring(8);
    let mut turn = |sender: u32| {
        cluster.run(333);
        latency(&mut cluster, sender, sender)
    };
    let waits = [1, 2, 1, 2, 1, 2].map(&mut turn);
    assert!(waits[2..].iter().all(|wait| *wait < DELAY * 3), "{waits:?}");
}

/// A broadcast counts once, so one message and three rotations are ten frames.
#[test]
fn the_token_stops_soon_after_a_lone_message_unless_the_operator_sets_a_count() {
    for (count, frames) in [(None, 10..=12), (Some(30), 90..=100)] {
        let mut cluster = ring(3);
        let totem = TotemConfig::derive(&TotemOptions { seqno_unchanged_const: count, ..TotemOptions::default() }, 1);
        for id in 1..=3 {
            let config = NodeConfig { totem, ..cluster.nodes[&id].config().clone() };
            let (now, node) = (cluster.now, cluster.nodes.get_mut(&id).expect("it runs"));
            node.shared.ring.reconfigure(&config, now);
        }
        write_serially(&mut cluster, 3, Span::from_millis(50));
        let before = cluster.sent;
        write_serially(&mut cluster, 10, Span::from_millis(50));
        assert!(frames.contains(&((cluster.sent - before) / 10)), "{count:?}: {}", cluster.sent - before);
    }
}

/// Node 3 would need a hold cancel and two hops to get the token from node 1.
#[test]
fn the_token_circulates_while_nodes_take_turns_after_short_pauses() {
    let mut cluster = ring(3);
    let mut turn = |nth: u64| {
        cluster.run_for(Span::from_millis(3) + STEP * (7 * nth));
        let sender = 2 + nth as u32 % 2;
        latency(&mut cluster, sender, sender).0
    };
    let waits = Vec::from_iter((0..66).map(&mut turn));
    assert!(waits[6..].iter().sum::<u64>() / 60 < 2 * DELAY.0, "{waits:?}");
}

fn tokens_resent(cluster: &Cluster) -> u64 {
    cluster.nodes.values().map(|node| node.ring_counters().token_resent).sum()
}

/// The holder is the first to learn that the repaired frame has arrived everywhere.
#[test]
fn a_hold_after_a_repaired_frame_is_not_taken_for_a_lost_token() {
    for (holder, loser) in [(1, 5), (2, 5), (4, 2)] {
        let mut cluster = ring(5);
        latency(&mut cluster, holder, holder);
        for _ in 0..30 {
            cluster.run(70);
            cluster.mcast(holder, b"lost", Guarantee::Agreed);
            cluster.wire.retain(|(_, to, frame)| *to != loser || frame[3] != FrameType::Mcast as u8);
        }
        assert_eq!(tokens_resent(&cluster), 0, "node {holder} holds the token");
    }
}

#[test]
fn a_node_that_sets_a_count_expects_the_hold_of_a_node_that_does_not() {
    let mut cluster = ring(3);
    let totem = TotemConfig::derive(&TotemOptions { seqno_unchanged_const: Some(30), ..TotemOptions::default() }, 1);
    let config = NodeConfig { totem, ..cluster.nodes[&3].config().clone() };
    cluster.nodes.get_mut(&3).expect("it runs").shared.ring.reconfigure(&config, cluster.now);
    write_serially(&mut cluster, 2, Span::from_millis(3000));
    assert_eq!(tokens_resent(&cluster), 0);
}
