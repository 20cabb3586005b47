//! Fuzzes the decoders of evensong's extensions to the membership protocol. The input is decoded as the body of a
//! status or sentinel frame, as the lease offer that follows a commit token, and as the `Mark` that evensong appends to
//! a join message. `evensong_core::wire::status` describes these formats.
//!
//! The target fails on a panic, or if a value changes when it is encoded and decoded again. It also fails if a commit
//! token is accepted with a truncated lease offer, or is rejected for any other trailing bytes.

use evensong_core::seq::Seq;
use evensong_core::wire::commit::{CommitEntry, CommitToken};
use evensong_core::wire::status::{Body, Incarnation, Mark, StatusFrame};
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};

/// The offset, in a status frame, of the byte that gives the kind of the frame's body.
const PREFIX: usize = 29;
/// The tag with which a lease offer begins, and the size of an offer for two members.
const OFFER_TAG: &[u8] = b"evl3";
const OFFER_SIZE: usize = 25;

fn is_truncated_offer(data: &[u8]) -> bool {
    (1..OFFER_SIZE).contains(&data.len()) && (data.starts_with(OFFER_TAG) || OFFER_TAG.starts_with(data))
}

/// Passes `data` to each decoder. Returns whether any of them accepted it.
pub fn run(data: &[u8]) -> bool {
    let (from, to, ring) = (NodeId(1), NodeId(2), RingId { rep: NodeId(1), seq: 8 });
    let mut accepted = StatusFrame::decode(data).is_ok();
    for order in [Order::Little, Order::Big] {
        let valid = StatusFrame { from, to, incarnation: Incarnation(1), ring, body: Body::Ended }.encode(order);
        if let Ok(frame) = StatusFrame::decode(&[&valid[..PREFIX], data].concat()) {
            assert_eq!(StatusFrame::decode(&frame.encode(order)), Ok(frame));
            accepted = true;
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
        let decoded = CommitToken::decode(&bytes, order);
        assert_eq!(decoded.is_err(), is_truncated_offer(data), "exactly a truncated offer must invalidate the token");
        let Ok(token) = decoded else { continue };
        token.encode(from, to, order, &mut again);
        accepted |= token.lease.is_some();
        // The bytes may differ, because every value but 0 of the offer's boolean means true.
        assert_eq!(CommitToken::decode(&again, order), Ok(token));
    }
    if let Some(mark) = Mark::decode(data) {
        let mut again = Vec::new();
        mark.encode(&mut again);
        assert!(data.ends_with(&again));
        accepted = true;
    }
    accepted
}
