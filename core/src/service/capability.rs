//! The capability announcement, which an evensong node multicasts on every new ring: service 20, function 1. corosync
//! has no service 20 and ignores the message. If every member has sent it, the ring consists only of evensong nodes,
//! and may use the extensions that all of them support.
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 16 | service header, with service 20 and function 1 |
//! | 16 | 4 | version of the sender's message, currently 1 |
//! | 20 | 4 | lowest version whose readers understand the message, currently 1 |
//! | 24 | 8 | flags, see [`Capability::flags`] |
//! | 32 | 12 | id of the ring that it was sent for, followed by 4 bytes of padding |
//! | 48 | 4 | the window that the sender supports, in frames per token rotation |
//! | 52 | 4 | the frames that the sender could send each time it holds the token |
//!
//! The message has 56 bytes. It names its ring because it may wait in a queue until the next ring has formed.
//!
//! A later version may append fields and raise the version; readers ignore unknown fields and flags. The lowest version
//! is raised only if an existing field changes its meaning. Older readers then treat the sender as a corosync node.

use evensong_proto::cursor::{DecodeError, Order, Reader, Writer};
use evensong_proto::ids::RingId;

use crate::wire::frame::{read_ring, write_ring, RING_ID};
use crate::wire::service::{begin, SERVICE_HEADER};

/// The service id, which is shared with evs.
pub const SERVICE: u32 = evensong_proto::Service::Evs as u32;
/// The function id.
pub const ANNOUNCE: u32 = 1;
/// Flag: the node has congestion control, and the `window` that it announces is only an upper bound. It announces a
/// `max_messages` of 0, so that nodes of release 0.1.0 keep corosync's window. With any other value they would use the
/// large `window` as a fixed one.
///
/// Release 0.2.0 announces congestion control with another flag, of value 2, which this build must not send. If all
/// members set that flag, a 0.2.0 node postpones its token timeout while old frames arrive, and so wrongly keeps quorum
/// when it is cut off. Without that flag, it uses corosync's window and timeout.
pub const CONGESTION_CONTROL: u64 = 1 << 8;
/// Flag: the node decodes [compact](super::cpg::compact) cpg messages.
pub const COMPACT_CPG: u64 = 1 << 3;
/// Flag: the node exchanges [health summaries](super::summary).
pub const SUMMARY: u64 = 1 << 9;
/// Flag: the node relays frames to its successor. It implies [`CONGESTION_CONTROL`].
pub const RELAY: u64 = 1 << 10;
/// The node reads health summaries that are sent in pieces.
pub const SUMMARY_PIECES: u64 = 1 << 11;
/// Flag: the node has formed this ring on purpose, so the ring is no sign of an unstable membership.
pub const PLANNED_RING: u64 = 1 << 12;
/// Flag: the node lets the token wait at a sender instead of the representative, and asks that member for it. It reads
/// and writes the token's trailer for this (see `ring::hold`).
pub const SENDER_HOLD: u64 = 1 << 13;
/// Flag: the node measures rotations correctly while the token travels ahead of the frames (see `ring::overlap`),
/// and lets a visit use the whole window on a long path. It implies [`CONGESTION_CONTROL`].
pub const OVERLAP: u64 = 1 << 14;
/// Flag: the node sends and reads [acknowledgements](crate::wire::acknowledgement) of safe frames.
pub const ACKNOWLEDGEMENTS: u64 = 1 << 15;
/// Flag: the node passes [notes](crate::wire::note) to its clients.
pub const NOTES: u64 = 1 << 16;
/// The version that this build sends.
pub const VERSION: u32 = 1;
/// Flag: the node sends and obeys backpressure messages.
pub const BACKPRESSURE: u64 = 1;
/// Flag: the node takes part in version 1 of the SA Forum services.
pub const SAF: u64 = 1 << 4;
/// Flag: the node's replica of the SA Forum state has been used, so the participants must compare their replicas.
pub const SAF_USED: u64 = 1 << 5;
/// A field within the flags: the fraction of the SA Forum memory limits that the node has memory for, in 256ths. 0
/// means that the node always applies the full limits.
pub const SAF_SHARE: u64 = 0x1ff << SAF_SHARE_SHIFT;
/// The lowest bit of [`SAF_SHARE`].
pub const SAF_SHARE_SHIFT: u32 = 48;
const SIZE: usize = SERVICE_HEADER + 2 * 4 + 8 + RING_ID + 4 + 2 * 4;
const _: () = assert!(SIZE == 56);

/// The extensions to corosync's protocol that a node supports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Capability {
    /// Version of the message; [`VERSION`] from this build.
    pub version: u32,
    /// One bit per extension, such as [`BACKPRESSURE`]. Unknown bits are preserved.
    pub flags: u64,
    /// The ring for which the announcement is valid.
    pub ring: RingId,
    /// The window that the node supports, in frames per token rotation.
    pub window: u32,
    /// The frames that the node could send each time it holds the token. This build announces 0; `CONGESTION_CONTROL`
    /// explains why.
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

    /// Decodes a message that starts at its service header; `None` for other functions, and for versions that this
    /// build does not understand.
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
