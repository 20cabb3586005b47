//! Tests well-formed frames with invalid field values. Such a frame may be dropped or cause a new ring, but the cluster
//! must recover and keep its message order.

use evensong_proto::cursor::Order;

use super::*;
use crate::seq::Seq;
use crate::wire::commit::CommitToken;
use crate::wire::frame::{FrameHeader, Mcast};
use crate::wire::token::{Token, RTR_MAX};

/// Runs until a frame of this kind is in flight, and returns its index in `Cluster::wire`.
fn in_flight(cluster: &mut Cluster, kind: FrameType) -> usize {
    loop {
        match cluster.wire.iter().position(|(.., frame)| frame[3] == kind as u8) {
            Some(at) => return at,
            None => cluster.run_for(DELAY),
        }
    }
}

/// Modifies the next token.
fn corrupt_token(cluster: &mut Cluster, corrupt: impl Fn(&mut Token)) {
    let at = in_flight(cluster, FrameType::Token);
    let frame = &mut cluster.wire[at].2;
    let header = FrameHeader::decode(frame).expect("a well-formed frame");
    let mut token = Token::decode(frame, Order::NATIVE).expect("a well-formed frame");
    corrupt(&mut token);
    let mut out = Vec::new();
    token.encode(header.node, header.target, Order::NATIVE, &mut out);
    *frame = out.into();
}

/// Checks that all nodes can send, and receive all messages in the same order.
fn check_that_it_works(cluster: &mut Cluster, what: &str) {
    let (ids, rounds) = ([1, 2, 3], 40);
    for round in 0..rounds {
        for id in ids {
            let guarantee = if round % 4 == 0 { Guarantee::Safe } else { Guarantee::Agreed };
            cluster.mcast(id, format!("{id}.{round}").as_bytes(), guarantee);
        }
        cluster.run(1);
    }
    cluster.run(15_000);
    let seen = ids.map(|id| {
        let seen = cluster.take(id).into_iter().filter(|text| !text.starts_with('['));
        seen.collect::<Vec<_>>()
    });
    for (id, seen) in ids.iter().zip(&seen) {
        assert_eq!(cluster.members(*id), ids, "{what}");
        assert_eq!(seen.len(), 3 * rounds, "node {id}, {what}: {seen:?}");
    }
    assert!(seen[0] == seen[1] && seen[1] == seen[2], "{what}");
}

fn cluster() -> Cluster {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    cluster.run(500);
    join(&mut cluster);
    cluster
}

/// A client on each node joins the group.
fn join(cluster: &mut Cluster) {
    (1..=3).for_each(|id| cluster.join(id));
    cluster.run(100);
    (1..=3).for_each(|id| drop(cluster.take(id)));
}

#[test]
fn an_invalid_token_does_not_stop_the_ring() {
    type Case = (&'static str, fn(&mut Token));
    let cases: [Case; 9] = [
        ("fcc is too high", |token| token.fcc = 1 << 20),
        ("fcc has wrapped below zero", |token| token.fcc = token.fcc.wrapping_sub(9)),
        ("backlog is too high", |token| token.backlog = 1 << 12),
        ("aru_addr is not a member", |token| token.aru_addr = NodeId(77)),
        ("aru is above seq", |token| token.aru = token.seq.plus(9)),
        ("seq goes back", |token| token.seq = token.seq.previous()),
        ("seq skips numbers", |token| token.seq = token.seq.plus(100_000)),
        ("token_seq skips hops", |token| token.token_seq = token.token_seq.plus(1000)),
        ("the retransmit flag is set outside recovery", |token| token.retrans = 1),
    ];
    for (what, corrupt) in cases {
        let mut cluster = cluster();
        corrupt_token(&mut cluster, corrupt);
        check_that_it_works(&mut cluster, what);
    }
}

#[test]
fn an_invalid_token_does_not_keep_a_ring_from_forming() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    corrupt_token(&mut cluster, |token| token.retrans = 1);
    cluster.run(3000);
    assert!((1..=3).all(|id| cluster.members(id) == [1, 2, 3]));
}

