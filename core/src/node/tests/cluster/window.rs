//! Tests the congestion window on a ring of several nodes.

use super::*;
use crate::wire::frame::FrameHeader;
use crate::wire::token::{Limit, Token};

/// Floods the ring from node 1, and returns the most frames that it was allowed per token visit.
fn flood(cluster: &mut Cluster) -> u32 {
    cluster.run(500);
    cluster.join(1);
    cluster.run(10);
    cluster.mcast(1, &vec![7; 1_000_000], Guarantee::Agreed);
    let visits = (0..10).map(|_| {
        cluster.run(1);
        cluster.nodes[&1].stats().window.visit_frames
    });
    visits.max().expect("ten samples")
}

/// A frame of 1500 bytes is assumed to take 3000 bytes of a socket buffer, so 212,992 bytes hold 70 frames.
#[test]
fn the_smallest_receive_buffer_bounds_every_sender() {
    assert!(flood(&mut Cluster::new(&[1, 2, 3])) > 200);
    let mut cluster = Cluster::new(&[1, 2, 3]);
    cluster.feed(3, Input::SocketBuffers { receive: 212_992, send: 212_992 });
    assert_eq!(flood(&mut cluster), 70);
}

/// Release 0.1.0 uses an announced window as a fixed one unless `max_messages` is 0.
#[test]
fn the_announced_window_is_not_taken_for_a_fixed_one() {
    let mut cluster = Cluster::new(&[1, 2]);
    cluster.run(500);
    let node = &cluster.nodes[&1];
    let own = service_sync::announcement(&node.control.registry, &node.shared);
    assert_eq!((own.window, own.max_messages), (3000, 0));
    assert_eq!(node.shared.negotiation.features().adaptive_window, Some(3000));
}

/// Node 1 keeps the token briefly for further messages.
fn run_until_token_leaves(cluster: &mut Cluster) {
    for _ in 0..1000 {
        if cluster.wire.iter().any(|(_, to, frame)| *to == 2 && frame[3] == FrameType::Token as u8) {
            return;
        }
        cluster.run_for(Span(10_000));
    }
    panic!("node 1 has kept the token for 10 ms");
}

/// A sender obeys a window limit in the token only if a member has set it. Feedback that no member renews disappears
/// from the token.
#[test]
fn feedback_in_the_token_is_obeyed_and_then_withdrawn() {
    // The feedback consists of the token's fields `limit` and `light`. It claims to come from node 2, a member, or from
    // node 9, which is not one.
    for node in [2, 9].map(NodeId) {
        let mut cluster = Cluster::new(&[1, 2]);
        flood(&mut cluster);
        cluster.mcast(1, &vec![7; 100_000], Guarantee::Agreed);
        run_until_token_leaves(&mut cluster);
        let decode = |bytes: &Bytes| {
            let header = FrameHeader::decode(bytes).ok().filter(|header| header.kind == FrameType::Token)?;
            Token::decode(bytes, header.order).ok().map(|token| (token, header.order))
        };
        let (token, order) = loop {
            let (_, to, bytes) = cluster.wire.pop_front().expect("the token circulates");
            match decode(&bytes) {
                Some(found) if to == 1 => break found,
                _ => cluster.feed(to, Input::Packet { bytes }),
            }
        };
        let mut bytes = Vec::new();
        Token { limit: Some(Limit { node, bytes: 30_000 }), light: node, ..token }.encode(
            NodeId(2),
            NodeId(1),
            order,
            &mut bytes,
        );
        cluster.feed(1, Input::Packet { bytes: bytes.into() });
        assert_eq!(cluster.nodes[&1].stats().window.bytes == 30_000, node == NodeId(2), "only members may set a limit");
        cluster.run(2);
        cluster.mcast(1, &vec![7; 100_000], Guarantee::Agreed);
        run_until_token_leaves(&mut cluster);
        let (token, _) = cluster.wire.iter().find_map(|(_, _, bytes)| decode(bytes)).expect("the token circulates");
        assert_eq!((token.limit, token.light), (None, NodeId(0)));
    }
}
