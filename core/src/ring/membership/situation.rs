//! A read-only view of all parts, and the questions about nodes and rings whose answers depend on several of them.
//!
//! Two rings matter during a membership change. The *installed* ring is the one that the clients know, and the
//! *watched* ring is the latest leased ring whose regular token has arrived. A new ring is watched from that token's
//! first visit, but installed only at the end of its recovery.

use evensong_proto::ids::{NodeId, RingId};

use super::admission::Admission;
use super::contact::candidacy::Rank;
use super::contact::peers::Peers;
use super::lease::{Change, Leases, Member, Permit, WatchedRing};
use super::monitor::Monitor;
use super::totem::Totem;
use crate::ring::env::Env;
use crate::ring::mutation::Mutation;
use crate::ring::terms::Terms;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::status::flag;

/// Everything that a decision may read.
#[derive(Clone, Copy, Debug)]
pub struct Situation<'a> {
    pub totem: &'a Totem,
    /// The quorum rule of the last synchronized ring.
    pub rule: &'a QuorumRule,
    pub leases: &'a Leases,
    pub monitor: &'a Monitor,
    pub peers: &'a Peers,
    pub admission: &'a Admission,
}

/// Which nodes are members.
impl<'a> Situation<'a> {
    pub fn watched(&self) -> &'a WatchedRing {
        self.leases.watched()
    }

    /// The last ring known to have formed: the later of the installed ring and the watched ring.
    pub fn confirmed(&self) -> RingId {
        std::cmp::max_by_key(self.watched().ring(), self.totem.installed(), |ring| ring.seq)
    }

    /// Whether `node` is an active or rejected member of the watched ring. Once its daemon has ended or is on another
    /// ring, the node is foreign.
    pub fn watches(&self, node: NodeId) -> bool {
        self.watched().get(node).is_some_and(|member| !member.is_released())
    }

    /// Whether `node` is a member of the installed ring, and is not known to have ended or to be on another ring.
    pub fn shares_ring(&self, node: NodeId) -> bool {
        let is_installed = self.totem.members().binary_search(&node).is_ok();
        is_installed && !self.watched().get(node).is_some_and(Member::is_released)
    }

    /// This node and the members that it has not rejected, sorted.
    pub fn remaining(&self, me: NodeId) -> Vec<NodeId> {
        let mut members = self.watched().nodes(Member::is_active);
        let own_place = members.partition_point(|node| *node < me);
        members.insert(own_place, me);
        members
    }

    /// The sorted ring that a closed gather proposes: the merged one, or else the remaining members.
    pub fn proposal(&self, me: NodeId) -> Vec<NodeId> {
        match self.admission.merge() {
            Some(merge) => merge.members().to_vec(),
            None => self.remaining(me),
        }
    }

    /// The timeouts for which an answer is awaited: those of the watched ring, or else this node's own.
    pub fn exchange_terms(&self, env: &Env) -> Option<Terms> {
        self.watched().terms().or(env.own_terms())
    }
}

/// Which rings may form.
impl Situation<'_> {
    /// Returns the permit for a ring of these sorted members, or the time from which there will be one.
    pub fn ask_permit(&self, members: &[NodeId], env: &Env) -> Result<Permit, Instant> {
        let now = if env.rules.on(Mutation::PromiseWait) { env.now } else { Instant(u64::MAX) };
        let has_guests = members.iter().any(|node| *node != env.me && !self.watches(*node));
        let change = if self.totem.is_closed() && has_guests { Change::Merge } else { Change::Other };
        self.leases.permit(members, change, env.me, self.rule, now)
    }

    /// Whether a ring of these `members` includes this node's quorate ring, so that it need not withhold quorum. A
    /// member that has restarted or moved on may have been on another quorate ring since.
    pub fn extends_quorum(&self, members: &[NodeId]) -> bool {
        self.totem.members().iter().all(|node| self.shares_ring(*node)) && self.rule.extends_quorum(members)
    }

    /// The status flags that determine the rank of this node's ring.
    pub fn rank_flags(&self) -> u16 {
        let mut flags = 0;
        if self.admission.is_protected() {
            flags |= flag::PROTECTED;
        }
        if self.rule.has_quorum() {
            flags |= flag::QUORATE;
        }
        flags
    }

    pub fn rank(&self) -> Rank {
        Rank::of(self.rank_flags(), self.totem.members())
    }

    /// The representative of this node's host ring, if this node is a candidate.
    pub fn host(&self, now: Instant) -> Option<NodeId> {
        self.peers.host(self.rank(), now)
    }

    /// Whether `node` is in contact, and its ring ranks above this node's.
    pub fn is_outranked_by(&self, node: NodeId, now: Instant) -> bool {
        self.peers[node].candidacy.rank(now) > Some(self.rank())
    }

    /// For how much longer this node refuses a merge while it looks for further nodes (see `discovery`).
    pub fn discovery_left(&self, now: Instant) -> Span {
        self.admission.discovery().time_left(self.totem.members(), self.rule, self.peers, now)
    }
}
