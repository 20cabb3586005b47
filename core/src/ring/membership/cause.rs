//! Why a member is given up.

use std::fmt;

use evensong_proto::ids::NodeId;

use crate::observation::{Departure, Observation};
use crate::time::Span;

/// The evidence against a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// Its sentinel or its next incarnation has shown that the daemon has exited.
    Ended,
    Left,
    /// It has installed a ring without this node.
    MovedOn,
    /// This member knows one of those three.
    Reported(NodeId),
    Silent(Span),
    /// This node's own lease has expired.
    Outvoted(Span),
    RejectsThisNode,
    /// It and this member cannot share a ring.
    Conflict(NodeId),
    Stalls {
        count: u32,
        total: Span,
    },
    /// This node leaves its ring.
    Resigned,
    /// The nodes agreed on a ring without it, or abandoned the one that it was to join.
    Omitted,
}

impl Cause {
    /// Whether the member no longer relies on any promise of this node.
    pub fn releases(self) -> bool {
        matches!(self, Cause::Ended | Cause::Left | Cause::MovedOn | Cause::Reported(_))
    }

    /// What it shows about `node`; nothing if this node only follows the others or leaves itself.
    pub fn observation(self, node: NodeId) -> Option<Observation> {
        let reason = match self {
            Cause::Ended => Departure::Exited,
            Cause::Left => Departure::Stopped,
            Cause::Silent(_) | Cause::Outvoted(_) => Departure::Silent,
            Cause::MovedOn | Cause::RejectsThisNode | Cause::Conflict(_) => Departure::Separated,
            Cause::Stalls { .. } => Departure::Stalls,
            Cause::Reported(_) | Cause::Resigned | Cause::Omitted => return None,
        };
        Some(Observation::Departure { node, reason, detail: self.to_string() })
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = Span::as_millis;
        match *self {
            Cause::Ended => write!(out, "its daemon has exited"),
            Cause::Left => write!(out, "it has sent its leave message"),
            Cause::MovedOn => write!(out, "it has formed a ring without this node"),
            Cause::Reported(by) => write!(out, "node {} reports that it has left the ring", by.0),
            Cause::Silent(time) => write!(out, "no two-way contact for {} ms", ms(time)),
            Cause::Outvoted(time) => write!(out, "no promise for {} ms, so this node steps down", ms(time)),
            Cause::RejectsThisNode => write!(out, "it has given up this node"),
            Cause::Conflict(with) => write!(out, "it cannot share a ring with node {}", with.0),
            Cause::Stalls { count, total } => {
                write!(out, "it has stalled the ring for {} ms in {count} stalls", ms(total))
            }
            Cause::Resigned => write!(out, "this node leaves the ring"),
            Cause::Omitted => write!(out, "it is not part of the next ring"),
        }
    }
}
