//! What a node of ours tells the others after every new ring: service 20, function 1. Nodes of
//! the original know no service 20 and pass over it, so a ring in which every member has sent
//! this message consists of our nodes only, and may use what they all can do.
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 16 | service header: 20 << 16, 1 |
//! | 16 | 4 | version of the sender's message, 1 |
//! | 20 | 4 | lowest version whose readers understand it, 1 |
//! | 24 | 8 | flags, see [`Capability::flags`] |
//! | 32 | 12 | ring it was sent for, packed; padding |
//! | 48 | 4 | window the sender could work with, frames in a rotation |
//! | 52 | 4 | frames the sender could send in one visit of the token |
//!
//! 56 bytes. How it may change: a later version appends fields, keeps these, and raises the
//! version; readers pass over what they do not know, flags included. Only a version in which a
//! field here means something else raises the lowest version: older readers then take the
//! sender for a node of the original. The ring is in it because a message may wait in a queue
//! until the ring after the one that it was made for.

use evensong_proto::cursor::{DecodeError, Order, Reader, Writer};
use evensong_proto::ids::RingId;

use crate::wire::frame::{read_ring, write_ring, RING_ID};
use crate::wire::service::{begin, SERVICE_HEADER};

/// Number of the service, shared with evs.
pub const SERVICE: u32 = evensong_proto::Service::Evs as u32;
/// Number of the function.
pub const ANNOUNCE: u32 = 1;
/// Flag: the node has congestion control. Its `window` is an upper bound, and its `max_messages` is 0, which keeps
/// nodes of release 0.1.0 at corosync's window instead of a fixed large one.
///
/// Release 0.2.0 announces it as flag 2, and on a ring that shares that flag it postpones its token timeout while old
/// frames arrive, and so keeps quorum when it is cut off. Without the flag it uses corosync's window and timeout.
pub const CONGESTION_CONTROL: u64 = 1 << 8;
/// The node decodes [compact](super::cpg::compact) cpg messages.
pub const COMPACT_CPG: u64 = 1 << 3;
/// Flag: the node exchanges [health summaries](super::summary).
pub const SUMMARY: u64 = 1 << 9;
/// Flag: the node relays frames to its successor. It implies [`CONGESTION_CONTROL`].
pub const RELAY: u64 = 1 << 10;
/// The version that this build sends.
pub const VERSION: u32 = 1;
/// Flag: the node sends and obeys backpressure messages.
pub const BACKPRESSURE: u64 = 1;
/// Flag: the node takes part in version 1 of the SA Forum services.
pub const SAF: u64 = 1 << 4;
/// Flag: its replica of them has been used, so the participants must compare theirs.
pub const SAF_USED: u64 = 1 << 5;
/// A field of the flags: the share of the SA Forum memory limits that the node can hold, in 256ths. 0: the node always
/// applies the full limits.
pub const SAF_SHARE: u64 = 0x1ff << SAF_SHARE_SHIFT;
/// The lowest bit of [`SAF_SHARE`].
pub const SAF_SHARE_SHIFT: u32 = 48;
const SIZE: usize = SERVICE_HEADER + 2 * 4 + 8 + RING_ID + 4 + 2 * 4;
const _: () = assert!(SIZE == 56);

/// What a node can do beyond the original.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Capability {
    /// Version of the message; [`VERSION`] from this build.
    pub version: u32,
    /// Bits for single abilities, such as [`BACKPRESSURE`]. Unknown ones are kept as they came.
    pub flags: u64,
    /// The ring that it is said for.
    pub ring: RingId,
    /// Window the node could work with, frames in a rotation.
    pub window: u32,
    /// Frames it could send in one visit of the token.
    pub max_messages: u32,
}

impl Capability {
    /// Appends group header and message, always as [`VERSION`].
    pub fn encode(&self, out: &mut Vec<u8>) {
        begin(out, SERVICE, ANNOUNCE, SIZE);
        let mut writer = Writer::new(out, Order::NATIVE);
        writer.u32(VERSION);
        writer.u32(1);
        writer.u64(self.flags);
        write_ring(&mut writer, self.ring);
        writer.u32(0);
        writer.u32(self.window);
        writer.u32(self.max_messages);
    }

    /// Reads a message from its service header on; `None` for other functions, and for versions
    /// that this build does not understand.
    pub fn decode(function: u32, bytes: &[u8], order: Order) -> Result<Option<Capability>, DecodeError> {
        if function != ANNOUNCE {
            return Ok(None);
        }
        let mut reader = Reader::new(bytes, order);
        reader.skip(SERVICE_HEADER, "service header")?;
        let version = reader.u32("version")?;
        let lowest = reader.u32("lowest version")?;
        if version == 0 || lowest > VERSION {
            return Ok(None);
        }
        let flags = reader.u64("flags")?;
        let ring = read_ring(&mut reader)?;
        reader.skip(4, "padding")?;
        let window = reader.u32("window")?;
        Ok(Some(Capability { version, flags, ring, window, max_messages: reader.u32("max_messages")? }))
    }
}