/// Retransmit requests that no node can answer must not fill the token's list, or real requests would find no space.
#[test]
fn requests_for_nonexistent_frames_are_removed_from_the_token() {
    let mut cluster = cluster();
    let rings = cluster.nodes[&3].shared.ring.counters().rings;
    corrupt_token(&mut cluster, |token| {
        let foreign = RingId { rep: NodeId(9), seq: 4 };
        let of = |nth: usize| if nth.is_multiple_of(2) { token.ring } else { foreign };
        token.rtr = (0..RTR_MAX).map(|nth| (of(nth), Seq(1_000_000 + nth as u32))).collect();
    });
    cluster.run(100);
    cluster.mcast(1, b"lost", Guarantee::Agreed);
    let lost = in_flight(&mut cluster, FrameType::Mcast);
    cluster.wire.remove(lost);
    cluster.run(20_000);
    assert!((1..=3).all(|id| cluster.take(id) == ["1:lost"]));
    assert_eq!(cluster.nodes[&3].shared.ring.counters().rings, rings, "one lost frame must not cause a new ring");
}

/// A forged frame has a sequence number that is not assigned yet. The real frame with that number must not be lost.
#[test]
fn a_forged_frame_does_not_displace_the_real_one() {
    let mut cluster = cluster();
    cluster.mcast(2, b"first", Guarantee::Agreed);
    let at = in_flight(&mut cluster, FrameType::Mcast);
    let frame = cluster.wire[at].2.clone();
    let mcast = Mcast::decode(&frame, Order::NATIVE).expect("a well-formed frame");
    let mut forged = Vec::new();
    Mcast { seq: mcast.seq.next(), ..mcast }.encode(Order::NATIVE, &mut forged);
    forged.extend_from_slice(&frame[forged.len()..]);
    for id in [1, 3] {
        cluster.wire.push_back((cluster.now.after(DELAY), id, forged.clone().into()));
    }
    cluster.run(1);
    cluster.mcast(2, b"second", Guarantee::Agreed);
    cluster.run(10_000);
    let seen = [1, 2, 3].map(|id| cluster.take(id));
    assert!(seen[0] == seen[1] && seen[1] == seen[2], "{seen:?}");
    assert!(seen[0].contains(&"2:second".to_owned()), "{seen:?}");
}

/// The forged commit token has the highest ring sequence number that nodes accept (`ring::number::MAX`). If they
/// adopted that number, no further ring could form.
#[test]
fn a_commit_token_cannot_exhaust_the_ring_sequence_numbers() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    let at = in_flight(&mut cluster, FrameType::CommitToken);
    let frame = &mut cluster.wire[at].2;
    let header = FrameHeader::decode(frame).expect("a well-formed frame");
    let mut token = CommitToken::decode(frame, Order::NATIVE).expect("a well-formed frame");
    token.ring.seq = 1 << 56;
    let mut out = Vec::new();
    token.encode(header.node, header.target, Order::NATIVE, &mut out);
    *frame = out.into();
    cluster.run(20_000);
    assert!((1..=3).all(|id| cluster.members(id) == [1, 2, 3]));
}

/// Node 1 would represent the merged ring, and node 3 would not.
#[test]
fn a_node_joins_soon_whatever_ring_sequence_number_it_has_stored() {
    let candidates = (18..=30).map(|bits| (1 << 48) + (1 << bits) - 8);
    let highest = candidates.filter(|seq| crate::ring::number::may_be_stored(*seq)).max().expect("one is accepted");
    for (id, seq) in [(1, highest), (2, highest), (3, highest), (3, (1 << 48) + (1 << 30) - 8)] {
        let mut cluster = Cluster::new(&[1, 2, 3]);
        cluster.run(1000);
        cluster.feed(id, Input::Stop);
        cluster.run(1000);
        cluster.stored.insert(id, seq);
        cluster.start(id, &[1, 2, 3]);
        cluster.run(5000);
        assert!((1..=3).all(|id| cluster.members(id) == [1, 2, 3]), "node {id} has stored {seq}");
    }
}

