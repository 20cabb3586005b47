//! Tests the codecs with frames captured from corosync. Each frame, including the service messages in it, must decode
//! to its annotation and encode back to the same bytes. A damaged frame may be rejected or decode differently, but must
//! not cause a panic. Users of corosync reported faults with truncated frames, and integer overflows in counts.

mod annotation;
mod describe;
mod node;

use std::collections::BTreeMap;

use annotation::{Golden, Value};
use describe::Described;
use evensong_core::pack::{check_mcast, Assembler, Packed, Packer};
use evensong_core::service::cmap::wire::ConfigVersion;
use evensong_core::service::cpg;
use evensong_core::service::cpg::wire::Exec;
use evensong_core::wire::frame::{FrameHeader, FrameType, Mcast, MCAST_HEADER, RECOVERY};
use evensong_core::wire::service as wire;
use evensong_core::wire::sync::SyncMessage;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};
use proptest::prelude::*;

/// The payload size of a frame at corosync's default MTU.
const PAYLOAD: usize = 1410;

/// Compares the bytes that the annotation covers.
fn assert_same(name: &str, encoded: &[u8], bytes: &[u8], covered: &[bool]) {
    assert_eq!(encoded.len(), bytes.len(), "{name}: length");
    for (at, compared) in covered.iter().enumerate() {
        assert!(!compared || encoded[at] == bytes[at], "{name}: byte {at} is {:#x}, not {:#x}", encoded[at], bytes[at]);
    }
}

#[test]
fn every_frame_decodes_to_its_annotation() {
    let all = annotation::all();
    assert_eq!(all.len(), 167);
    for golden in all.values() {
        let described = Described::frame(&golden.bytes).unwrap_or_else(|error| panic!("{}: {error}", golden.name));
        assert_eq!(described.fields, golden.fields, "{}", golden.name);
    }
}

#[test]
#[cfg_attr(target_endian = "big", ignore = "the recorded bytes are little-endian")]
fn every_frame_is_encoded_back() {
    let (mut compared, mut all) = (0, 0);
    for golden in annotation::all().values() {
        let described = Described::frame(&golden.bytes).expect("every captured frame decodes");
        assert_same(&golden.name, &described.encoded, &golden.bytes, &golden.covered);
        compared += golden.covered.iter().filter(|covered| **covered).count();
        all += golden.bytes.len();
    }
    assert!(compared * 2 > all, "only {compared} of {all} bytes are compared");
}

/// The multicast frames among the captures. Frames retransmitted during recovery are unwrapped.
fn mcasts(all: &BTreeMap<String, Golden>) -> Vec<(&Golden, FrameHeader, Mcast, &[u8])> {
    let mut out = Vec::new();
    for golden in all.values() {
        let mut bytes = &golden.bytes[..];
        let header = FrameHeader::decode(bytes).expect("valid");
        if header.kind != FrameType::Mcast {
            continue;
        }
        let mut mcast = Mcast::decode(bytes, header.order).expect("valid");
        if mcast.encapsulated == RECOVERY {
            bytes = &bytes[MCAST_HEADER..];
            mcast = Mcast::decode(bytes, header.order).expect("valid");
        }
        out.push((golden, header, mcast, &bytes[MCAST_HEADER..]));
    }
    out
}

/// Reassembles every fragmented message whose frames were all captured, and compares it with its annotation. If those
/// frames carry no other message, packing it again must give the same frames.
#[test]
fn messages_in_several_frames() {
    let all = annotation::all();
    let mcasts = mcasts(&all);
    // Index the payloads by originator, ring, and the originator's count of sent frames.
    let by_number: BTreeMap<(NodeId, RingId, u32), &[u8]> =
        mcasts.iter().map(|(_, _, mcast, payload)| ((mcast.from, mcast.ring, mcast.sent), *payload)).collect();
    let mut seen = Vec::new();
    for (golden, header, mcast, payload) in &mcasts {
        let Some(chain) = chain_that_ends_in(payload, mcast, header, &by_number) else { continue };
        let mut assembler = Assembler::default();
        let mut messages = Vec::new();
        for payload in &chain {
            messages = assembler.take(&payload.to_vec().into(), header.order).expect("valid");
        }
        let Some(message) = messages.first() else { panic!("{}: not reassembled", golden.name) };
        let described = Described::whole_message(message, mcast.from, *header).expect("valid");
        if !golden.joined.is_empty() {
            assert_eq!(described.fields, golden.joined, "{}", golden.name);
            if header.order == Order::NATIVE {
                assert_same(&golden.name, &described.encoded, message, &golden.joined_covered);
            }
        }
        let fragments: usize =
            chain.iter().map(|payload| Packed::decode(payload, header.order).expect("valid").count()).sum();
        if fragments == chain.len() && header.order == Order::NATIVE {
            assert_eq!(pack(&[message]), chain, "{}", golden.name);
        }
        seen.push(golden.name.as_str());
    }
    for name in ["seq_cpg5000-4_of_4", "seq_downlist-2_of_2"] {
        assert!(seen.contains(&name), "{name} was not reassembled");
    }
    assert!(seen.len() >= 8, "too few messages were reassembled: {seen:?}");
}

