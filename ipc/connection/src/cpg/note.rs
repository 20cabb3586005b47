//! Notes, for a client that has joined with `JOIN_NOTES`.

use evensong_proto::ids::NodeId;
use evensong_proto::{event, request, Status, NOTE_MAX};

use super::event::{Event, Message};
use crate::requests::Request;
use crate::{Connection, Decode, Record};

/// What such a client receives.
#[derive(Debug, PartialEq, Eq)]
pub enum NoteOrEvent<'a> {
    /// A note, which has no place in the order of the events.
    Note(Message<'a>),
    /// Any other event.
    Event(Event<'a>),
}

impl<'a> Decode<'a> for NoteOrEvent<'a> {
    #[inline]
    fn decode(record: Record<'a>) -> Result<NoteOrEvent<'a>, Status> {
        if record.header.kind != event::kind::CPG_NOTE {
            return Event::decode(record).map(NoteOrEvent::Event);
        }
        Ok(NoteOrEvent::Note(Message { node: NodeId(record.header.a), pid: record.header.b, data: record.body }))
    }
}

/// Sends a note to a member of the connection's group, without waiting. [`Status::TryAgain`] if the request ring
/// buffer is full. The daemon must have confirmed that it carries notes.
pub fn send_note(connection: &Connection, node: NodeId, pid: u32, data: &[u8]) -> Result<(), Status> {
    if data.len() > NOTE_MAX {
        return Err(Status::TooBig);
    }
    let arguments = request::cpg_note(node, pid, data);
    connection.requests.send_now(&connection.channel, Request::new(request::kind::CPG_NOTE, 0, 0, &arguments, &[])?)
}
