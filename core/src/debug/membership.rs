//! The debug events of the membership protocol, and their texts.

use std::fmt;

use evensong_proto::ids::{NodeId, RingId};

use super::{ms, nodes, ring_name};
use crate::time::Span;

/// Why a node enters the gather state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GatherReason {
    Start,
    /// A service has asked for a new ring.
    Requested,
    SyncTimeout,
    NewTimeouts,
    TokenTimeout,
    HeartbeatTimeout,
    ConsensusTimeout,
    StuckRecovery,
    Rejection,
    StallLimit,
    Resignation,
    Merge,
    MergeFailed,
    NewCommitToken,
    Join(NodeId),
    Leave(NodeId),
    ForeignNode(NodeId),
}

/// A [`GatherReason`], with the nodes that are rejected or that take part in the merge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Occasion {
    pub reason: GatherReason,
    pub nodes: Vec<NodeId>,
}

impl fmt::Display for Occasion {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.reason {
            GatherReason::Start => write!(out, "the daemon has started"),
            GatherReason::Requested => write!(out, "an operator or a service of this node has requested a new ring"),
            GatherReason::SyncTimeout => write!(out, "service synchronization has timed out"),
            GatherReason::NewTimeouts => write!(out, "the configured timeouts have changed"),
            GatherReason::TokenTimeout => write!(out, "the token has not arrived within the token timeout"),
            GatherReason::HeartbeatTimeout => write!(out, "no frame has arrived within the heartbeat timeout"),
            GatherReason::ConsensusTimeout => write!(out, "no ring has formed within the consensus timeout"),
            GatherReason::StuckRecovery => write!(out, "the recovery waits for frames that no member sends"),
            GatherReason::Rejection => write!(out, "this node has rejected {}", nodes(&self.nodes)),
            GatherReason::StallLimit => write!(out, "the ring has stalled for too long, with no member to blame"),
            GatherReason::Resignation => write!(out, "this node leaves its ring"),
            GatherReason::Merge => write!(out, "this ring merges with {}", nodes(&self.nodes)),
            GatherReason::MergeFailed => write!(out, "a merge has failed"),
            GatherReason::NewCommitToken => write!(out, "the representative has started to form another ring"),
            GatherReason::Join(node) => write!(out, "node {} has sent a join message, to form a new ring", node.0),
            GatherReason::Leave(node) => write!(out, "node {} has sent its leave message", node.0),
            GatherReason::ForeignNode(node) => write!(out, "node {} of another ring has sent a frame", node.0),
        }
    }
}

/// Why a node reports no quorum, whatever the votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Suspension {
    LeaseExpired,
    /// The ring waits this long for absent nodes.
    Withheld(Span),
    AwaitsDevice,
}

/// A step of a membership change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MembershipEvent {
    /// `cause` is the text that the warning about this rejection has too.
    Rejected {
        node: NodeId,
        cause: String,
        answered: Span,
        promised: Span,
    },
    Gather {
        before: &'static str,
        ring: RingId,
        occasion: Occasion,
    },
    GatherRestarts(Occasion),
    /// `failed` is `None` with fast membership, whose joins have no such list.
    Proposal {
        members: Vec<NodeId>,
        failed: Option<Vec<NodeId>>,
    },
    AwaitsPromises {
        members: Vec<NodeId>,
        remaining: Span,
    },
    AwaitsReturn {
        awaited: Vec<NodeId>,
        remaining: Span,
    },
    Commit {
        ring: RingId,
        members: Vec<NodeId>,
    },
    /// `timeout` is the failure timeout of a ring with fast membership.
    Recovery {
        ring: RingId,
        transitional: Vec<NodeId>,
        timeout: Option<Span>,
    },
    /// `began` says how long ago the change began and why. It is `None` if the topic was off then.
    Operational {
        me: NodeId,
        ring: RingId,
        members: Vec<NodeId>,
        began: Option<(Span, Occasion)>,
        /// The nodes that were rejected after the change had begun.
        rejected: Vec<NodeId>,
    },
    Suspended(Suspension),
    SuspensionEnded,
}

