//! One record for each other node, kept across membership changes: the exchange of status frames with it, its progress
//! towards admission, and the stalls charged to it.

mod selection;

use std::collections::BTreeMap;
use std::ops::Index;

use evensong_proto::ids::{NodeId, NODES_MAX};

pub use self::selection::Trigger;
use super::budget::Budget;
use super::candidacy::Candidacy;
use super::exchange::{Contact, Exchange, Receipt};
use crate::ring::terms::Terms;
use crate::time::Instant;
use crate::wire::status::{Incarnation, Mark, Status};

/// What this node knows of another one.
#[derive(Debug, Default)]
pub struct Peer {
    pub contact: Contact,
    pub candidacy: Candidacy,
    /// The incarnation (run of the node's daemon) that the next two fields describe.
    run: Option<Incarnation>,
    pub budget: Budget,
    /// Whether the path to the node may drop large frames, so that only statuses padded to full size prove contact.
    needs_full_size: bool,
    /// Whether the node waits for this node's next request. A former member needs it to learn of this node's new ring,
    /// and a node whose padded status has had no echo yet needs it to establish contact.
    awaits_news: bool,
}

impl Peer {
    pub fn needs_full_size(&self) -> bool {
        self.needs_full_size
    }

    /// Records that the path to the node may drop large frames.
    pub fn suspect_path(&mut self) {
        self.needs_full_size = true;
    }

    /// Makes the next request to the node go out even if the last one is unanswered.
    pub fn owe_news(&mut self) {
        self.awaits_news = true;
    }
}

/// The records. An unknown node has an empty one.
#[derive(Debug, Default)]
pub struct Peers {
    known: BTreeMap<NodeId, Peer>,
    unknown: Peer,
    exchange: Exchange,
    /// Whether this node's ring is a majority with quorum. Only such a ring imposes the long probation on a node that
    /// has used up its stall budget.
    is_strict: bool,
    /// Until this time there is no probation, because the ring withholds quorum for absent nodes.
    lenient_until: Instant,
}

impl Index<NodeId> for Peers {
    type Output = Peer;

    fn index(&self, node: NodeId) -> &Peer {
        self.known.get(&node).unwrap_or(&self.unknown)
    }
}

impl Peers {
    /// `seed` must differ between runs of the daemon.
    pub fn new(seed: u64) -> Peers {
        Peers { exchange: Exchange::new(seed), ..Peers::default() }
    }

    /// The incarnation by which the other nodes know this run of the daemon.
    pub fn own_incarnation(&self) -> Incarnation {
        self.exchange.incarnation
    }

    /// Returns the stamp for a status to the node `to`.
    pub fn stamp(&mut self, to: NodeId, now: Instant) -> u64 {
        self.entry(to).contact.sent = Some(now);
        self.exchange.stamp(now)
    }

    /// The stamp of this node's last status.
    pub fn last_stamp(&self) -> u64 {
        self.exchange.last_stamp()
    }

    /// Classifies a status that the incarnation `run` of the node `from` has sent (see [`Exchange::receive`]).
    pub fn receive(
        &mut self,
        from: NodeId,
        run: Incarnation,
        status: &Status,
        terms: Option<Terms>,
        now: Instant,
    ) -> Receipt {
        let exchange = self.exchange;
        exchange.receive(&mut self.entry(from).contact, run, status, terms, now)
    }

    pub fn set_strict(&mut self, is_strict: bool) {
        self.is_strict = is_strict;
    }

    /// Admits nodes without probation until this time.
    pub fn waive_probation(&mut self, until: Instant) {
        self.lenient_until = until;
    }

    /// The record of a node, created if needed. A full table first drops the node that has been silent longest.
    pub fn entry(&mut self, node: NodeId) -> &mut Peer {
        if self.known.len() >= 2 * NODES_MAX && !self.known.contains_key(&node) {
            let oldest = self.iter().min_by_key(|(_, peer)| peer.contact.heard).map(|(node, _)| node);
            self.known.remove(&oldest.unwrap_or(node));
        }
        self.known.entry(node).or_default()
    }

    /// The record of a node whose daemon has the incarnation `run`. If that daemon has restarted, the stalls charged to
    /// the node are cleared. So is `needs_full_size`, because the new daemon may have a lower `netmtu`, and then sends
    /// smaller frames. The next request is due at once, so that the new daemon does not join a lesser ring first.
    pub fn meet(&mut self, node: NodeId, run: Incarnation) -> &mut Peer {
        let peer = self.entry(node);
        let has_restarted = peer.run.is_some_and(|before| before != run);
        peer.run = Some(run);
        if has_restarted {
            peer.budget = Budget::default();
            peer.needs_full_size = false;
            peer.contact.sent = None;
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

    /// Records the `mark` of a join or merge-detect, which is the trailer that nodes with fast membership append. A
    /// daemon that sends none, such as corosync, takes no part in admission.
    pub fn on_mark(&mut self, node: NodeId, mark: Option<Mark>, now: Instant) {
        match mark {
            Some(mark) => self.meet(node, mark.incarnation).candidacy.on_sign(now),
            None => self.entry(node).candidacy = Candidacy::default(),
        }
    }

    /// Records that the paths to these nodes may drop large frames.
    pub fn suspect_paths(&mut self, nodes: &[NodeId]) {
        for node in nodes {
            self.entry(*node).suspect_path();
        }
    }

    /// Called when a ring of these members has been installed. For the members, the admission procedure and any
    /// probation are over. All other nodes must repeat the admission check.
    pub fn on_install(&mut self, members: &[NodeId]) {
        for peer in self.known.values_mut() {
            peer.candidacy.start_over();
        }
        for node in members {
            let peer = self.entry(*node);
            peer.candidacy = Candidacy::default();
            peer.needs_full_size = false;
            peer.budget.on_admission();
        }
    }
}
