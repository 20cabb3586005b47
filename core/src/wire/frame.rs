//! Totem frames: the common header, multicast, merge detect and hold cancel. Tokens and joins have their own modules.
//!
//! The header of every frame is packed, with integers in the sender's byte order:
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 2 | magic 0xC070, which also shows the sender's byte order |
//! | 2 | 1 | version, 3 |
//! | 3 | 1 | type |
//! | 4 | 1 | encapsulated; in a multicast: 2 = ordinary, 1 = recovery copy, 3 = relayed (evensong) |
//! | 5 | 4 | node id: the originator of a multicast, otherwise the sender |
//! | 9 | 4 | target node id, 0 = all |
//!
//! Tokens give `encapsulated` other meanings; see their modules. These fields follow the header (`@` marks an offset):
//!
//! - Multicast (type 1): `system_from` u32 @13, seq u32 @17, the originator's total of sent frames u32 @21, ring id
//!   (u32 representative, u64 sequence number) @25, a zero u32 @37, guarantee u32 @41, payload @45.
//! - Merge detect (type 2): `system_from` u32 @13, ring id @17; 29 bytes in total.
//! - Hold cancel (type 5): ring id @13; 25 bytes in total. corosync compares this ring id without converting it, so it
//!   never matches between machines of different byte order. Evensong converts it.

use bytes::Bytes;
use evensong_proto::cursor::{DecodeError, Fault, Order, Reader, Writer};
use evensong_proto::ids::{NodeId, RingId};

use crate::seq::Seq;

const MAGIC: u16 = 0xc070;
const VERSION: u8 = 3;
/// The offset of `encapsulated` in the common header.
const ENCAPSULATED_AT: usize = 4;
/// Size of the common header.
pub const HEADER: usize = 13;
/// The offset of a multicast frame's sequence number. The originator's total of sent frames follows it.
const SEQ_AT: usize = HEADER + 4;
/// Size of a multicast frame's header.
pub const MCAST_HEADER: usize = 45;
/// Size of a merge detect frame.
pub const MERGE_DETECT: usize = 29;
/// Size of a hold cancel frame.
pub const HOLD_CANCEL: usize = 25;
/// Size of a ring id in frames.
pub const RING_ID: usize = 12;
const _: () = assert!(HEADER + 3 * 4 + RING_ID + 2 * 4 == MCAST_HEADER && HEADER + 4 + RING_ID == MERGE_DETECT);
const _: () = assert!(HEADER + RING_ID == HOLD_CANCEL);

/// Types of frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum FrameType {
    /// The token.
    Token = 0,
    /// A multicast frame, which carries messages.
    Mcast = 1,
    /// Merge detect: lets other rings discover the sender's ring.
    MergeDetect = 2,
    /// Join message: the sender's proposal for the next membership.
    Join = 3,
    /// The commit token, which establishes a new ring.
    CommitToken = 4,
    /// Asks the node that holds the token to release it.
    HoldCancel = 5,
}

/// The common header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameHeader {
    /// Byte order of the sender.
    pub order: Order,
    /// Type of the frame.
    pub kind: FrameType,
    /// The `encapsulated` field; see the module description.
    pub encapsulated: u8,
    /// Originator or sender.
    pub node: NodeId,
    /// The addressee, or 0 for all nodes. It is unreliable over udp and udpu, where corosync leaves it undefined.
    pub target: NodeId,
}

impl FrameHeader {
    /// Reads the header of any frame.
    pub fn decode(bytes: &[u8]) -> Result<FrameHeader, DecodeError> {
        let mut reader = Reader::new(bytes, Order::Little);
        let order = match reader.u16("magic")? {
            MAGIC => Order::Little,
            magic if magic == MAGIC.swap_bytes() => Order::Big,
            _ => return Err(DecodeError { field: "magic", offset: 0, fault: Fault::Value }),
        };
        let mut reader = Reader::new(bytes, order);
        reader.skip(2, "magic")?;
        let at_version = reader.clone();
        if reader.u8("version")? != VERSION {
            return Err(at_version.error("version", Fault::Value));
        }
        let at_type = reader.clone();
        let kind = match reader.u8("type")? {
            0 => FrameType::Token,
            1 => FrameType::Mcast,
            2 => FrameType::MergeDetect,
            3 => FrameType::Join,
            4 => FrameType::CommitToken,
            5 => FrameType::HoldCancel,
            _ => return Err(at_type.error("type", Fault::Value)),
        };
        let encapsulated = reader.u8("encapsulated")?;
        let node = NodeId(reader.u32("node id")?);
        let target = NodeId(reader.u32("target node id")?);
        Ok(FrameHeader { order, kind, encapsulated, node, target })
    }

