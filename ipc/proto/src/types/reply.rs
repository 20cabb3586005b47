//! Replies to synchronous requests, independent of the IPC protocol that carries them.

use std::net::IpAddr;

use crate::control::ControlAnswer;
use crate::ids::{GroupName, NodeId};
use crate::{CpgMember, Status};

/// Answer to a synchronous request: an error code and the result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// A `cs_error_t` value, 1 = OK.
    pub error: u32,
    /// The result.
    pub body: ReplyBody,
}

impl From<Result<ReplyBody, Status>> for Reply {
    fn from(answer: Result<ReplyBody, Status>) -> Reply {
        match answer {
            Ok(body) => Reply { error: Status::Ok as u32, body },
            Err(status) => Reply { error: status as u32, body: ReplyBody::None },
        }
    }
}

impl From<Option<ControlAnswer>> for ReplyBody {
    fn from(answer: Option<ControlAnswer>) -> ReplyBody {
        answer.map_or(ReplyBody::None, |answer| ReplyBody::Control(Box::new(answer)))
    }
}

/// The data of a [`Reply`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplyBody {
    /// Nothing but the code.
    None,
    /// Members of a group.
    CpgMembership(Vec<CpgMember>),
    /// The local node id.
    NodeId(NodeId),
    /// The id of a new iteration.
    Iteration(u64),
    /// One step of an iteration.
    IterationItem {
        /// Group.
        group: GroupName,
        /// Node, 0 when only names are wanted.
        node: NodeId,
        /// Process, 0 when only names are wanted.
        pid: u32,
    },
    /// The answer of a control service, such as cmap or quorum.
    Control(Box<ControlAnswer>),
    /// Local node and members of the last configuration delivered to evs clients.
    EvsMembership {
        /// Local node id.
        local: NodeId,
        /// Members.
        members: Vec<NodeId>,
    },
    /// Nodes and their addresses, as far as they are known.
    EvsAddresses(Vec<(NodeId, IpAddr)>),
}