/// Returns the payloads of all frames of the fragmented message that this frame ends. Returns `None` if the frame ends
/// no such message, or if one of the message's frames was not captured.
fn chain_that_ends_in<'a>(
    payload: &'a [u8],
    mcast: &Mcast,
    header: &FrameHeader,
    by_number: &BTreeMap<(NodeId, RingId, u32), &'a [u8]>,
) -> Option<Vec<&'a [u8]>> {
    let mut chain = vec![payload];
    let mut packed = Packed::decode(payload, header.order).expect("valid");
    if packed.continuation == 0 || packed.count() == 1 && packed.fragmented != 0 {
        return None;
    }
    for back in 1.. {
        let before = by_number.get(&(mcast.from, mcast.ring, mcast.sent.wrapping_sub(back)))?;
        let continuation = packed.continuation;
        packed = Packed::decode(before, header.order).expect("valid");
        assert_eq!(packed.fragmented, continuation);
        chain.insert(0, before);
        if packed.continuation == 0 || packed.count() > 1 {
            break;
        }
    }
    Some(chain)
}

fn pack(messages: &[&[u8]]) -> Vec<Vec<u8>> {
    let mut payloads = Vec::new();
    let mut packer = Packer::new(PAYLOAD, 0);
    for message in messages {
        packer.push(&[message], |batch| payloads.extend(batch.each().map(<[u8]>::to_vec)));
    }
    packer.flush(|batch| payloads.extend(batch.each().map(<[u8]>::to_vec)));
    payloads
}

/// Packing the messages of a frame without fragments must reproduce corosync's payload.
#[test]
#[cfg_attr(target_endian = "big", ignore = "the recorded bytes are little-endian")]
fn complete_messages_are_packed_as_by_corosync() {
    let all = annotation::all();
    let mut seen = 0;
    for (golden, header, _, payload) in mcasts(&all) {
        let packed = Packed::decode(payload, header.order).expect("valid");
        if packed.continuation != 0 || packed.fragmented != 0 {
            continue;
        }
        let messages: Vec<&[u8]> = packed.ranges().map(|range| &payload[range]).collect();
        assert_eq!(pack(&messages), [payload], "{}", golden.name);
        seen += 1;
    }
    assert!(seen > 80, "only {seen} frames were compared");
}

/// The payload of the captured long messages is the alphabet, repeated.
#[test]
fn data_of_a_message_in_four_frames() {
    let all = annotation::all();
    let mut assembler = Assembler::default();
    let mut messages = Vec::new();
    for (golden, header, _, payload) in mcasts(&all) {
        if golden.name.starts_with("seq_cpg5000") {
            let complete = assembler.take(&payload.to_vec().into(), header.order).expect("valid");
            messages.extend(complete.into_iter().map(|message| (header, message)));
        }
    }
    let [(header, message)] = &messages[..] else { panic!("one message expected") };
    let incoming = wire::decode(message, header.order).expect("valid").expect("for group a");
    let exec = cpg::wire::decode(incoming.function, incoming.bytes, header.order).expect("valid");
    let Some(Exec::Mcast { data, .. }) = exec else { panic!("a cpg message expected") };
    let expected: Vec<u8> = (0..5000u32).map(|at| b'a' + (at % 26) as u8).collect();
    assert_eq!(&incoming.bytes[data], expected);
}