    /// Appends the header.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let mut writer = Writer::new(out, self.order);
        writer.u16(MAGIC);
        writer.u8(VERSION);
        writer.u8(self.kind as u8);
        writer.u8(self.encapsulated);
        writer.u32(self.node.0);
        writer.u32(self.target.0);
    }
}

/// Returns true if the frame is addressed to `node`, and also if it is addressed to all nodes (target 0). Only frames
/// sent over knet have a reliable target.
#[inline]
pub fn is_addressed_to(frame: &[u8], node: NodeId) -> bool {
    frame.get(HEADER - 4..HEADER) == Some(&[0; 4])
        || FrameHeader::decode(frame).is_ok_and(|header| header.target == node)
}

/// The ring id of a multicast, a token or a hold cancel. These frames concern only the members of that ring. Returns
/// `None` for a frame of another type, and if the header or the ring id cannot be decoded.
pub fn ring_of(frame: &[u8]) -> Option<RingId> {
    let header = FrameHeader::decode(frame).ok()?;
    let at = match header.kind {
        FrameType::Mcast => HEADER + 12,
        FrameType::Token => HEADER + 16,
        FrameType::HoldCancel => HEADER,
        FrameType::MergeDetect | FrameType::Join | FrameType::CommitToken => return None,
    };
    read_ring(&mut Reader::new(frame.get(at..)?, header.order)).ok()
}

/// Value of `encapsulated` in an ordinary multicast frame.
pub const ORDINARY: u8 = 2;
/// Value of `encapsulated` in a recovery copy: the payload is a whole frame of an earlier ring.
pub const RECOVERY: u8 = 1;
/// Value of `encapsulated` in an ordinary frame that each member forwards to its successor.
pub const RELAYED: u8 = 3;
/// Value of `guarantee` in a frame with safe delivery. For agreed delivery, the value is 0.
pub const SAFE: u32 = 3;
/// Value of `guarantee` in a safe frame whose sender asks for an [acknowledgement](super::acknowledgement).
pub const SAFE_MARKED: u32 = SAFE | 0x100;

/// Prepares a multicast frame for retransmission: replaces [`RELAYED`] with `ORDINARY`, so that its receivers do not
/// forward it.
pub fn direct(frame: Bytes) -> Bytes {
    if frame.get(ENCAPSULATED_AT) != Some(&RELAYED) {
        return frame;
    }
    let mut copy = frame.to_vec();
    copy[ENCAPSULATED_AT] = ORDINARY;
    copy.into()
}

/// The fields of a multicast frame's header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mcast {
    /// [`ORDINARY`], [`RECOVERY`] or [`RELAYED`]. corosync treats any value but `RECOVERY` as ordinary.
    pub encapsulated: u8,
    /// Originator.
    pub from: NodeId,
    /// The sequence number within the ring.
    pub seq: Seq,
    /// The total of frames that the originator has sent before this one.
    pub sent: u32,
    /// Ring that the frame was sent in.
    pub ring: RingId,
    /// The delivery guarantee. corosync ignores it; evensong delivers a [`SAFE`] frame only when all members have it.
    pub guarantee: u32,
}

impl Mcast {
    /// Whether the frame is delivered only when all members have it.
    #[inline]
    pub fn is_safe(&self) -> bool {
        self.guarantee == SAFE || self.guarantee == SAFE_MARKED
    }

    /// Appends common and multicast header.
    pub fn encode(&self, order: Order, out: &mut Vec<u8>) {
        let encapsulated = self.encapsulated;
        FrameHeader { order, kind: FrameType::Mcast, encapsulated, node: self.from, target: NodeId(0) }.encode(out);
        let mut writer = Writer::new(out, order);
        writer.u32(self.from.0);
        writer.u32(self.seq.0);
        writer.u32(self.sent);
        write_ring(&mut writer, self.ring);
        writer.u32(0);
        writer.u32(self.guarantee);
    }

