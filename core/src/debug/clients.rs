//! The debug events about clients' processes, and their texts: joins, leaves and backpressure.

use std::fmt;

use evensong_proto::ids::{GroupName, NodeId};
use evensong_proto::text::printable;
use evensong_proto::CpgMember;

use super::ms;
use crate::time::Span;

/// A change of a process group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupEvent {
    Joined { group: GroupName, member: CpgMember },
    Left { group: GroupName, member: CpgMember },
}

impl fmt::Display for GroupEvent {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verb, group, member) = match self {
            GroupEvent::Joined { group, member } => ("joined", group, member),
            GroupEvent::Left { group, member } => ("left", group, member),
        };
        // These are the values of `CPG_REASON_*`.
        let reason = match member.reason {
            1 => "it has called cpg_join",
            2 => "it has called cpg_leave",
            3 => "its node has left the ring",
            4 => "its node has joined the ring",
            5 => "it has exited or closed its connection",
            _ => "its node gives no reason",
        };
        write!(out, "Process {} on node {} {verb} {}: {reason}", member.pid, member.node.0, group_name(Some(group)))
    }
}

/// The start or end of backpressure. A `group` of `None` stands for evs groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FlowEvent {
    /// `backlog` is known only for a reader on this node.
    HoldStarted {
        node: NodeId,
        pid: u32,
        group: Option<GroupName>,
        backlog: Option<u64>,
    },
    HoldEnded {
        node: NodeId,
        pid: u32,
        group: Option<GroupName>,
        lasted: Span,
    },
    /// `reader` is `None` if the sender's own backlog blocks it.
    SenderBlocked {
        pid: u32,
        reader: Option<(NodeId, u32)>,
    },
    SenderResumed {
        pid: u32,
        waited: Span,
    },
    TokenThrottled {
        pid: u32,
    },
    TokenReleased,
}

impl fmt::Display for FlowEvent {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FlowEvent::HoldStarted { node, pid, group, backlog } => {
                let group = group_name(group.as_ref());
                write!(out, "Flow control starts for {group}: process {pid} on node {} reads too slowly", node.0)?;
                let Some(backlog) = backlog else { return Ok(()) };
                write!(out, ", and has a backlog of {backlog} bytes")
            }
            FlowEvent::HoldEnded { node, pid, group, lasted } => write!(
                out,
                "Flow control ends for {} after {}: process {pid} on node {} no longer blocks it",
                group_name(group.as_ref()),
                ms(*lasted),
                node.0
            ),
            FlowEvent::SenderBlocked { pid, reader: Some((node, reader)) } => {
                write!(
                    out,
                    "Process {pid} is blocked from sending by the backlog of process {reader} on node {}",
                    node.0
                )
            }
            FlowEvent::SenderBlocked { pid, reader: None } => {
                write!(out, "Process {pid} is blocked from sending by its own backlog")
            }
            FlowEvent::SenderResumed { pid, waited } => {
                write!(out, "Process {pid} may send again after {}", ms(*waited))
            }
            FlowEvent::TokenThrottled { pid } => write!(
                out,
                "Delaying the token for the backlog of process {pid}, because some senders' nodes ignore flow control"
            ),
            FlowEvent::TokenReleased => write!(out, "The token is no longer delayed for a backlog"),
        }
    }
}

/// The quoted name of a group, without the terminating NUL that many clients include.
fn group_name(group: Option<&GroupName>) -> String {
    let Some(group) = group else { return "an evs group".to_owned() };
    let name = group.bytes();
    format!("group \"{}\"", printable(name.strip_suffix(b"\0").unwrap_or(name)))
}
