//! Frames that are whole and say what is not so: each costs itself, or the ring, and never more.

use evensong_proto::cursor::Order;

use super::*;
use crate::seq::Seq;
use crate::wire::commit::CommitToken;
use crate::wire::frame::{FrameHeader, Mcast};
use crate::wire::token::{Token, RTR_MAX};

/// The next frame of a kind that is under way, for somebody.
fn under_way(cluster: &mut Cluster, kind: FrameType) -> usize {
    loop {
        match cluster.wire.iter().position(|(.., frame)| frame[3] == kind as u8) {
            Some(at) => return at,
            None => cluster.run_for(DELAY),
        }
    }
}

/// The next token says something else.
fn falsify(cluster: &mut Cluster, lie: impl Fn(&mut Token)) {
    let at = under_way(cluster, FrameType::Token);
    let frame = &mut cluster.wire[at].2;
    let header = FrameHeader::decode(frame).expect("it is whole");
    let mut token = Token::decode(frame, Order::NATIVE).expect("it is whole");
    lie(&mut token);
    let mut out = Vec::new();
    token.encode(header.node, header.target, Order::NATIVE, &mut out);
    *frame = out.into();
}

/// All send something, and all get all of it.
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

/// A program on each node joins.
fn join(cluster: &mut Cluster) {
    (1..=3).for_each(|id| cluster.join(id));
    cluster.run(100);
    (1..=3).for_each(|id| drop(cluster.take(id)));
}

#[test]
fn a_token_that_lies_does_not_stop_the_ring() {
    type Lie = (&'static str, fn(&mut Token));
    let lies: [Lie; 9] = [
        ("many frames were sent", |token| token.fcc = 1 << 20),
        ("fewer frames were sent than none", |token| token.fcc = token.fcc.wrapping_sub(9)),
        ("much waits", |token| token.backlog = 1 << 12),
        ("a stranger lacks frames", |token| token.aru_addr = NodeId(77)),
        ("all have what nobody sent", |token| token.aru = token.seq.plus(9)),
        ("a number comes again", |token| token.seq = token.seq.previous()),
        ("numbers are left out", |token| token.seq = token.seq.plus(100_000)),
        ("the token was here more often", |token| token.token_seq = token.token_seq.plus(1000)),
        ("copies are left", |token| token.retrans = 1),
    ];
    for (what, lie) in lies {
        let mut cluster = cluster();
        falsify(&mut cluster, lie);
        check_that_it_works(&mut cluster, what);
    }
}

#[test]
fn a_token_that_lies_does_not_keep_a_ring_from_forming() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    falsify(&mut cluster, |token| token.retrans = 1);
    cluster.run(3000);
    assert!((1..=3).all(|id| cluster.members(id) == [1, 2, 3]));
}

/// Requests that nobody can answer must not take all places: who misses a frame has to ask for it.
#[test]
fn requests_for_frames_that_there_are_not_leave_the_token() {
    let mut cluster = cluster();
    let rings = cluster.nodes[&3].shared.ring.counters().rings;
    falsify(&mut cluster, |token| {
        let strange = RingId { rep: NodeId(9), seq: 4 };
        let of = |nth: usize| if nth.is_multiple_of(2) { token.ring } else { strange };
        token.rtr = (0..RTR_MAX).map(|nth| (of(nth), Seq(1_000_000 + nth as u32))).collect();
    });
    cluster.run(100);
    cluster.mcast(1, b"lost", Guarantee::Agreed);
    let lost = under_way(&mut cluster, FrameType::Mcast);
    cluster.wire.remove(lost);
    cluster.run(20_000);
    assert!((1..=3).all(|id| cluster.take(id) == ["1:lost"]));
    assert_eq!(cluster.nodes[&3].shared.ring.counters().rings, rings, "the ring was lost for a single frame");
}