/// Every truncation of every captured frame is rejected.
#[test]
fn every_truncation_of_every_frame() {
    for golden in annotation::all().values() {
        for len in 0..golden.bytes.len() {
            let cut = &golden.bytes[..len];
            assert!(Described::frame(cut).is_err(), "{} was accepted when cut to {len} bytes", golden.name);
            assert!(check_mcast(cut).is_err());
        }
        let is_mcast = golden.bytes[3] == FrameType::Mcast as u8;
        assert_eq!(check_mcast(&golden.bytes).is_ok(), is_mcast);
    }
}

/// Joins are rejected if their list counts overflow when added, or exceed the limit of 384 nodes. The counts are at
/// offsets 17 and 21.
#[test]
fn joins_with_invalid_counts() {
    let all = annotation::all();
    let half = 0x8000_0000u32;
    for golden in all.values().filter(|golden| golden.bytes[3] == FrameType::Join as u8) {
        for counts in [(half, half), (u32::MAX, 1), (1, u32::MAX), (385, 0), (0, 385)] {
            let mut bytes = golden.bytes.clone();
            bytes[17..21].copy_from_slice(&counts.0.to_le_bytes());
            bytes[21..25].copy_from_slice(&counts.1.to_le_bytes());
            for len in [bytes.len(), 1500, 60_000] {
                bytes.resize(len, 0);
                assert!(Described::frame(&bytes).is_err(), "{counts:?} in {len} bytes");
            }
        }
    }
}

/// Commit tokens of any length are rejected if their member count (offset 37, at most 384) or index (offset 33) is
/// invalid.
#[test]
fn commit_tokens_of_every_length() {
    let all = annotation::all();
    for golden in all.values().filter(|golden| golden.bytes[3] == FrameType::CommitToken as u8) {
        let members = golden.fields.iter().find(|line| line.field == "addr_entries").map(|line| &line.value);
        let Some(&Value::Number(members)) = members else { panic!("the annotation has no member count") };
        for (count, index) in [(0, 0), (1, 2), (385, 0), (u32::MAX, 0), (members as u32, members as u32 + 1)] {
            let mut bytes = golden.bytes.clone();
            bytes[33..37].copy_from_slice(&index.to_le_bytes());
            bytes[37..41].copy_from_slice(&count.to_le_bytes());
            for len in 0..=bytes.len() {
                assert!(Described::frame(&bytes[..len]).is_err(), "{count} members, index {index}, {len} bytes");
            }
            bytes.resize(60_000, 0);
            assert!(Described::frame(&bytes).is_err(), "{count} members, index {index}");
        }
    }
}

proptest! {
    /// Changing one byte of a captured frame must not cause a panic.
    #[test]
    fn frames_with_one_corrupted_byte(pick in any::<prop::sample::Index>(), at in any::<prop::sample::Index>(), value in any::<u8>()) {
        thread_local!(static ALL: BTreeMap<String, Golden> = annotation::all());
        ALL.with(|all| {
            let golden = all.values().nth(pick.index(all.len())).expect("not empty");
            let mut bytes = golden.bytes.clone();
            let at = at.index(bytes.len());
            bytes[at] = value;
            run_decoders(&bytes);
        });
    }
}

/// Runs all decoders that a frame from the network passes through.
fn run_decoders(bytes: &[u8]) {
    let Ok(header) = FrameHeader::decode(bytes) else { return };
    let _ = check_mcast(bytes).is_ok();
    if header.kind != FrameType::Mcast {
        let _ = Described::frame(bytes).is_ok();
        return;
    }
    let mut payload = &bytes[MCAST_HEADER.min(bytes.len())..];
    if header.encapsulated == RECOVERY {
        payload = &payload[MCAST_HEADER.min(payload.len())..];
    }
    let Ok(messages) = Assembler::default().take(&payload.to_vec().into(), header.order) else { return };
    for message in &messages {
        let _ = SyncMessage::decode(message, header.order).is_ok();
        let Ok(Some(incoming)) = wire::decode(message, header.order) else { continue };
        let _ = cpg::wire::decode(incoming.function, incoming.bytes, header.order).is_ok();
        let _ = ConfigVersion::decode(incoming.function, incoming.bytes, header.order).is_ok();
    }
}