    /// Writes the headers of consecutive frames that are `stride` bytes apart. The first frame gets this header, and
    /// each further one the next sequence number.
    pub fn write_run(&self, stride: usize, frames: &mut [u8]) {
        let mut header = Vec::with_capacity(MCAST_HEADER);
        self.encode(Order::NATIVE, &mut header);
        for (nth, frame) in frames.chunks_mut(stride).enumerate() {
            let nth = nth as u32;
            header[SEQ_AT..SEQ_AT + 4].copy_from_slice(&self.seq.plus(nth).0.to_ne_bytes());
            header[SEQ_AT + 4..SEQ_AT + 8].copy_from_slice(&self.sent.wrapping_add(nth).to_ne_bytes());
            frame[..MCAST_HEADER].copy_from_slice(&header);
        }
    }

    /// Reads the header of a multicast frame, in the byte order that its common header shows. The payload starts at
    /// [`MCAST_HEADER`].
    pub fn decode(bytes: &[u8], order: Order) -> Result<Mcast, DecodeError> {
        let mut reader = Reader::new(bytes, order);
        reader.skip(ENCAPSULATED_AT, "header")?;
        let encapsulated = reader.u8("encapsulated")?;
        reader.skip(HEADER - ENCAPSULATED_AT - 1, "header")?;
        let from = NodeId(reader.u32("system_from")?);
        let seq = Seq(reader.u32("seq")?);
        let sent = reader.u32("this_seqno")?;
        let ring = read_ring(&mut reader)?;
        reader.skip(4, "node_id")?;
        Ok(Mcast { encapsulated, from, seq, sent, ring, guarantee: reader.u32("guarantee")? })
    }
}

/// Whether `frame` is the `nth` multicast after `first`, with the same sender, ring and guarantee.
#[inline]
pub fn follows(first: &[u8], frame: &[u8], order: Order, nth: u32) -> bool {
    // The offset after the two fields that change from frame to frame: `seq` and `sent`.
    const BEHIND: usize = SEQ_AT + 2 * 4;
    let header = |frame: &[u8]| frame.first_chunk::<MCAST_HEADER>().copied();
    let (Some(first), Some(frame)) = (header(first), header(frame)) else { return false };
    let seq = |frame: [u8; MCAST_HEADER]| {
        Seq(order.u32([frame[SEQ_AT], frame[SEQ_AT + 1], frame[SEQ_AT + 2], frame[SEQ_AT + 3]]))
    };
    frame[..SEQ_AT] == first[..SEQ_AT] && frame[BEHIND..] == first[BEHIND..] && seq(first).plus(nth) == seq(frame)
}

/// Builds a merge detect frame.
pub fn merge_detect(from: NodeId, ring: RingId) -> Vec<u8> {
    let mut out = Vec::with_capacity(MERGE_DETECT);
    plain(FrameType::MergeDetect, from).encode(&mut out);
    let mut writer = Writer::new(&mut out, Order::NATIVE);
    writer.u32(from.0);
    write_ring(&mut writer, ring);
    out
}

/// Reads the sender and the ring of a merge detect frame.
pub fn decode_merge_detect(bytes: &[u8], order: Order) -> Result<(NodeId, RingId), DecodeError> {
    let mut reader = Reader::new(bytes, order);
    reader.skip(HEADER, "header")?;
    Ok((NodeId(reader.u32("system_from")?), read_ring(&mut reader)?))
}

/// Builds a hold cancel frame.
pub fn hold_cancel(from: NodeId, ring: RingId) -> Vec<u8> {
    let mut out = Vec::with_capacity(HOLD_CANCEL);
    plain(FrameType::HoldCancel, from).encode(&mut out);
    write_ring(&mut Writer::new(&mut out, Order::NATIVE), ring);
    out
}

/// Reads the ring of a hold cancel frame.
pub fn decode_hold_cancel(bytes: &[u8], order: Order) -> Result<RingId, DecodeError> {
    let mut reader = Reader::new(bytes, order);
    reader.skip(HEADER, "header")?;
    read_ring(&mut reader)
}

/// The header of a broadcast frame, in this machine's byte order.
fn plain(kind: FrameType, node: NodeId) -> FrameHeader {
    FrameHeader { order: Order::NATIVE, kind, encapsulated: 0, node, target: NodeId(0) }
}

