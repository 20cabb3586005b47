//! One record for each other node, which outlasts the rings.

use std::collections::BTreeMap;
use std::ops::Index;

use evensong_proto::ids::{NodeId, NODES_MAX};

use super::budget::Budget;
use super::candidacy::Candidacy;
use super::exchange::Contact;
use crate::time::Instant;
use crate::wire::status::{Incarnation, Mark};

/// What this node knows of another one.
#[derive(Debug, Default)]
pub struct Peer {
    pub contact: Contact,
    pub candidacy: Candidacy,
    /// The run of its daemon that the next two fields describe.
    run: Option<Incarnation>,
    pub budget: Budget,
    /// Its path has dropped large frames, so only statuses of full size prove contact.
    pub needs_full_size: bool,
}

/// The records. An unknown node has an empty one.
#[derive(Debug, Default)]
pub struct Peers {
    known: BTreeMap<NodeId, Peer>,
    unknown: Peer,
    /// This node's ring is a majority with quorum to defend, so that a node which has used up its budget must wait long.
    pub is_strict: bool,
}

impl Index<NodeId> for Peers {
    type Output = Peer;

    fn index(&self, node: NodeId) -> &Peer {
        self.known.get(&node).unwrap_or(&self.unknown)
    }
}

impl Peers {
    /// Makes room by dropping the node that has been silent longest.
    pub fn entry(&mut self, node: NodeId) -> &mut Peer {
        if self.known.len() >= 2 * NODES_MAX && !self.known.contains_key(&node) {
            let oldest = self.iter().min_by_key(|(_, peer)| peer.contact.heard).map(|(node, _)| node);
            self.known.remove(&oldest.unwrap_or(node));
        }
        self.known.entry(node).or_default()
    }

    /// The record of this `run`. A new daemon starts afresh; it may also have a lower `netmtu`.
    pub fn meet(&mut self, node: NodeId, run: Incarnation) -> &mut Peer {
        let peer = self.entry(node);
        if peer.run.replace(run).is_some_and(|before| before != run) {
            (peer.budget, peer.needs_full_size) = Default::default();
        }
        peer
    }

    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &Peer)> {
        self.known.iter().map(|(node, peer)| (*node, peer))
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = (NodeId, &mut Peer)> {
        self.known.iter_mut().map(|(node, peer)| (*node, peer))
    }

    /// The selected nodes, sorted.
    pub fn nodes(&self, selected: impl Fn(NodeId, &Candidacy) -> bool) -> Vec<NodeId> {
        self.iter().filter(|(node, peer)| selected(*node, &peer.candidacy)).map(|(node, _)| node).collect()
    }

    /// Takes the mark of a join or merge-detect. A classic daemon has none, and is no candidate.
    pub fn on_mark(&mut self, node: NodeId, mark: Option<Mark>, now: Instant) {
        match mark {
            Some(mark) => self.meet(node, mark.incarnation).candidacy.on_sign(now),
            None => self.entry(node).candidacy = Candidacy::default(),
        }
    }

    /// Large frames may not pass between this node and these.
    pub fn suspect_paths(&mut self, nodes: &[NodeId]) {
        nodes.iter().for_each(|node| self.entry(*node).needs_full_size = true);
    }

    /// A ring of these members is installed.
    pub fn on_install(&mut self, members: &[NodeId]) {
        self.known.values_mut().for_each(|peer| peer.candidacy.start_over(false));
        for node in members {
            let peer = self.entry(*node);
            (peer.candidacy, peer.needs_full_size) = Default::default();
            peer.budget.on_admission();
        }
    }
}
