//! Messages and events of the evs service.

use std::io::IoSlice;

use evensong_proto::event::kind;
use evensong_proto::ids::{EvsGroup, NodeId};
use evensong_proto::{request, Guarantee, RecordHeader, Status};

use crate::requests::{total_len, Request};
use crate::{Connection, Decode, Record, RingChange};

/// An event of an evs connection.
#[derive(Debug, PartialEq, Eq)]
pub enum Event<'a> {
    /// A message to one of the joined groups.
    Message {
        /// The sender's node.
        node: NodeId,
        /// The message.
        data: &'a mut [u8],
    },
    /// A new configuration.
    RingChange(RingChange<'a>),
}

impl<'a> Decode<'a> for Event<'a> {
    #[inline(always)]
    fn decode(Record { header, body }: Record<'a>) -> Result<Event<'a>, Status> {
        match header.kind {
            kind::EVS_DELIVER => Ok(Event::Message { node: NodeId(header.a), data: body }),
            kind::EVS_CONFCHG => RingChange::decode(body).map(Event::RingChange),
            _ => Err(Status::Library),
        }
    }
}

/// Sends a message to `groups`, or with `None` to the groups that the connection has joined.
///
/// # Errors
/// [`Status::TooBig`] if the message exceeds `Connection::max_atomic` (evs does not fragment), or if message and
/// groups together exceed `EVS_BYTES_MAX`. [`Status::TryAgain`] under backpressure.
#[inline(always)]
pub fn send(
    connection: &Connection,
    guarantee: Guarantee,
    groups: Option<&[EvsGroup]>,
    message: &[IoSlice<'_>],
) -> Result<(), Status> {
    let (len, count) = (total_len(message)?, groups.map_or(0, <[_]>::len));
    if len > connection.max_atomic() || !request::evs_fits(count, len as usize) {
        return Err(Status::TooBig);
    }
    let kind = if groups.is_some() { request::kind::EVS_MCAST_GROUPS } else { request::kind::EVS_MCAST_JOINED };
    let (flags, arguments) = (request::mcast_flags(guarantee), groups.map(request::try_evs_groups).transpose()?);
    let arguments = arguments.as_deref().unwrap_or_default();
    let header = RecordHeader { len: arguments.len() as u32 + len, kind, flags, a: count as u32, b: 0 };
    connection.requests.send(&connection.channel, Request { header, arguments, message })
}
