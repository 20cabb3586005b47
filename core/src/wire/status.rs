//! The frames of fast membership, evensong's extension of Totem. `docs/reference/FORMATS.md` has their layout.
//!
//! Nodes exchange *status* frames to prove two-way contact, to check a node before it is admitted, and to make
//! *promises*: "for this long, I will not be quorate in a ring without you". A *sentinel* is a companion process that
//! reports when its daemon exits or hangs. `ring::membership` explains the protocol and its other terms.
//!
//! Status and sentinel frames are hold cancel frames whose ring id is all zeros. No such ring exists, so corosync and
//! earlier evensong releases ignore them. Those daemons also ignore the [`Mark`] at the end of a join or merge-detect.
//! The tags `MAGIC` and `MARK_MAGIC` end in 1 in evensong 0.3.0, and in 2 in 0.4.0. Daemons with different tags treat
//! each other as daemons without fast membership.

use evensong_proto::cursor::{DecodeError, Fault, Order, Reader, Writer};
use evensong_proto::ids::{NodeId, RingId, NODES_MAX};

use super::frame::{read_nodes, read_ring, write_nodes, write_ring, FrameHeader, FrameType, HOLD_CANCEL};

const MAGIC: [u8; 4] = *b"evs3";
const MARK_MAGIC: [u8; 4] = *b"evm3";
const TYPE_AT: usize = 3;

/// Bits of [`Status::flags`] and [`Mark::flags`].
pub mod flag {
    /// The sender's ring uses fast membership, has several members and holds a majority of the votes.
    pub const PROTECTED: u16 = 1;
    /// The sender's ring is installed, and its services are synchronized.
    pub const SETTLED: u16 = 1 << 1;
    /// The sender's ring is stalled: it cannot deliver messages.
    pub const STALLED: u16 = 1 << 2;
    /// The token is late, but the sender is still receiving the frames that the token's holder has sent.
    pub const RECEIVING: u16 = 1 << 3;
    /// The sender's synchronization waits for its quorum device.
    pub const DEVICE: u16 = 1 << 4;
    /// The addressee has passed the sender's admission check.
    pub const READY: u16 = 1 << 5;
    /// The sender wants to join the addressee's ring, and has passed the admission check of all members of that ring.
    pub const ACCEPTED: u16 = 1 << 6;
    /// The sender accepts a status as proof of contact only if it is padded to *full size*, the size of a full data
    /// frame.
    pub const FULL_SIZE: u16 = 1 << 7;
    /// This frame is padded to full size.
    pub const PADDED: u16 = 1 << 8;
    /// The sender's ring has quorum.
    pub const QUORATE: u16 = 1 << 9;
    /// This join belongs to a closed gather, in which joins only confirm a member list that is already decided.
    pub const CLOSED: u16 = 1 << 10;
    /// In the current stall, a member has left the sender's status requests unanswered.
    pub const WAITING: u16 = 1 << 11;
    /// Two or more members have left the sender's status requests unanswered.
    pub const WAITING_FOR_MANY: u16 = 1 << 12;
    /// The sender has rejected a member for stalling the ring.
    pub const ACCUSES: u16 = 1 << 13;
    /// This join lists a merged ring. Without the flag, any additional nodes are members that its sender still has.
    pub const MERGES: u16 = 1 << 14;
    /// The merged ring in this join has all members of the sender's quorate ring, so it will not withhold quorum. Only
    /// release 0.5.0 reads this flag.
    pub const EXTENDS_QUORUM: u16 = 1 << 15;
}

/// A random number that identifies one run of a daemon.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Incarnation(pub u32);

/// What a node tells one other node. All lists are sorted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// See [`flag`].
    pub flags: u16,
    /// How many more frames the two nodes are to exchange. If it is not 0, the addressee replies with one less.
    pub replies: u8,
    /// The sender's clock, plus a random offset.
    pub stamp: u64,
    /// The latest stamp received from the addressee; 0 if none.
    pub echo: u64,
    /// The sender's promise lasts this many milliseconds from the time at which it received the stamp in `echo`; 0 if
    /// it makes none.
    pub promise_ms: u32,
    /// How much longer the sender's ring keeps the addressee on probation, in milliseconds. It is only displayed.
    pub probation_ms: u16,
    /// `totem.config_version`.
    pub config_version: u64,
    /// The members that the sender has rejected, that is, will leave out of the next ring.
    pub rejected: Vec<NodeId>,
    /// The rejected members that are known to have exited or to be on another ring.
    pub released: Vec<NodeId>,
    /// The members of the sender's ring; empty if the addressee is one of them.
    pub members: Vec<NodeId>,
    /// The nodes outside that ring with which the sender has two-way contact. The list is empty unless the addressee is
    /// on the sender's ring or on a higher-ranked one, which the sender's ring would join in a merge.
    pub hears: Vec<NodeId>,
}

/// The content of a status or sentinel frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// From a daemon.
    Status(Status),
    /// From a sentinel: its daemon has exited.
    Ended,
    /// From a sentinel: its daemon's event loop does not advance.
    Stalled,
}

/// A status or sentinel frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatusFrame {
    /// The sender.
    pub from: NodeId,
    /// The addressee; 0 in a sentinel frame.
    pub to: NodeId,
    /// The run of the sender's daemon.
    pub incarnation: Incarnation,
    /// The last ring that the sender has installed, or whose regular token has reached it.
    pub ring: RingId,
    /// The content.
    pub body: Body,
}