impl fmt::Display for MembershipEvent {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MembershipEvent::Rejected { node, cause, answered, promised } => {
                write!(out, "Rejected node {}: {cause}. Last two-way contact was {} ago; ", node.0, ms(*answered))?;
                if *promised == Span::ZERO {
                    return write!(out, "no promise to it remains");
                }
                write!(out, "the promise to it lasts another {}", ms(*promised))
            }
            MembershipEvent::Gather { before, ring, occasion } => {
                write!(out, "Entering GATHER state from {before} (ring {}), because {occasion}", ring_name(*ring))
            }
            MembershipEvent::GatherRestarts(occasion) => write!(out, "GATHER starts again, because {occasion}"),
            MembershipEvent::Proposal { members, failed: None } => {
                write!(out, "Proposing a ring of {}", nodes(members))
            }
            MembershipEvent::Proposal { members, failed: Some(failed) } => {
                write!(out, "Proposing a ring of {} by classic rules; marked failed: {}", nodes(members), nodes(failed))
            }
            MembershipEvent::AwaitsPromises { members, remaining } => write!(
                out,
                "The ring of {} must wait up to {}, until this node's promises to other nodes have expired",
                nodes(members),
                ms(*remaining)
            ),
            MembershipEvent::AwaitsReturn { awaited, remaining } => {
                write!(out, "The next ring waits up to {} for the return of {}", ms(*remaining), nodes(awaited))
            }
            MembershipEvent::Commit { ring, members } => {
                write!(out, "Entering COMMIT state, because {} agree on ring {}", nodes(members), ring_name(*ring))
            }
            MembershipEvent::Recovery { ring, transitional, timeout } => {
                write!(
                    out,
                    "Entering RECOVERY state, because all members have committed to ring {}",
                    ring_name(*ring)
                )?;
                write!(out, "; from this node's previous ring: {}; ", nodes(transitional))?;
                match timeout {
                    Some(timeout) => write!(out, "fast membership with a failure timeout of {}", ms(*timeout)),
                    None => write!(out, "classic membership, because a member does not offer fast membership"),
                }
            }
            MembershipEvent::Operational { me, ring, members, began, rejected } => {
                let ring = ring_name(*ring);
                write!(out, "Entering OPERATIONAL state as node {} on ring {ring} of {}", me.0, nodes(members))?;
                if let Some((ago, occasion)) = began {
                    write!(out, ". The change began {} ago, because {occasion}", ms(*ago))?;
                }
                if !rejected.is_empty() {
                    write!(out, ". During the change, this node has rejected {}", nodes(rejected))?;
                }
                Ok(())
            }
            MembershipEvent::Suspended(Suspension::LeaseExpired) => {
                write!(
                    out,
                    "Quorum is suspended: the promises of so many nodes have expired that they could outvote this one"
                )
            }
            MembershipEvent::Suspended(Suspension::Withheld(time)) => {
                write!(out, "Quorum is suspended for up to {}: the ring waits for absent nodes", ms(*time))
            }
            MembershipEvent::Suspended(Suspension::AwaitsDevice) => {
                write!(out, "Quorum is suspended: the ring awaits the vote of its quorum device, and then absent nodes")
            }
            MembershipEvent::SuspensionEnded => write!(out, "Quorum is no longer suspended, so the votes decide"),
        }
    }
}

/// News about one other node, on a ring with fast membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ContactEvent {
    Silent {
        answered: Span,
        removal: Span,
    },
    /// The member's statuses arrive, but it answers no request.
    Deaf {
        answered: Span,
        removal: Span,
    },
    /// The member's sentinel reports a hang, so the stall limit applies instead of the failure timeout.
    Hangs {
        answered: Span,
        stall_limit: Span,
    },
    Answers,
    Rejects(Vec<NodeId>),
    OwnPromiseExpired,
    HeldPromiseExpired,
    /// A node outside the ring has two-way contact. `ring` are the members of its own ring.
    Found {
        ring: Vec<NodeId>,
        probation: Span,
    },
    Lost,
}

impl ContactEvent {
    pub(super) fn describe(&self, NodeId(node): NodeId, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ContactEvent::Silent { answered, removal } => write!(
                out,
                "Node {node} has not answered for {}, and no status of it arrives; unless its sentinel reports a hang, \
                 it is due for removal in {}",
                ms(*answered),
                ms(*removal)
            ),
            ContactEvent::Deaf { answered, removal } => write!(
                out,
                "Node {node} has not answered for {}, although its own statuses arrive: frames to it are lost or late; \
                 it is due for removal in {}",
                ms(*answered),
                ms(*removal)
            ),
            ContactEvent::Hangs { answered, stall_limit } => write!(
                out,
                "Node {node} has not answered for {}, and its sentinel reports that the daemon hangs while its host \
                 runs; it is not removed for its silence, but once it has stalled the ring for {}",
                ms(*answered),
                ms(*stall_limit)
            ),
            ContactEvent::Answers => write!(out, "Node {node} answers again"),
            ContactEvent::Rejects(others) => write!(out, "Node {node} reports that it has rejected {}", nodes(others)),
            ContactEvent::OwnPromiseExpired => {
                write!(out, "The promise to node {node} has expired, so this node may be quorate without it")
            }
            ContactEvent::HeldPromiseExpired => {
                write!(out, "The promise of node {node} has expired, so it may be quorate without this node")
            }
            ContactEvent::Found { ring, probation } => {
                write!(out, "Node {node} is outside this ring, and has two-way contact with this node")?;
                if !ring.is_empty() {
                    write!(out, "; its ring has {}", nodes(ring))?;
                }
                if *probation > Span::ZERO {
                    write!(out, "; its probation lasts another {}", ms(*probation))?;
                }
                Ok(())
            }
            ContactEvent::Lost => write!(out, "Node {node} is outside this ring, and has lost contact with this node"),
        }
    }
}
