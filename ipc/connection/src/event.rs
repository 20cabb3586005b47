//! Decoding of events, and the parts that several services have in common.

use evensong_proto::control::ControlEvent;
use evensong_proto::cursor::DecodeError;
use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::{event, saf, CpgMember, RecordHeader, Status};

/// An event that is not decoded yet.
#[derive(Debug)]
pub struct Record<'a> {
    pub(crate) header: RecordHeader,
    pub(crate) body: &'a mut [u8],
}

/// The event type of a service.
pub trait Decode<'a>: Sized {
    /// [`Status::Library`] if the record is malformed or belongs to another service, and [`Status::NoMemory`] if its
    /// fields cannot be copied.
    fn decode(record: Record<'a>) -> Result<Self, Status>;
}

impl Decode<'_> for ControlEvent {
    fn decode(record: Record<'_>) -> Result<ControlEvent, Status> {
        ControlEvent::decode(record.header.kind, record.body).map_err(DecodeError::client_status)
    }
}

impl Decode<'_> for saf::Event {
    fn decode(record: Record<'_>) -> Result<saf::Event, Status> {
        let ControlEvent::Saf(event) = Decode::decode(record)? else { return Err(Status::Library) };
        Ok(event)
    }
}

/// A change of the ring's membership.
#[derive(Debug, PartialEq, Eq)]
pub struct RingChange<'a> {
    /// The new ring.
    pub ring: RingId,
    /// True for a transitional configuration, false for a regular one.
    pub transitional: bool,
    /// Its members, sorted.
    pub members: &'a mut [NodeId],
    /// The nodes that left.
    pub left: &'a mut [NodeId],
    /// The nodes that joined.
    pub joined: &'a mut [NodeId],
}

impl<'a> RingChange<'a> {
    #[cold]
    pub(crate) fn decode(body: &'a mut [u8]) -> Result<RingChange<'a>, Status> {
        let change = event::decode_totem_confchg(body).map_err(|_| Status::Library)?;
        let [members, left, joined] = trailing_lists(body, [&change.members, &change.left, &change.joined])?;
        Ok(RingChange { ring: change.ring, transitional: change.transitional, members, left, joined })
    }
}

/// An entry of a membership list.
///
/// # Safety
/// The type has no padding, and every bit pattern is a valid value.
pub(crate) unsafe trait Entry {}

// SAFETY: a transparent `u32`.
unsafe impl Entry for NodeId {}
// SAFETY: three `u32` in C layout.
unsafe impl Entry for CpgMember {}

/// Borrows the three lists at the end of `body`. `copies` holds the same lists, already decoded, and is used only for
/// their lengths.
pub(crate) fn trailing_lists<'a, T: Entry>(body: &'a mut [u8], copies: [&[T]; 3]) -> Result<[&'a mut [T]; 3], Status> {
    let start = body.len().checked_sub(copies.into_iter().map(size_of_val).sum()).ok_or(Status::Library)?;
    // SAFETY: the contract of `Entry`.
    let ([], entries, []) = (unsafe { body[start..].align_to_mut() }) else { return Err(Status::Library) };
    let (first, rest) = entries.split_at_mut(copies[0].len());
    let (second, third) = rest.split_at_mut(copies[1].len());
    Ok([first, second, third])
}
