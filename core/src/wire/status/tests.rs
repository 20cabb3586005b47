//! Tests the codecs of fast membership (`StatusFrame`, `Mark`, `LeaseOffer`): round trips, truncation and corruption.

use proptest::collection::btree_set;
use proptest::prelude::*;

use super::*;
use crate::seq::Seq;
use crate::wire::commit::{CommitEntry, CommitToken, LeaseOffer};
use crate::wire::frame::decode_hold_cancel;

fn nodes() -> impl Strategy<Value = Vec<NodeId>> {
    btree_set(any::<u32>().prop_map(NodeId), 0..20).prop_map(Vec::from_iter)
}

fn frame() -> impl Strategy<Value = StatusFrame> {
    let status = (any::<(u16, u8, u64, u64, (u32, u16), u64)>(), nodes(), nodes(), nodes(), nodes()).prop_map(
        |((flags, replies, stamp, echo, times, config_version), rejected, released, members, hears)| Status {
            flags,
            replies,
            stamp,
            echo,
            promise_ms: times.0,
            probation_ms: times.1,
            config_version,
            rejected,
            released,
            members,
            hears,
        },
    );
    let body = prop_oneof![status.prop_map(Body::Status), Just(Body::Ended), Just(Body::Stalled)];
    (any::<(u32, u32, u32, u32, u64)>(), body).prop_map(|((from, to, incarnation, rep, seq), body)| StatusFrame {
        from: NodeId(from),
        to: NodeId(to),
        incarnation: Incarnation(incarnation),
        ring: RingId { rep: NodeId(rep), seq },
        body,
    })
}

proptest! {
    #[test]
    fn a_frame_decodes_in_both_byte_orders_and_with_padding_but_not_if_truncated(frame in frame()) {
        for order in [Order::Little, Order::Big] {
            let mut bytes = frame.encode(order);
            prop_assert!((0..bytes.len()).all(|len| StatusFrame::decode(&bytes[..len]).is_err()));
            bytes.extend([0; 9]);
            prop_assert_eq!(StatusFrame::decode(&bytes), Ok(frame.clone()));
            // Daemons without fast membership decode the frame as a hold cancel whose ring id is all zeros, which
            // matches no ring.
            prop_assert_eq!(decode_hold_cancel(&bytes, order), Ok(RingId::default()));
        }
    }

    #[test]
    fn a_damaged_frame_has_sorted_lists_or_is_refused(frame in frame(), at: prop::sample::Index, value: u8) {
        let mut bytes = frame.encode(Order::NATIVE);
        *at.get_mut(&mut bytes) = value;
        if let Ok(StatusFrame { body: Body::Status(status), .. }) = StatusFrame::decode(&bytes) {
            prop_assert!([status.rejected, status.released, status.members, status.hears].iter().all(|it| it.is_sorted()));
        }
    }

    #[test]
    fn a_mark_is_found_only_at_the_very_end(flags: u16, incarnation: u32, ring_seq: u64, padding in 0usize..40) {
        let (mark, mut bytes) = (Mark { flags, incarnation: Incarnation(incarnation), ring_seq }, vec![0; padding]);
        mark.encode(&mut bytes);
        prop_assert_eq!(Mark::decode(&bytes), Some(mark));
        prop_assert!((0..bytes.len()).all(|len| Mark::decode(&bytes[..len]).is_none()));
    }

    #[test]
    fn a_truncated_lease_offer_is_refused_and_an_impossible_one_ignored(timeout_ms in 0u32..1000, stall_limit_ms in 0u32..2000) {
        let (addrs, ring) = (vec![NodeId(1), NodeId(2)], RingId { rep: NodeId(1), seq: 8 });
        let lease = Some(LeaseOffer { timeout_ms, stall_limit_ms, owed_ms: 40, extends_quorum: true, incarnations: vec![Incarnation(7); 2] });
        let entries = vec![CommitEntry::default(); 2];
        let (token, mut bytes) = (CommitToken { token_seq: Seq(1), ring, retrans: 0, memb_index: 1, addrs, entries, lease, compact: false }, Vec::new());
        token.encode(NodeId(1), NodeId(2), Order::Big, &mut bytes);
        let offer = |len: usize| CommitToken::decode(&bytes[..len], Order::Big).map(|token| token.lease);
        // An offer is valid if its failure timeout is at least 500 ms and at most its stall limit.
        prop_assert_eq!(offer(bytes.len()), Ok(token.lease.filter(|_| (500..=stall_limit_ms).contains(&timeout_ms))));
        // The offer has 25 bytes, so each of these prefixes ends inside it.
        prop_assert!((bytes.len() - 20..bytes.len()).all(|len| offer(len).is_err()));
    }
}
