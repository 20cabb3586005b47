//! Bundles: several small multicast frames in one datagram. Evensong nodes use them when they relay frames from each
//! member to its successor.
//!
//! A bundle starts as a hold cancel frame whose ring id is all zeros. No such ring exists, so a daemon that does not
//! know bundles ignores it. The tag `evb1` follows, and then the frames, each preceded by its length in 2 bytes.

use bytes::Bytes;
use evensong_proto::cursor::{Order, Reader, Writer};
use evensong_proto::ids::{NodeId, RingId};

use super::acknowledgement::is_acknowledgement;
use super::frame::{hold_cancel, FrameType, HOLD_CANCEL};
use super::note::is_note;

const MAGIC: [u8; 4] = *b"evb1";
const TYPE_AT: usize = 3;
/// Size of a bundle without frames.
pub const HEADER: usize = HOLD_CANCEL + MAGIC.len();
/// Bytes that precede each frame.
pub const PREFIX: usize = 2;

/// Whether a frame is a bundle.
#[inline]
pub fn is_bundle(frame: &[u8]) -> bool {
    frame.get(TYPE_AT) == Some(&(FrameType::HoldCancel as u8)) && frame.get(HOLD_CANCEL..HEADER) == Some(&MAGIC)
}

/// The frame type under which a frame is counted in the statistics. A bundle counts as a multicast, and an
/// acknowledgement or a note is not counted.
#[inline]
pub fn counted_type(frame: &[u8]) -> Option<u8> {
    if is_acknowledgement(frame) || is_note(frame) {
        return None;
    }
    frame.get(TYPE_AT).map(|kind| if is_bundle(frame) { FrameType::Mcast as u8 } else { *kind })
}

/// Builds a bundle. Each frame must be shorter than 64 KiB.
pub fn encode(from: NodeId, frames: &[Bytes]) -> Bytes {
    let mut out = hold_cancel(from, RingId::default());
    let mut writer = Writer::new(&mut out, Order::NATIVE);
    writer.bytes(&MAGIC);
    for frame in frames {
        writer.u16(frame.len() as u16);
        writer.bytes(frame);
    }
    out.into()
}

/// The frames of a bundle. Returns `None` if the bundle is truncated, or if any of its frames is not a multicast.
pub fn decode(bundle: &Bytes, order: Order) -> Option<Vec<Bytes>> {
    let (mut rest, mut frames) = (bundle.get(HEADER..)?, Vec::new());
    while !rest.is_empty() {
        let len = Reader::new(rest, order).u16("frame length").ok()?;
        let (frame, after) = rest[PREFIX..].split_at_checked(len.into())?;
        frame.get(TYPE_AT).filter(|kind| **kind == FrameType::Mcast as u8)?;
        frames.push(bundle.slice_ref(frame));
        rest = after;
    }
    Some(frames)
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn only_whole_multicasts_come_out(tails in vec(vec(any::<u8>(), 0..300), 1..9), cut in any::<prop::sample::Index>()) {
            let multicast = |tail: &Vec<u8>| Bytes::from([&[0, 0, 0, FrameType::Mcast as u8], &tail[..]].concat());
            let frames = Vec::from_iter(tails.iter().map(multicast));
            let bundle = encode(NodeId(1), &frames);
            prop_assert!(is_bundle(&bundle));
            prop_assert_eq!(decode(&bundle, Order::NATIVE), Some(frames.clone()));
            let truncated = decode(&bundle.slice(..cut.index(bundle.len())), Order::NATIVE);
            prop_assert!(truncated.is_none_or(|some| some.len() < frames.len() && frames.starts_with(&some)));
            prop_assert_eq!(decode(&encode(NodeId(1), &[bundle]), Order::NATIVE), None);
        }
    }
}
