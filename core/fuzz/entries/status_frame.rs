//! Any bytes as the body of a status or sentinel frame, as a mark, and as a lease offer.
//!
//! Wrong is a panic, or a value that changes when it is encoded and decoded again.

use evensong_core::seq::Seq;
use evensong_core::wire::commit::{CommitEntry, CommitToken};
use evensong_core::wire::status::{Body, Incarnation, Mark, StatusFrame};
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};

/// The bytes of a status frame before its kind.
const PREFIX: usize = 29;

/// Decodes `data` in all ways; true if any accepted it.
pub fn run(data: &[u8]) -> bool {
    let (from, to, ring) = (NodeId(1), NodeId(2), RingId { rep: NodeId(1), seq: 8 });
    let mut taken = StatusFrame::decode(data).is_ok();
    for order in [Order::Little, Order::Big] {
        let valid = StatusFrame { from, to, incarnation: Incarnation(1), ring, body: Body::Ended }.encode(order);
        if let Ok(frame) = StatusFrame::decode(&[&valid[..PREFIX], data].concat()) {
            assert_eq!(StatusFrame::decode(&frame.encode(order)), Ok(frame));
            taken = true;
        }
        let (addrs, entries) = (vec![from, to], vec![CommitEntry { ring, ..CommitEntry::default() }; 2]);
        let token = CommitToken {
            token_seq: Seq(1),
            ring,
            retrans: 0,
            memb_index: 2,
            addrs,
            entries,
            lease: None,
            compact: false,
        };
        let (mut bytes, mut again) = (Vec::new(), Vec::new());
        token.encode(from, to, order, &mut bytes);
        bytes.extend_from_slice(data);
        let token = CommitToken::decode(&bytes, order).expect("no trailer invalidates a commit token");
        token.encode(from, to, order, &mut again);
        assert!(bytes.starts_with(&again));
        taken |= token.lease.is_some();
    }
    if let Some(mark) = Mark::decode(data) {
        let mut again = Vec::new();
        mark.encode(&mut again);
        assert!(data.ends_with(&again));
        taken = true;
    }
    taken
}
