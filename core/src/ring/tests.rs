//! Tests of `Ring`, mostly as a ring of one: its first configuration, sequence numbers with and without frames, joins,
//! and merging after a path has dropped large frames.

use std::collections::VecDeque;

use super::*;
use crate::output::Output;
use crate::wire::join::Join;
use proptest::prelude::*;

fn config(always_frame: bool) -> NodeConfig {
    NodeConfig {
        node: NodeId(7),
        cluster_name: "test".into(),
        nodes: vec![NodeId(7)],
        last_ring_seq: 0,
        frame_size: 500,
        honour_safe: true,
        always_frame,
        ..NodeConfig::default()
    }
}

fn started(config: &NodeConfig) -> Ring<Vec<u8>> {
    let mut ring = Ring::new(config);
    ring.start(Instant(0), &mut VecDeque::new());
    while ring.poll_event().is_some() {}
    ring.sync_done();
    assert!(ring.poll_event().is_none());
    ring
}

/// The first ring has the sequence number 5: the start consumes 1, and each ring adds `number::STEP`.
#[test]
fn the_first_ring() {
    let mut ring: Ring<()> = Ring::new(&config(false));
    assert!(!ring.is_operational() && ring.builds_frames());
    let mut outputs = VecDeque::new();
    ring.start(Instant(0), &mut outputs);
    ring.start(Instant(0), &mut outputs);
    assert_eq!(outputs.len(), 2, "a second start must produce no output");
    assert_eq!(outputs[0], Output::StoreRingSeq { seq: 5 });
    let Output::Log(line) = &outputs[1] else { panic!("a log line expected") };
    assert_eq!(line.text, "A new membership (7.5) was formed. Members joined: 7");
    let Some(Event::Config(first)) = ring.poll_event() else { panic!("a configuration expected") };
    let Some(Event::Config(second)) = ring.poll_event() else { panic!("a configuration expected") };
    assert!(first.transitional && first.members.is_empty() && !second.transitional);
    assert_eq!((&second.members, &second.joined), (&vec![NodeId(7)], &vec![NodeId(7)]));
    assert_eq!(second.ring, RingId { rep: NodeId(7), seq: 5 });
    assert!(ring.poll_event().is_none());
    assert_eq!(ring.next_deadline(), None, "a node without configured peers needs no timer");
}

#[test]
fn safe_frames_wait_unless_that_is_switched_off() {
    for honour_safe in [true, false] {
        let env = Env::new(&NodeConfig { honour_safe, ..config(false) });
        let waits = |guarantee| {
            let header =
                Mcast { encapsulated: 0, from: NodeId(9), seq: Seq(1), sent: 0, ring: RingId::default(), guarantee };
            let mut ordering = Ordering::<()>::new(&env);
            let view = super::env::View { ring: header.ring, members: &[], operational: true };
            ordering.receive(header, Bytes::from_static(b"frame"), view, &env, &mut Outputs::new());
            assert_eq!(ordering.high(), header.seq);
            ordering.awaits_safe()
        };
        // In a frame's header, the guarantee 3 means safe and 2 means agreed.
        assert_eq!((waits(3), waits(2)), (honour_safe, false));
    }
}

/// Each join goes to every peer, so answering every received join would cost each node a quadratic number of packets.
#[test]
fn joins_do_not_multiply_with_the_number_of_peers() {
    for count in [16, 32, 64, 128] {
        let nodes: Vec<NodeId> = (1..=count).map(NodeId).collect();
        let mut ring = started(&NodeConfig { node: NodeId(1), nodes: nodes.clone(), ..config(false) });
        let (mut now, mut outputs) = (Instant(0) + ring.env.config.join, VecDeque::new());
        for &from in &nodes[2..] {
            // The peers share a link or a CPU. Each sends its join to all `count` nodes, which takes 50 µs per node.
            now = Instant(now.0 + 50_000 * u64::from(count));
            let join = Join {
                from,
                leaves: false,
                proc: [&nodes[..nodes.len() / 2], &[from]].concat(),
                failed: Vec::new(),
                ring_seq: 5,
            };
            let mut frame = Vec::new();
            join.encode(evensong_proto::cursor::Order::NATIVE, &mut frame);
            ring.packets(&Bytes::from(frame).into(), now, &mut outputs);
            ring.tick(now, &mut outputs);
        }
        let joins = |outputs: &Outputs| outputs.iter().filter(|it| matches!(it, Output::Send { .. })).count();
        assert!(joins(&outputs) <= 5, "{} joins among {count} nodes", joins(&outputs));
        ring.tick(now.after(crate::time::Span(ring.env.join_round().0 / 2)), &mut outputs);
        assert!(joins(&outputs) >= 2, "the changed lists must be sent in a further join");
    }
}

