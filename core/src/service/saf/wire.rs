//! The ring messages of the SA Forum services (service 21). On each ring, every node sends one stream of records. The
//! stream may be split into messages at any byte.
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 16 | service header: 21 << 16, function 0 |
//! | 16 | 4 | version, 1 |
//! | 20 | 12 | the ring of the stream |
//! | 32 | | the next bytes of the stream |
//!
//! A record consists of a 4-byte length that excludes itself, a [`Record`], and a *tail* of bulk data, all in the
//! sender's byte order. Messages of other versions are ignored, so a new version may be sent only if all participating
//! nodes have announced a capability flag for it.

use evensong_proto::coded::Field;
use evensong_proto::cursor::{DecodeError, Order, Reader, Writer};
use evensong_proto::ids::RingId;
use evensong_proto::saf::{Op, REQUEST_MAX};
use evensong_proto::{coded, coded_field, coded_struct, Service};

use super::entries::Label;
use super::id::{Call, Handle, Id, Seen};
use super::object::Header;
use super::queue::Waiter;
use super::replica::Version;
use super::store::Expired;
use crate::wire::service::{self, Incoming, GROUP_HEADER, SERVICE_HEADER};

const VERSION: u32 = 1;
const HEADER: usize = SERVICE_HEADER + 16;
/// The size of a record's length field.
pub const LENGTH: usize = 4;
pub const RECORD_MAX: usize = REQUEST_MAX + 1024;

coded_struct! {
    /// A handle in a state transfer.
    pub struct Reference { pub handle: Handle, pub access: u8 }
}

coded! {
    /// A part of a state transfer. `now` is the sender's current time; the transferred timers use the same clock.
    pub enum State {
        1 => Object { now: u64, header: Header, references: Vec<Reference> },
        /// An entry of the last object. The record's tail holds the start of its data.
        2 => Entry { now: u64, position: u64, label: Label, size: u32 },
        /// The tail continues the data of the last entry.
        3 => Data,
        4 => End { seen: Seen, unlinked: Vec<Id>, senders: Vec<Waiter> },
    }
}

coded! {
    /// An operation or report that a node sends to all participating nodes.
    pub enum Record {
        /// The version of the sender's replica. The participants compare these after a membership change.
        1 => Hello { version: Version },
        2 => State { state: State },
        /// Reports whether the sender is quorate. `quorate` is `None` if the sender has no quorum provider. This record
        /// precedes the node's first call on a ring.
        3 => Quorum { quorate: Option<bool> },
        4 => Call { call: Call, op: Op },
        /// Ends a call if it is still blocked. The call waits on `handle`, or for a message reply if that is `None`.
        5 => Timeout { call: Call, handle: Option<u64> },
        /// The tail is a list of events that have no retention time. `session` and `handle` identify their publisher.
        6 => Events { session: u64, handle: u64 },
        7 => Expire { timers: Vec<Expired> },
        /// Whether publishers must pause because the sending node has fallen behind: either one of its subscribers, or
        /// its matching of events to subscriptions.
        8 => Pause { on: bool },
        /// The sender now has enough memory for `steps` 256ths of the services' full memory limits. The record is sent
        /// only if all participating nodes have announced such a fraction in their capability flags.
        9 => Share { steps: u32 },
    }
}

coded_field!(State, Record);

impl Record {
    /// Appends the record with its length.
    pub fn encode(&self, tail: &[u8], out: &mut Vec<u8>) {
        let start = out.len();
        out.reserve(128 + tail.len());
        let mut writer = Writer::new(out, Order::NATIVE);
        writer.u32(0);
        self.write(&mut writer);
        writer.bytes(tail);
        let len = (out.len() - start - LENGTH) as u32;
        out[start..start + LENGTH].copy_from_slice(&len.to_ne_bytes());
    }

    /// Decodes what follows the length into record and tail.
    pub fn decode(bytes: &[u8], order: Order) -> Result<(Record, &[u8]), DecodeError> {
        let mut reader = Reader::new(bytes, order);
        Ok((Record::read(&mut reader, "record")?, &bytes[reader.position()..]))
    }

    /// Whether the record comes from a client. Such a record is sent again on the next ring unless it was delivered.
    pub fn is_resent_on_next_ring(&self) -> bool {
        matches!(self, Record::Call { .. } | Record::Timeout { .. } | Record::Events { .. })
    }
}

/// Appends the headers of a message with `len` bytes of a stream.
pub fn begin(ring: RingId, len: usize, out: &mut Vec<u8>) {
    out.reserve(GROUP_HEADER.len() + HEADER + len);
    service::begin(out, Service::Saf as u32, 0, HEADER + len);
    let mut writer = Writer::new(out, Order::NATIVE);
    writer.u32(VERSION);
    ring.write(&mut writer);
}

/// Returns the ring id and the stream bytes of a message, or `None` if the message's version is not `VERSION`.
pub fn decode<'a>(message: &Incoming<'a>) -> Result<Option<(RingId, &'a [u8])>, DecodeError> {
    let mut reader = Reader::new(message.bytes, message.order);
    reader.skip(SERVICE_HEADER, "service header")?;
    if reader.u32("version")? != VERSION {
        return Ok(None);
    }
    Ok(Some((RingId::read(&mut reader, "ring")?, &message.bytes[HEADER..])))
}