/// Appends a ring id, packed.
pub(crate) fn write_ring(writer: &mut Writer<'_>, ring: RingId) {
    writer.u32(ring.rep.0);
    writer.u64(ring.seq);
}

/// Reads a ring id, packed.
pub(crate) fn read_ring(reader: &mut Reader<'_>) -> Result<RingId, DecodeError> {
    Ok(RingId { rep: NodeId(reader.u32("ring id")?), seq: reader.u64("ring id")? })
}

/// Appends a list of nodes without its length.
pub(crate) fn write_nodes(writer: &mut Writer<'_>, nodes: &[NodeId]) {
    for node in nodes {
        writer.u32(node.0);
    }
}

/// Reads a list of `count` nodes. Nothing is allocated until the frame is known to contain all of them.
pub(crate) fn read_nodes(
    reader: &mut Reader<'_>,
    count: usize,
    field: &'static str,
) -> Result<Vec<NodeId>, DecodeError> {
    let start = reader.clone();
    reader.skip(4 * count, field)?;
    let mut list = start;
    let mut nodes = Vec::with_capacity(count);
    for _ in 0..count {
        nodes.push(NodeId(list.u32(field)?));
    }
    Ok(nodes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> Mcast {
        let ring = RingId { rep: NodeId(1), seq: 48 };
        Mcast { encapsulated: ORDINARY, from: NodeId(1), seq: Seq(23), sent: 94, ring, guarantee: 0 }
    }

    #[test]
    fn round_trip_in_both_orders_and_every_prefix_refused() {
        for order in [Order::Little, Order::Big] {
            let mut bytes = Vec::new();
            sample().encode(order, &mut bytes);
            assert_eq!(bytes.len(), MCAST_HEADER);
            let header = FrameHeader::decode(&bytes).expect("a whole header");
            assert_eq!((header.order, header.kind, header.node), (order, FrameType::Mcast, NodeId(1)));
            assert_eq!(Mcast::decode(&bytes, order), Ok(sample()));
            for len in 0..bytes.len() {
                assert!(Mcast::decode(&bytes[..len], order).is_err());
                assert_eq!(FrameHeader::decode(&bytes[..len]).is_err(), len < HEADER);
            }
        }
    }

    #[test]
    fn a_batch_gets_consecutive_headers() {
        let first = Mcast { seq: Seq(u32::MAX), ..sample() };
        let mut frames = vec![7; 2 * 60 + 50];
        first.write_run(60, &mut frames);
        for (nth, frame) in frames.chunks(60).enumerate() {
            let wanted = Mcast { seq: first.seq.plus(nth as u32), sent: first.sent + nth as u32, ..first };
            assert_eq!(Mcast::decode(frame, Order::NATIVE), Ok(wanted));
            assert!(follows(&frames, frame, Order::NATIVE, nth as u32));
            assert!(frame[MCAST_HEADER..].iter().all(|byte| *byte == 7));
        }
    }

    /// Captured from corosync 3.1.7: seq 23 of ring 1:48.
    #[test]
    fn the_encoding_matches_a_frame_of_corosync() {
        let captured = [
            0x70, 0xc0, 0x03, 0x01, 0x02, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0x17, 0, 0, 0, 0x5e, 0, 0, 0, 1, 0, 0, 0,
            0x30, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
        ];
        let mut bytes = Vec::new();
        sample().encode(Order::Little, &mut bytes);
        assert_eq!(bytes, captured);
    }

    #[test]
    fn merge_detect_and_hold_cancel() {
        let ring = RingId { rep: NodeId(1), seq: 48 };
        let (merge, cancel) = (merge_detect(NodeId(1), ring), hold_cancel(NodeId(1), ring));
        assert_eq!((merge.len(), cancel.len()), (MERGE_DETECT, HOLD_CANCEL));
        assert_eq!(decode_merge_detect(&merge, Order::NATIVE), Ok((NodeId(1), ring)));
        assert_eq!(decode_hold_cancel(&cancel, Order::NATIVE), Ok(ring));
        for len in 0..MERGE_DETECT {
            assert!(decode_merge_detect(&merge[..len], Order::NATIVE).is_err());
            assert!(len >= HOLD_CANCEL || decode_hold_cancel(&cancel[..len], Order::NATIVE).is_err());
        }
    }
}