#[test]
fn a_foreign_join_ends_a_ring_of_one_unless_the_ring_is_new_or_the_sender_withdraws() {
    let peer = NodeId(9);
    // A ring of one counts as new for 50 ms (`totem.join`). A node withdraws by listing itself as failed.
    for (failed, ms, ends) in [(vec![peer], 50, false), (Vec::new(), 49, false), (Vec::new(), 50, true)] {
        let mut ring = started(&NodeConfig { nodes: vec![config(false).node, peer], ..config(false) });
        let mut frame = Vec::new();
        Join { from: peer, leaves: false, proc: vec![peer], failed, ring_seq: 5 }
            .encode(evensong_proto::cursor::Order::NATIVE, &mut frame);
        ring.packets(&Bytes::from(frame).into(), Instant(ms * 1_000_000), &mut VecDeque::new());
        assert_eq!(ring.membership.is_operational(), !ends);
    }
}

#[test]
fn a_node_with_peers_looks_for_them() {
    let mut config = config(false);
    config.nodes.push(NodeId(9));
    let mut ring = started(&config);
    let due = ring.next_deadline().expect("the merge detect timer must be running");
    let mut outputs = VecDeque::new();
    ring.tick(Instant(due.0 - 1), &mut outputs);
    assert!(outputs.is_empty());
    ring.tick(due, &mut outputs);
    assert!(matches!(&outputs[0], Output::Send { to: NodeId(0), .. }));
    ring.stop(&mut outputs);
    assert_eq!(ring.next_deadline(), None);
}

/// Whenever two nodes have merged, the first sends a large message. The path drops large frames for the first 70 s.
#[test]
fn merges_back_off_and_resume_when_the_path_heals() {
    const HEALS_MS: u64 = 70_000;
    // `victims` marks the nodes that receive no large packets. Before the nodes merge again, they test the path with
    // status frames that are padded to full size. So there is no second merge until the path heals.
    for victims in [[true, true], [false, true]] {
        let nodes = [NodeId(7), NodeId(9)];
        let both = NodeConfig { nodes: nodes.to_vec(), ..config(false) };
        let mut rings = nodes.map(|node| started(&NodeConfig { node, ..both.clone() }));
        let mut outputs = [VecDeque::new(), VecDeque::new()];
        let (mut merges, mut delivered) = (0, false);
        for ms in 0..HEALS_MS + 3000 {
            let now = Instant(ms * 1_000_000);
            for (at, ring) in rings.iter_mut().enumerate() {
                for output in std::mem::take(&mut outputs[1 - at]) {
                    let Output::Send { frames, .. } = output else { continue };
                    if frames.frame(0).len() <= 400 || !victims[at] || ms >= HEALS_MS {
                        ring.packets(&frames, now, &mut outputs[at]);
                    }
                }
                ring.tick(now, &mut outputs[at]);
                while let Some(event) = ring.poll_event() {
                    match event {
                        Event::Config(change) if !change.transitional => {
                            ring.sync_done();
                            if at == 0 && change.members == nodes {
                                merges += u32::from(ms < HEALS_MS);
                                ring.mcast(&[&[0; 1000]], false, now, &mut outputs[at]);
                            }
                        }
                        Event::Delivery(_) => delivered |= at == 1,
                        _ => {}
                    }
                }
            }
        }
        assert_eq!(merges, 1, "{victims:?}");
        assert!(delivered && rings.iter().all(|ring| ring.members() == nodes), "{victims:?}: did not heal");
    }
}

proptest! {
    /// A ring of one delivers the same bytes with the same sequence numbers, whether or not it builds frames.
    #[test]
    fn frames_make_no_difference(
        messages in proptest::collection::vec((proptest::collection::vec(any::<u8>(), 1..3000), any::<bool>()), 1..30)
    ) {
        let mut kept = started(&config(false));
        let mut framed = started(&config(true));
        for (message, safe) in messages {
            kept.mcast_local(message.clone(), message.len() as u64, safe);
            framed.mcast(&[&message], safe, Instant(0), &mut VecDeque::new());
            let Some(Event::Local { origin: NodeId(7), message: got }) = kept.poll_event() else {
                panic!("delivery expected")
            };
            prop_assert_eq!(&got, &message);
            let Some(Event::Delivery(delivery)) = framed.poll_event() else { panic!("delivery expected") };
            let bytes = match framed.message_bytes(&delivery).expect("the delivered message must be readable") {
                Found::Inside(memory, range) => memory[range].to_vec(),
                Found::Joined(chain) => chain.join(),
            };
            prop_assert_eq!(&bytes, &message);
            prop_assert_eq!(kept.seq(), framed.seq());
            kept.check();
            framed.check();
        }
        prop_assert!(kept.poll_event().is_none() && framed.poll_event().is_none());
        prop_assert_eq!(framed.counters().bad_frames, 0);
    }
}
