//! The read-only evidence on which the monitor's rules decide, and the questions that several of them ask.

use evensong_proto::ids::NodeId;

use super::check::Check;
use super::symptoms::Symptoms;
use crate::ring::env::Env;
use crate::ring::membership::contact::peers::Peers;
use crate::ring::membership::lease::{Leases, WatchedRing};
use crate::ring::membership::totem::Totem;
use crate::time::Span;
use crate::votes::QuorumRule;

/// If this node has seen a member miss a request within this time, that fault can explain why another member has
/// rejected it.
pub const RECENTLY: Span = Span::from_millis(2000);

/// The state of a check between two rejections.
#[derive(Clone, Copy, Debug)]
pub struct Scene<'a> {
    pub env: &'a Env,
    pub totem: &'a Totem,
    pub rule: &'a QuorumRule,
    pub leases: &'a Leases,
    pub peers: &'a Peers,
    pub symptoms: &'a Symptoms,
    hosts: Option<&'a [NodeId]>,
}

impl<'a> Scene<'a> {
    pub fn new(check: &'a Check<'_>, symptoms: &'a Symptoms) -> Scene<'a> {
        let Check { env, totem, rule, hosts, .. } = *check;
        Scene { env, totem, rule, leases: check.leases, peers: check.peers, symptoms, hosts }
    }

    pub fn watched(&self) -> &'a WatchedRing {
        self.leases.watched()
    }

    /// Whether a member of the watched ring is still being admitted.
    pub fn is_guest(&self, node: NodeId) -> bool {
        self.hosts.is_some_and(|hosts| !hosts.contains(&node))
    }

    /// Whether the members are a majority without `nodes`.
    pub fn can_spare(&self, nodes: &[NodeId]) -> bool {
        self.rule.is_majority(self.rest(nodes))
    }

    /// The ring that a rescue would form without `node`: the other members, and the candidates that reach them.
    pub fn with_substitutes(&self, node: NodeId) -> Vec<NodeId> {
        let mut ring = self.rest(&[node]);
        ring.extend(self.peers.select_reaching(&ring, self.env.now));
        ring.sort_unstable();
        ring
    }

    /// This node and the active members other than `nodes`.
    fn rest(&self, nodes: &[NodeId]) -> Vec<NodeId> {
        self.watched()
            .active()
            .map(|(node, _)| node)
            .filter(|node| !nodes.contains(node))
            .chain([self.env.me])
            .collect()
    }
}
