//! What the monitor may read and change, apart from its own state, during one check of the members.

use evensong_proto::ids::NodeId;

use crate::ring::env::{Env, Outputs};
use crate::ring::membership::contact::peers::Peers;
use crate::ring::membership::lease::Leases;
use crate::ring::membership::totem::Totem;
use crate::seq::Seq;
use crate::votes::QuorumRule;

/// The parts of the node that a check uses, borrowed for its duration.
#[derive(Debug)]
pub struct Check<'a> {
    pub env: &'a Env,
    pub outputs: &'a mut Outputs,
    pub totem: &'a Totem,
    pub rule: &'a QuorumRule,
    pub leases: &'a mut Leases,
    pub peers: &'a mut Peers,
    /// The sequence number of the ring's newest frame, and that frame's sender.
    pub high: (Seq, NodeId),
    /// The members of the installed ring; `None` if this node is itself a guest in a merge.
    pub hosts: Option<&'a [NodeId]>,
}
