//! The reasons for which this node rejects a member of a leased ring, that is, leaves it out of the next ring.
//!
//! Every removal gets a node fenced, so no judgement of evensong's own is a reason. Each cause is one of these:
//!
//! | ground | causes |
//! |---|---|
//! | proof that the daemon has ended | `Ended`, `Left` |
//! | an expired timeout of the operator | `Silent`, `Outvoted`, `StallLimit`, `Resigned` |
//! | a peer's decision on those grounds | `MovedOn`, `Reported`, `RejectsThisNode`, `Conflict`, `Omitted` |
//! | a setting | `StallBudget` |
//!
//! The terms promise, lease and sentinel are defined in the parent module.

use std::fmt;

use evensong_proto::ids::NodeId;

use crate::observation::{Departure, Observation};
use crate::time::Span;

/// The evidence against a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The member's daemon has exited, as shown by its sentinel process or by a status of a restarted daemon.
    Ended,
    /// The member has sent its leave message.
    Left,
    /// The member has installed a ring without this node.
    MovedOn,
    /// The given node reports that the member has exited, left or installed another ring.
    Reported(NodeId),
    /// The member has not answered for this long, and this node's promise to it has expired.
    Silent(Span),
    /// This node, not the member, is outvoted. Its lease has expired, which means that the nodes whose promises have
    /// lapsed could be quorate without it. The member's promise has lapsed or is about to, and the member has not
    /// answered for this long.
    Outvoted(Span),
    /// The member has rejected this node. Rejection is mutual.
    RejectsThisNode,
    /// Either the member or the given node has rejected the other, so only one of them can stay.
    Conflict(NodeId),
    /// The member has caused one stall of this length, which exceeds the stall limit.
    StallLimit(Span),
    /// The member has used up the stall budget.
    StallBudget { count: u32, total: Span },
    /// This node leaves its ring, and so rejects all other members.
    Resigned,
    /// The nodes agreed on a ring without the member, or abandoned the ring that it was to join.
    Omitted,
}

impl Cause {
    /// Whether the member no longer relies on any promise of this node.
    pub fn releases(self) -> bool {
        matches!(self, Cause::Ended | Cause::Left | Cause::MovedOn | Cause::Reported(_))
    }

    /// Whether the member's daemon is known to have ended.
    pub fn is_exit(self) -> bool {
        matches!(self, Cause::Ended | Cause::Left)
    }

    /// Whether the rejection is no failure: the member has left or was omitted, or this node has resigned.
    pub fn is_planned(self) -> bool {
        matches!(self, Cause::Left | Cause::Resigned | Cause::Omitted)
    }

    /// Whether the member is accused of stalling the ring.
    pub fn is_stall(self) -> bool {
        matches!(self, Cause::StallLimit(_) | Cause::StallBudget { .. })
    }

    /// The departure to record for `node`; `None` if this node only follows the others' decision or is leaving itself.
    pub fn observation(self, node: NodeId) -> Option<Observation> {
        let reason = match self {
            Cause::Ended => Departure::Exited,
            Cause::Left => Departure::Stopped,
            Cause::Silent(_) | Cause::Outvoted(_) => Departure::Silent,
            Cause::MovedOn | Cause::RejectsThisNode | Cause::Conflict(_) => Departure::Separated,
            Cause::StallLimit(_) | Cause::StallBudget { .. } => Departure::Stalls,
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
            Cause::StallLimit(total) => Cause::StallBudget { count: 1, total }.fmt(out),
            Cause::StallBudget { count, total } => {
                write!(out, "it has stalled the ring for {} ms in {count} stalls", ms(total))
            }
            Cause::Resigned => write!(out, "this node leaves the ring"),
            Cause::Omitted => write!(out, "it is not part of the next ring"),
        }
    }
}
