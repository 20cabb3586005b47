//! Tests of packing and reassembly: round trips, lost fragments, and malformed payloads.

use bytes::Bytes;
use evensong_proto::cursor::{DecodeError, Order};
use proptest::prelude::*;

use super::*;

/// The messages that a payload completes, and whether any fragment was discarded.
fn take(assembler: &mut Assembler, payload: &[u8], order: Order) -> Result<(Vec<Bytes>, bool), DecodeError> {
    let messages = assembler.take(&Bytes::copy_from_slice(payload), order)?;
    Ok((messages, assembler.take_discarded()))
}

fn pack(limit: usize, messages: &[Vec<u8>]) -> Vec<Vec<u8>> {
    let mut payloads = Vec::new();
    let mut packer = Packer::new(limit, 0);
    for (number, message) in messages.iter().enumerate() {
        let (head, mut tail) = message.split_at(message.len() / 3);
        let emit = |batch: Batch| payloads.extend(batch.each().map(<[u8]>::to_vec));
        if number % 2 == 0 {
            packer.push(&[head, &[], tail], emit);
            continue;
        }
        let mut fill = |into: &mut [u8]| {
            let (now, later) = tail.split_at(into.len());
            into.copy_from_slice(now);
            tail = later;
        };
        packer.push_filled(head, message.len() - head.len(), &mut fill, emit);
    }
    packer.flush(|batch| payloads.extend(batch.each().map(<[u8]>::to_vec)));
    assert!(packer.is_empty());
    payloads
}

fn unpack(assembler: &mut Assembler, payloads: &[Vec<u8>]) -> Vec<Vec<u8>> {
    let unpacked = |payload: &Vec<u8>| take(assembler, payload, Order::NATIVE).expect("a packed payload is valid").0;
    payloads.iter().flat_map(unpacked).map(Vec::from).collect()
}

fn messages() -> impl Strategy<Value = Vec<Vec<u8>>> {
    proptest::collection::vec(proptest::collection::vec(any::<u8>(), 1..2000), 1..20)
}

proptest! {
    #[test]
    fn round_trip(limit in 64usize..1500, messages in messages()) {
        let payloads = pack(limit, &messages);
        prop_assert!(payloads.iter().all(|payload| payload.len() <= limit));
        prop_assert_eq!(unpack(&mut Assembler::default(), &payloads), messages);
    }

    #[test]
    fn frames_are_counted_as_they_are_built(limit in 64usize..1500, len in 1usize..20_000) {
        let payloads = pack(limit, &[vec![7; len]]);
        prop_assert_eq!(payloads.len() as u32, frames_for(len as u64, limit));
    }

    /// Whichever frame is lost, the delivered messages are intact and in order, and a further series of messages
    /// arrives completely.
    #[test]
    fn a_lost_frame_never_yields_a_corrupt_message(limit in 64usize..300, messages in messages(), lost in any::<prop::sample::Index>()) {
        let mut payloads = pack(limit, &messages);
        payloads.remove(lost.index(payloads.len()));
        let mut assembler = Assembler::default();
        let out = unpack(&mut assembler, &payloads);
        let mut rest = messages.iter();
        for message in &out {
            prop_assert!(rest.any(|sent| sent == message));
        }
        let again = pack(limit, &messages);
        prop_assert_eq!(unpack(&mut assembler, &again), messages);
    }

    #[test]
    fn random_bytes_cause_no_panic(payloads in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..200), 0..20)) {
        let mut assembler = Assembler::default();
        for payload in payloads {
            let _ = take(&mut assembler, &payload, Order::Big).is_ok();
        }
    }

    #[test]
    fn one_corrupt_byte_causes_no_panic(limit in 64usize..300, messages in messages(), at in any::<prop::sample::Index>(), value in any::<u8>()) {
        let mut assembler = Assembler::default();
        for mut payload in pack(limit, &messages) {
            let at = at.index(payload.len());
            payload[at] = value;
            let _ = take(&mut assembler, &payload, Order::NATIVE).is_ok();
        }
    }
}

#[test]
fn fragment_numbers_wrap() {
    let message = vec![9; 64 * 700];
    let payloads = pack(64, std::slice::from_ref(&message));
    assert!(payloads.len() > 600);
    assert_eq!(unpack(&mut Assembler::default(), &payloads), [message]);
}

#[test]
fn an_oversized_message_is_discarded() {
    let mut assembler = Assembler::default();
    let mut continuation = 0u8;
    for _ in 0..100 {
        let fragmented = continuation.checked_add(1).unwrap_or(1);
        let mut payload = vec![0, 0, 0, 0, fragmented, continuation, 1, 0];
        payload.extend(60_000u16.to_le_bytes());
        payload.resize(10 + 60_000, 1);
        assert_eq!(take(&mut assembler, &payload, Order::Little).expect("well-formed").0.len(), 0);
        continuation = fragmented;
    }
    let unpacked = take(&mut assembler, &[0, 0, 0, 0, 0, continuation, 1, 0, 1, 0, 5], Order::Little);
    assert_eq!(unpacked, Ok((vec![], true)));
    let unpacked = take(&mut assembler, &[0, 0, 0, 0, 0, 0, 1, 0, 1, 0, 5], Order::Little);
    assert_eq!(unpacked, Ok((vec![Bytes::from_static(&[5])], false)));
}

#[test]
fn every_prefix_of_a_payload_is_refused() {
    let payloads = pack(200, &[vec![1; 20], vec![2; 30]]);
    for len in 0..payloads[0].len() {
        assert!(take(&mut Assembler::default(), &payloads[0][..len], Order::NATIVE).is_err());
    }
}

/// A frame is accepted and every truncation of it is rejected, also if it is nested in one or two recovery frames.
#[test]
fn truncated_frames_are_rejected() {
    use crate::wire::frame::{Mcast, ORDINARY, RECOVERY};
    use evensong_proto::ids::{NodeId, RingId};
    let mut frame = pack(200, &[vec![1; 20], vec![2; 30]]).swap_remove(0);
    for encapsulated in [ORDINARY, RECOVERY, RECOVERY] {
        let (from, seq, ring) = (NodeId(1), crate::seq::Seq(1), RingId::default());
        let mut bytes = Vec::new();
        Mcast { encapsulated, from, seq, sent: 0, ring, guarantee: 0 }.encode(Order::NATIVE, &mut bytes);
        bytes.extend(frame);
        frame = bytes;
        assert_eq!(check_mcast(&frame), Ok(()));
        for len in 0..frame.len() {
            assert!(check_mcast(&frame[..len]).is_err());
        }
    }
}