/// Frames with numbers that nobody has given out yet: what gets these numbers must not be lost.
#[test]
fn a_frame_that_nobody_sent_costs_no_other() {
    let mut cluster = cluster();
    cluster.mcast(2, b"first", Guarantee::Agreed);
    let at = under_way(&mut cluster, FrameType::Mcast);
    let frame = cluster.wire[at].2.clone();
    let mcast = Mcast::decode(&frame, Order::NATIVE).expect("it is whole");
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

/// The number of the ring is the greatest that there is: no ring could come after it.
#[test]
fn a_commit_token_does_not_bring_ring_numbers_to_their_end() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    let at = under_way(&mut cluster, FrameType::CommitToken);
    let frame = &mut cluster.wire[at].2;
    let header = FrameHeader::decode(frame).expect("it is whole");
    let mut token = CommitToken::decode(frame, Order::NATIVE).expect("it is whole");
    token.ring.seq = 1 << 56;
    let mut out = Vec::new();
    token.encode(header.node, header.target, Order::NATIVE, &mut out);
    *frame = out.into();
    cluster.run(20_000);
    assert!((1..=3).all(|id| cluster.members(id) == [1, 2, 3]));
}

/// A message of the synchronization that says something else at one node: the change would never end there.
#[test]
fn a_change_that_stands_still_is_begun_anew() {
    for nth in 0..6 {
        let mut cluster = Cluster::new(&[1, 2, 3]);
        let mut seen = 0;
        while seen <= nth {
            let at = under_way(&mut cluster, FrameType::Mcast);
            let frame = &mut cluster.wire[at].2;
            let group = [&1_u16.to_ne_bytes()[..], &4_u16.to_ne_bytes(), b"sync"].concat();
            let name = frame.windows(8).position(|bytes| bytes == group).expect("a synchronization message");
            if seen == nth {
                let mut bytes = frame.to_vec();
                bytes[name + 8..][..4].copy_from_slice(&7_u32.to_ne_bytes());
                *frame = bytes.into();
            } else {
                cluster.run_for(Span(1));
                let (_, to, bytes) = cluster.wire.remove(at).expect("it is there");
                cluster.feed(to, Input::Packet { bytes });
            }
            seen += 1;
        }
        cluster.run(70_000);
        join(&mut cluster);
        check_that_it_works(&mut cluster, &format!("message {nth}"));
    }
}

/// Some of the frames that are under way have a wrong number in them, one in so many; not those with messages, which
/// would be lost.
fn spoil(cluster: &mut Cluster, chance: &mut impl FnMut(u32) -> u32, one_in: u32) {
    for (.., frame) in &mut cluster.wire {
        let end = frame.len().min(200);
        if frame[3] == FrameType::Mcast as u8 || chance(one_in) != 0 {
            continue;
        }
        let mut bytes = frame.to_vec();
        let at = 13 + 4 * chance((end as u32 - 13) / 4) as usize;
        let number = u32::from_ne_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]]);
        let lies = [0, 1, 2, 3, 9, 1 << 16, 1 << 24, u32::MAX, number ^ 1 << chance(32)];
        let near = [1, 2, 50, 1000, 20_000].map(|by| [number.wrapping_add(by), number.wrapping_sub(by)]);
        let lie = match chance(2) {
            0 => lies[chance(lies.len() as u32) as usize],
            _ => near[chance(near.len() as u32) as usize][chance(2) as usize],
        };
        bytes[at..at + 4].copy_from_slice(&lie.to_ne_bytes());
        *frame = bytes.into();
    }
}

#[test]
fn a_ring_outlives_any_lie() {
    for seed in 1..=20 {
        let mut state = 0x9e37_79b9_7f4a_7c15_u64.wrapping_mul(seed) | 1;
        let mut chance = |bound: u32| {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            ((state >> 20) % u64::from(bound.max(1))) as u32
        };
        let mut cluster = cluster();
        let one_in = [20, 200, 2000][chance(3) as usize];
        for step in 0..3000 {
            cluster.run_for(DELAY);
            spoil(&mut cluster, &mut chance, one_in);
            if step % 10 == 0 {
                let id = 1 + chance(3);
                cluster.mcast(id, &vec![b'x'; 1 + chance(3000) as usize], Guarantee::Agreed);
            }
        }
        cluster.run(30_000);
        for id in 1..=3 {
            assert_eq!(cluster.members(id), [1, 2, 3], "seed {seed}, node {id}");
            assert!(cluster.nodes[&id].has_room(), "seed {seed}, node {id}: the change is not worked off");
            cluster.take(id);
        }
        check_that_it_works(&mut cluster, &format!("seed {seed}"));
    }
}
