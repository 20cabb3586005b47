//! The events of a cpg connection.

use evensong_proto::event::{self, kind};
use evensong_proto::ids::{GroupName, NodeId};
use evensong_proto::{CpgMember, Status};

use crate::event::trailing_lists;
use crate::{Decode, Record, RingChange};

/// An event of a cpg connection.
#[derive(Debug, PartialEq, Eq)]
pub enum Event<'a> {
    /// A message. It does not name its group, which is that of the latest [`Event::GroupChange`].
    Message(Message<'a>),
    /// Processes have joined or left the group.
    GroupChange(GroupChange<'a>),
    /// Nodes have joined or left the ring.
    RingChange(RingChange<'a>),
}

/// A complete message.
#[derive(Debug, PartialEq, Eq)]
pub struct Message<'a> {
    /// The sender's node.
    pub node: NodeId,
    /// The sender's process id.
    pub pid: u32,
    /// The message. Changes to it affect no other recipient.
    pub data: &'a mut [u8],
}

/// A change of a group's membership.
#[derive(Debug, PartialEq, Eq)]
pub struct GroupChange<'a> {
    /// The group. Boxed to keep [`Event`] small.
    pub group: Box<GroupName>,
    /// Its members after the change, sorted by node and process id.
    pub members: &'a mut [CpgMember],
    /// The processes that left.
    pub left: &'a mut [CpgMember],
    /// The processes that joined.
    pub joined: &'a mut [CpgMember],
}

impl<'a> GroupChange<'a> {
    #[cold]
    fn decode(body: &'a mut [u8]) -> Result<GroupChange<'a>, Status> {
        let change = event::decode_cpg_confchg(body).map_err(|_| Status::Library)?;
        let [members, left, joined] = trailing_lists(body, [&change.members, &change.left, &change.joined])?;
        Ok(GroupChange { group: Box::new(change.group), members, left, joined })
    }
}

impl<'a> Decode<'a> for Event<'a> {
    #[inline(always)]
    fn decode(Record { header, body }: Record<'a>) -> Result<Event<'a>, Status> {
        match header.kind {
            kind::CPG_DELIVER => Ok(Event::Message(Message { node: NodeId(header.a), pid: header.b, data: body })),
            kind::CPG_CONFCHG => GroupChange::decode(body).map(Event::GroupChange),
            kind::CPG_TOTEM_CONFCHG => RingChange::decode(body).map(Event::RingChange),
            _ => Err(Status::Library),
        }
    }
}