/// Returns true for both status frames and sentinel frames.
#[inline]
pub fn is_status(frame: &[u8]) -> bool {
    frame.get(TYPE_AT) == Some(&(FrameType::HoldCancel as u8))
        && frame.get(HOLD_CANCEL..).is_some_and(|rest| rest.starts_with(&MAGIC))
}

/// The content of a sentinel frame; `None` for any other frame.
pub fn sentinel_report(frame: &[u8]) -> Option<Body> {
    match frame.get(HOLD_CANCEL + MAGIC.len()).filter(|_| is_status(frame))? {
        2 => Some(Body::Ended),
        3 => Some(Body::Stalled),
        _ => None,
    }
}

impl StatusFrame {
    /// The whole frame.
    pub fn encode(&self, order: Order) -> Vec<u8> {
        let mut out = Vec::new();
        let header =
            FrameHeader { order, kind: FrameType::HoldCancel, encapsulated: 0, node: self.from, target: self.to };
        header.encode(&mut out);
        out.resize(HOLD_CANCEL, 0);
        out.extend_from_slice(&MAGIC);
        let mut writer = Writer::new(&mut out, order);
        writer.u8(match self.body {
            Body::Status(_) => 1,
            Body::Ended => 2,
            Body::Stalled => 3,
        });
        writer.u32(self.incarnation.0);
        write_ring(&mut writer, self.ring);
        if let Body::Status(status) = &self.body {
            writer.u16(status.flags);
            writer.u8(status.replies);
            writer.u64(status.stamp);
            writer.u64(status.echo);
            writer.u32(status.promise_ms);
            writer.u16(status.probation_ms);
            writer.u64(status.config_version);
            for nodes in [&status.rejected, &status.released, &status.members, &status.hears] {
                writer.count(nodes.len());
                write_nodes(&mut writer, nodes);
            }
        }
        out
    }

    /// Reads a frame. Bytes after the last field are ignored.
    pub fn decode(bytes: &[u8]) -> Result<StatusFrame, DecodeError> {
        let header = FrameHeader::decode(bytes)?;
        if !is_status(bytes) {
            return Err(DecodeError { field: "status magic", offset: HOLD_CANCEL as u32, fault: Fault::Value });
        }
        let mut reader = Reader::new(bytes, header.order);
        reader.skip(HOLD_CANCEL + MAGIC.len(), "header")?;
        let at_kind = reader.clone();
        let kind = reader.u8("kind")?;
        let incarnation = Incarnation(reader.u32("incarnation")?);
        let ring = read_ring(&mut reader)?;
        let body = match kind {
            1 => Body::Status(Status {
                flags: reader.u16("flags")?,
                replies: reader.u8("replies")?,
                stamp: reader.u64("stamp")?,
                echo: reader.u64("echo")?,
                promise_ms: reader.u32("promise")?,
                probation_ms: reader.u16("probation")?,
                config_version: reader.u64("config_version")?,
                rejected: sorted_nodes(&mut reader, "rejected")?,
                released: sorted_nodes(&mut reader, "released")?,
                members: sorted_nodes(&mut reader, "members")?,
                hears: sorted_nodes(&mut reader, "hears")?,
            }),
            2 => Body::Ended,
            3 => Body::Stalled,
            _ => return Err(at_kind.error("kind", Fault::Value)),
        };
        Ok(StatusFrame { from: header.node, to: header.target, incarnation, ring, body })
    }
}

/// Reads a list of nodes, preceded by its length. A list that is not strictly ascending is an error.
fn sorted_nodes(reader: &mut Reader<'_>, field: &'static str) -> Result<Vec<NodeId>, DecodeError> {
    let start = reader.clone();
    let count = reader.count(4, NODES_MAX, field)?;
    let nodes = read_nodes(reader, count, field)?;
    match nodes.is_sorted_by(|one, next| one < next) {
        true => Ok(nodes),
        false => Err(start.error(field, Fault::Value)),
    }
}

/// The trailer that a node with fast membership appends to a join or merge-detect. Its integers are little-endian.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mark {
    /// See [`flag`].
    pub flags: u16,
    /// The run of the sender's daemon.
    pub incarnation: Incarnation,
    /// The sequence number of the last ring whose regular token reached the sender, or of its ring of one.
    pub ring_seq: u64,
}

impl Mark {
    /// The encoded size in bytes.
    pub const SIZE: usize = 2 + 4 + 8 + MARK_MAGIC.len();

    /// Whether this [`flag`] is set.
    pub fn has(self, flag: u16) -> bool {
        self.flags & flag != 0
    }

    /// Appends the mark to a frame.
    pub fn encode(self, out: &mut Vec<u8>) {
        let mut writer = Writer::new(out, Order::Little);
        writer.u16(self.flags);
        writer.u32(self.incarnation.0);
        writer.u64(self.ring_seq);
        out.extend_from_slice(&MARK_MAGIC);
    }

    /// Reads the mark from the end of the bytes that follow the fields of corosync's frame.
    pub fn decode(trailers: &[u8]) -> Option<Mark> {
        let fields = trailers.last_chunk::<{ Mark::SIZE }>()?.strip_suffix(&MARK_MAGIC)?;
        let mut reader = Reader::new(fields, Order::Little);
        Some(Mark {
            flags: reader.u16("flags").ok()?,
            incarnation: Incarnation(reader.u32("incarnation").ok()?),
            ring_seq: reader.u64("ring_seq").ok()?,
        })
    }
}

#[cfg(test)]
mod tests;
