//! The events that groups and watches deliver.

use std::borrow::Cow;
use std::fmt;

use evensong_connection::cpg;
use evensong_proto::ids::{self, NodeId};
use evensong_proto::CpgMember;

/// A process in a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Member {
    /// The `nodeid` of its node.
    pub node: u32,
    /// Its process id, in its own PID namespace.
    pub pid: u32,
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "process {} on node {}", self.pid, self.node)
    }
}

/// An event of a [`Group`](crate::Group). It borrows the group's buffer until the next event is received.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event<'a> {
    /// A message of any member, this one included.
    Message(Message<'a>),
    /// Processes have joined or left. The first event of a group is the caller's own join.
    Membership(Membership),
    /// The current ring. This event first comes after the caller's own join. It comes again for each new ring, after
    /// the membership events that the change of ring has caused.
    Ring(Ring),
}

/// A message to a group.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Message<'a> {
    /// The process that sent it.
    pub sender: Member,
    /// Its bytes.
    pub data: Cow<'a, [u8]>,
}

/// A change of a group. Each list has at most 128 entries, as in corosync; further members still get all messages.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Membership {
    /// The members after the change, sorted.
    pub members: Vec<Member>,
    /// The processes that have joined, or whose partition has merged with this one.
    pub joined: Vec<Member>,
    /// The processes that have left, exited or become unreachable.
    pub left: Vec<Member>,
}

/// Identifies a ring. Each ring that a node joins has a higher `sequence` than its previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RingId {
    /// The ring sequence number.
    pub sequence: u64,
    /// The lowest node id in the ring.
    pub representative: u32,
}

/// The nodes that can reach each other.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Ring {
    /// Its identity.
    pub id: RingId,
    /// Its node ids, sorted.
    pub nodes: Vec<u32>,
}

/// The state of the quorum provider.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Quorum {
    /// Whether the partition has quorum. This is always true if no quorum provider is configured.
    pub quorate: bool,
    /// The ring that this state applies to. Without a provider, it has no nodes.
    pub ring: Ring,
}

impl Event<'_> {
    /// Copies the event out of the group's buffer.
    pub fn into_owned(self) -> Event<'static> {
        match self {
            Event::Message(Message { sender, data }) => {
                Event::Message(Message { sender, data: data.into_owned().into() })
            }
            Event::Membership(change) => Event::Membership(change),
            Event::Ring(ring) => Event::Ring(ring),
        }
    }
}

pub(crate) fn ring(id: ids::RingId, nodes: &[NodeId]) -> Ring {
    let id = RingId { sequence: id.seq, representative: id.rep.0 };
    Ring { id, nodes: nodes.iter().map(|node| node.0).collect() }
}

fn members(list: &[CpgMember]) -> Vec<Member> {
    list.iter().map(|member| Member { node: member.node.0, pid: member.pid }).collect()
}

#[inline(always)]
pub(crate) fn convert(event: cpg::Event<'_>) -> Event<'_> {
    match event {
        cpg::Event::Message(cpg::Message { node, pid, data }) => {
            Event::Message(Message { sender: Member { node: node.0, pid }, data: Cow::Borrowed(data) })
        }
        cpg::Event::GroupChange(change) => Event::Membership(Membership {
            members: members(change.members),
            joined: members(change.joined),
            left: members(change.left),
        }),
        cpg::Event::RingChange(change) => Event::Ring(ring(change.ring, change.members)),
    }
}
