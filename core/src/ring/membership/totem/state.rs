//! The state of the membership protocol, and the requests that change it.

use evensong_proto::ids::NodeId;
use evensong_proto::TotemConfchg;

use crate::debug::GatherReason;
use crate::wire::commit::{CommitEntry, CommitToken};

/// The states of Totem. Its operational state is split into `Synchronizing` and `Settled`.
#[derive(Debug, Default, PartialEq, Eq)]
pub enum State {
    /// The node has not started yet.
    #[default]
    Idle,
    Gather,
    /// This node has agreed to a ring of these members.
    Commit(Vec<NodeId>),
    /// `transitional`: the members that come from this node's old ring. `started`: whether this node, as the
    /// representative, has created the regular token.
    Recovery {
        members: Vec<NodeId>,
        transitional: Vec<NodeId>,
        started: bool,
    },
    /// The ring is installed, but its services may still report the quorum state of the previous ring.
    Synchronizing,
    /// Service synchronization is complete.
    Settled,
    /// The node has stopped permanently.
    Left,
}

impl State {
    #[inline]
    pub fn is_operational(&self) -> bool {
        matches!(self, State::Synchronizing | State::Settled)
    }

    /// The members of the ring that this node has committed to and not installed.
    pub fn committed(&self) -> Option<&[NodeId]> {
        match self {
            State::Commit(members) | State::Recovery { members, .. } => Some(members),
            _ => None,
        }
    }
}

/// A state change that fast membership or a change of the timeouts requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Demand {
    /// End the current ring or the attempt to form one, if there is either, and propose the next ring.
    Gather(GatherReason),
    /// Remove the proposed members that have not agreed in the current gather.
    Refuse,
    /// Remove all other members, and form a ring of one.
    Resign,
    /// Check again whether a proposed ring may form, since the promises that forbade it may have ended.
    Review,
}

/// A state change that the other parts of the ring must follow.
#[derive(Debug)]
pub enum Transition {
    /// The current ring, or the attempt to form one, has ended.
    Gather,
    /// This node has agreed to a new ring. The commit token must be forwarded.
    Commit(CommitToken),
    /// Recovery begins, and the commit token must be forwarded on its second rotation. The entries are those of the
    /// transitional members.
    Recovery(CommitToken, Vec<CommitEntry>),
    /// The representative must create the regular token.
    CreateToken,
    /// A ring of one was installed, with these transitional and regular configurations.
    Singleton(Box<[TotemConfchg; 2]>),
    /// The ring continues, and the token timeout starts again.
    AwaitToken,
}
