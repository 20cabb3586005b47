//! Replies to synchronous requests, independent of the IPC dialect.

use std::net::IpAddr;

use crate::control::ControlAnswer;
use crate::ids::{GroupName, NodeId};
use crate::{CpgMember, Status};

/// Answer to a synchronous request: an error code and what belongs to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// A `cs_error_t` value, 1 = OK.
    pub error: u32,
    /// What was asked for.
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
    /// Number of a new iteration.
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
    /// The answer of cmap.
    Control(Box<ControlAnswer>),
    /// Local node and members of the last configuration that evs clients were told.
    EvsMembership {
        /// Local node id.
        local: NodeId,
        /// Members.
        members: Vec<NodeId>,
    },
    /// Nodes and their addresses, as far as they are known.
    EvsAddresses(Vec<(NodeId, IpAddr)>),
}