/// One node receives a corrupt synchronization message, so its synchronization would never end without a new ring.
#[test]
fn a_stalled_synchronization_is_restarted() {
    for nth in 0..6 {
        let mut cluster = Cluster::new(&[1, 2, 3]);
        let mut seen = 0;
        while seen <= nth {
            let at = in_flight(&mut cluster, FrameType::Mcast);
            let frame = &mut cluster.wire[at].2;
            let group = [&1_u16.to_ne_bytes()[..], &4_u16.to_ne_bytes(), b"sync"].concat();
            let name = frame.windows(8).position(|bytes| bytes == group).expect("a synchronization message");
            if seen == nth {
                let mut bytes = frame.to_vec();
                // Give the message the unknown type 7, so that its receiver ignores it.
                bytes[name + 8..][..4].copy_from_slice(&7_u32.to_ne_bytes());
                *frame = bytes.into();
            } else {
                cluster.run_for(Span(1));
                let (_, to, bytes) = cluster.wire.remove(at).expect("a frame is in flight");
                cluster.feed(to, Input::Packet { bytes });
            }
            seen += 1;
        }
        cluster.run(70_000);
        join(&mut cluster);
        check_that_it_works(&mut cluster, &format!("message {nth}"));
    }
}

/// Corrupts one 32-bit field in one of every `one_in` frames in flight. Multicast frames are spared, because their
/// messages would be lost.
fn corrupt_frames(cluster: &mut Cluster, random: &mut impl FnMut(u32) -> u32, one_in: u32) {
    for (.., frame) in &mut cluster.wire {
        let end = frame.len().min(200);
        if frame[3] == FrameType::Mcast as u8 || random(one_in) != 0 {
            continue;
        }
        let mut bytes = frame.to_vec();
        // The frame header, which has 13 bytes, stays intact.
        let at = 13 + 4 * random((end as u32 - 13) / 4) as usize;
        let number = u32::from_ne_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]]);
        let values = [0, 1, 2, 3, 9, 1 << 16, 1 << 24, u32::MAX, number ^ 1 << random(32)];
        let near = [1, 2, 50, 1000, 20_000].map(|by| [number.wrapping_add(by), number.wrapping_sub(by)]);
        let value = match random(2) {
            0 => values[random(values.len() as u32) as usize],
            _ => near[random(near.len() as u32) as usize][random(2) as usize],
        };
        bytes[at..at + 4].copy_from_slice(&value.to_ne_bytes());
        *frame = bytes.into();
    }
}

/// The cluster recovers after random fields of its tokens and membership frames were corrupted.
#[test]
fn a_ring_recovers_from_random_corruption() {
    for seed in 1..=20 {
        let mut state = 0x9e37_79b9_7f4a_7c15_u64.wrapping_mul(seed) | 1;
        let mut random = |bound: u32| {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            ((state >> 20) % u64::from(bound.max(1))) as u32
        };
        let mut cluster = cluster();
        let one_in = [20, 200, 2000][random(3) as usize];
        for step in 0..3000 {
            cluster.run_for(DELAY);
            corrupt_frames(&mut cluster, &mut random, one_in);
            if step % 10 == 0 {
                let id = 1 + random(3);
                cluster.mcast(id, &vec![b'x'; 1 + random(3000) as usize], Guarantee::Agreed);
            }
        }
        cluster.run(30_000);
        for id in 1..=3 {
            assert_eq!(cluster.members(id), [1, 2, 3], "seed {seed}, node {id}");
            assert!(cluster.nodes[&id].has_room(), "seed {seed}, node {id}: synchronization is incomplete");
            cluster.take(id);
        }
        check_that_it_works(&mut cluster, &format!("seed {seed}"));
    }
}
