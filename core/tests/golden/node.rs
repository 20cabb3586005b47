//! Feeds invalid frames to a complete node. The node must ignore truncated frames and frames with invalid counts: they
//! cause no output other than log lines.

use bytes::Bytes;
use evensong_core::config::NodeConfig;
use evensong_core::input::Input;
use evensong_core::node::Node;
use evensong_core::output::Output;
use evensong_core::time::Instant;
use evensong_core::wire::frame::FrameType;
use evensong_proto::ids::NodeId;
use proptest::prelude::*;

use crate::annotation;

/// By this time the node has stopped waiting for its peers, and has formed a ring of its own.
const ALONE: Instant = Instant(30_000_000_000);

/// Node 9, alone in its ring. Its nodelist includes the senders of the captured frames.
fn alone() -> Node {
    let nodes = [1, 2, 3, 9].map(NodeId).to_vec();
    let mut node = Node::new(NodeConfig { node: NodeId(9), nodes, ..NodeConfig::default() });
    node.handle(Input::Start, Instant(0));
    for _ in 0..100_000 {
        while node.poll_output().is_some() {}
        match node.next_deadline() {
            Some(due) if due.0 <= ALONE.0 => node.handle(Input::Tick, due),
            _ => break,
        }
    }
    node
}

fn feed(node: &mut Node, frame: &[u8]) -> Vec<Output> {
    node.handle(Input::Packet { bytes: Bytes::copy_from_slice(frame) }, ALONE);
    node.check();
    let mut outputs = Vec::new();
    while let Some(output) = node.poll_output() {
        if !matches!(output, Output::Log(_)) {
            outputs.push(output);
        }
    }
    outputs
}

#[test]
fn a_node_ignores_truncated_frames() {
    let mut node = alone();
    for golden in annotation::all().values() {
        for len in 0..golden.bytes.len() {
            assert_eq!(feed(&mut node, &golden.bytes[..len]), [], "{} cut to {len}", golden.name);
        }
    }
}

#[test]
fn a_node_ignores_invalid_counts() {
    let mut node = alone();
    let half = 0x8000_0000u32;
    for golden in annotation::all().values() {
        // A join has the lengths of its two node lists at offset 17. A commit token has its member index and count at
        // offset 33. The limit is 384 nodes.
        let (at, counts) = match golden.bytes[3] {
            kind if kind == FrameType::Join as u8 => {
                (17, vec![(half, half), (u32::MAX, 1), (1, u32::MAX), (385, 0), (0, 385)])
            }
            kind if kind == FrameType::CommitToken as u8 => (33, vec![(0, 0), (2, 1), (0, 385), (0, u32::MAX)]),
            _ => continue,
        };
        for counts in counts {
            let mut bytes = golden.bytes.clone();
            bytes[at..at + 4].copy_from_slice(&counts.0.to_le_bytes());
            bytes[at + 4..at + 8].copy_from_slice(&counts.1.to_le_bytes());
            for len in [bytes.len(), 1500, 60_000] {
                bytes.resize(len, 0);
                assert_eq!(feed(&mut node, &bytes), [], "{} with {counts:?}", golden.name);
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    /// Feeds a series of frames, each with one corrupted byte, to one node. Its invariants must hold in every state.
    #[test]
    fn damaged_frames(
        damage in proptest::collection::vec(
            (any::<prop::sample::Index>(), any::<prop::sample::Index>(), any::<u8>(), 1u64..2_000_000_000), 1..60),
    ) {
        let all: Vec<_> = annotation::all().into_values().collect();
        let mut node = alone();
        let mut now = ALONE;
        for (pick, at, value, pause) in damage {
            let mut bytes = pick.get(&all).bytes.clone();
            let at = at.index(bytes.len());
            bytes[at] = value;
            node.handle(Input::Packet { bytes: bytes.into() }, now);
            node.check();
            while node.poll_output().is_some() {}
            now.0 += pause;
            node.handle(Input::Tick, now);
            node.check();
            while node.poll_output().is_some() {}
        }
    }
}
