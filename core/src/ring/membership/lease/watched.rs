//! The *watched ring*: the latest leased ring whose regular token has reached this node, and its other members.
//!
//! The table outlives its ring. While the next ring forms, the promises of the old members still keep up this node's
//! lease, so a rejected member stays in the table until the new ring has synchronized.

use std::collections::BTreeMap;

use evensong_proto::ids::{NodeId, RingId};

use super::member::{LaterRing, Member};
use super::visits::Visits;
use crate::ring::env::Env;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::contact::stall::STALL;
use crate::ring::membership::contact::verdict::{self, Trust};
use crate::ring::membership::totem::negotiation::Agreement;
use crate::ring::ordering::Reach;
use crate::ring::terms::Terms;
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::wire::token::Token;

/// A node with up to this many other members polls all of them at every tick. See `slack` for larger rings.
const FULL_RATE_MEMBERS: u64 = 16;

/// The other members of the watched ring, and the visits of its token.
#[derive(Debug, Default)]
pub struct WatchedRing {
    ring: RingId,
    /// When the ring's token first arrived.
    since: Instant,
    /// The ring's timeouts; `None` while no ring is watched.
    terms: Option<Terms>,
    /// By how much the operator has raised this node's failure timeout above the terms. The ring that applies it cannot
    /// form while a member is silent, so that member's removal is postponed. No promise or lease changes.
    raised: Span,
    members: BTreeMap<NodeId, Member>,
    /// The members that have ended or moved on, and that a classic gather has included again as new nodes. This node's
    /// quorum depends on their old promises until the next ring counts its votes.
    rejoining: BTreeMap<NodeId, Member>,
    /// The token's visits. [`WatchedRing::update`] applies them to the members later, so that each takes constant time.
    visits: Visits,
    /// Whether there has been a visit since the last `update`.
    outdated: bool,
}

/// Changes of the ring and of its members.
impl WatchedRing {
    /// Replaces the watched ring. The members that the new ring lacks stay in the table, as rejected ones.
    pub(super) fn watch(&mut self, agreement: Agreement, me: NodeId, now: Instant) {
        self.update();
        let mut old = std::mem::take(&mut self.members);
        for (node, incarnation) in agreement.members {
            if node != me {
                let before = old.remove(&node);
                self.members.insert(node, Member::new(incarnation, before, agreement.terms, now));
            }
        }
        for (node, mut member) in old {
            member.omit();
            self.members.insert(node, member);
        }

        self.ring = agreement.ring;
        self.since = now;
        self.terms = Some(agreement.terms);
        self.visits = Visits::new(now);
        self.raised = Span::ZERO;
    }

    /// The operator has chosen these timeouts for this node.
    pub fn reconfigure(&mut self, own: Option<Terms>) {
        self.raised = match (own, self.terms) {
            (Some(own), Some(terms)) => own.timeout - terms.timeout,
            _ => Span::ZERO,
        };
    }

    /// Makes a rejected member active again, and returns whether it has done so. A member that no longer relies on this
    /// node's promises moves from the table to `rejoining` instead.
    pub(super) fn reinstate(&mut self, node: NodeId) -> bool {
        let Some(member) = self.members.get_mut(&node) else { return false };
        if member.is_released() {
            self.rejoining.extend(self.members.remove_entry(&node));
            return false;
        }
        if member.is_active() {
            return false;
        }
        member.reinstate();
        true
    }

    pub(super) fn on_vote_count(&mut self) {
        self.rejoining.clear();
        for member in self.members.values_mut() {
            member.on_vote_count();
        }
    }

    /// Removes and returns the rejected members.
    pub(super) fn take_rejected(&mut self) -> BTreeMap<NodeId, Member> {
        self.rejoining.clear();
        let members = std::mem::take(&mut self.members);
        let (rejected, active) = members.into_iter().partition(|(_, member)| member.is_rejected());
        self.members = active;
        rejected
    }

    /// Stops watching the ring, and returns its members.
    pub(super) fn clear(&mut self) -> BTreeMap<NodeId, Member> {
        self.update();
        self.terms = None;
        self.rejoining.clear();
        std::mem::take(&mut self.members)
    }

    pub(super) fn check(&self) {
        assert!(self.terms.is_some() || self.members.is_empty(), "only a leased ring has members");
    }
}

/// The token's visits.
impl WatchedRing {
    /// See [`Visits::record`].
    #[inline]
    pub(super) fn on_visit(&mut self, token: &mut Token, reach: Reach, env: &Env) -> bool {
        let is_productive = self.visits.record(token, env.me, reach, env.now);
        // Only the node named as `withholder` clears that field, so the field would stay set if that node is no longer
        // an active member. This node then puts its own id there.
        if token.withholder != NodeId(0) && !self.is_active(token.withholder) {
            token.withholder = env.me;
        }
        self.outdated = true;
        if self.visits.count() == 2 {
            self.on_second_visit();
        }
        is_productive
    }

    /// The token has passed every member once, so each has had its chance to make a promise.
    #[cold]
    fn on_second_visit(&mut self) {
        for member in self.members.values_mut() {
            member.on_second_visit();
        }
    }

    /// Applies the token's latest visits to each member. Their `responses` are current only afterwards.
    pub fn update(&mut self) {
        if !self.outdated {
            return;
        }
        self.outdated = false;
        let Some(terms) = self.terms else { return };

        let promised_until = self.visits.promised() + terms.promise();
        for member in self.members.values_mut() {
            if member.is_active() {
                member.on_visits(promised_until, self.visits.renewed(), terms);
            }
        }
    }

    /// The token's sequence number after its last visit.
    #[inline]
    pub fn seq(&self) -> Option<Seq> {
        self.visits.seq()
    }

    /// The time of the last token visit.
    pub fn visit(&self) -> Instant {
        self.visits.last().unwrap_or(self.since)
    }

    /// The token has proved that all members have made a promise of full length since this time. Before the first such
    /// proof, this is the time at which the token first arrived.
    #[inline]
    pub fn renewed(&self) -> Instant {
        self.visits.renewed().unwrap_or(self.since)
    }

    /// The time from which this node's promises through the token count.
    #[inline]
    pub(super) fn promised(&self) -> Instant {
        self.visits.promised()
    }

    /// Until when this node relies on a member's promises, including those of the token's latest visit.
    pub(super) fn held_until(&self, member: &Member, terms: Terms) -> Instant {
        let awaits_update = self.outdated && member.is_active();
        match self.visits.renewed() {
            Some(renewed) if awaits_update => member.lease_until().max(renewed + terms.lease()),
            _ => member.lease_until(),
        }
    }

    /// When the member's promise to this node lapses.
    pub fn lapses_at(&self, member: &Member, terms: Terms) -> Instant {
        member.lapse(self.held_until(member, terms), terms)
    }
}

/// Queries of the ring and its members.
impl WatchedRing {
    pub fn ring(&self) -> RingId {
        self.ring
    }

    pub fn since(&self) -> Instant {
        self.since
    }

    #[inline]
    pub fn terms(&self) -> Option<Terms> {
        self.terms
    }

    pub fn raised(&self) -> Span {
        self.raised
    }

    pub fn get(&self, node: NodeId) -> Option<&Member> {
        self.members.get(&node)
    }

    pub fn all(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.members.iter().map(|(node, member)| (*node, member))
    }

    /// The members whose promises this node's quorum may depend on. A rejoining node can be listed twice.
    pub fn voters(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.members.iter().chain(&self.rejoining).map(|(node, member)| (*node, member))
    }

    /// The members that are not rejected.
    pub fn active(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.all().filter(|(_, member)| member.is_active())
    }

    pub fn is_active(&self, node: NodeId) -> bool {
        self.get(node).is_some_and(|member| member.is_active())
    }

    pub fn has_rejected(&self) -> bool {
        self.all().any(|(_, member)| member.is_rejected())
    }

    /// Whether any of `nodes` was rejected for a failure.
    pub fn has_failed(&self, nodes: &[NodeId]) -> bool {
        let is_failure = |cause: Cause| !cause.is_planned();
        self.all().any(|(node, member)| nodes.contains(&node) && member.cause().is_some_and(is_failure))
    }

    /// The selected members.
    pub fn nodes(&self, selected: impl Fn(&Member) -> bool) -> Vec<NodeId> {
        self.all().filter(|(_, member)| selected(member)).map(|(node, _)| node).collect()
    }

    /// The extra pause between the rounds of status requests on a large ring. Every member polls every other, and that
    /// traffic would keep an overloaded ring stalled. The pause grows with the square of the ring's size, which keeps
    /// the total rate of requests constant. It is limited so that five rounds still fit into the failure timeout.
    pub fn slack(&self) -> Span {
        let Some(terms) = self.terms else { return Span::ZERO };
        let ticks = (self.members.len() as u64).pow(2) / FULL_RATE_MEMBERS.pow(2);
        let interval = terms.ticks(ticks.max(1)).min(terms.timeout / 5);
        interval - terms.ticks(1)
    }
}

/// The evidence against the members.
impl WatchedRing {
    pub fn get_mut(&mut self, node: NodeId) -> Option<&mut Member> {
        self.members.get_mut(&node)
    }

    pub fn all_mut(&mut self) -> impl Iterator<Item = (NodeId, &mut Member)> {
        self.members.iter_mut().map(|(node, member)| (*node, member))
    }

    /// The members that do not answer, and the rejected ones that may still rely on this node's promise. Such a promise
    /// can delay the next ring.
    pub fn unresponsive(&self, now: Instant) -> Vec<NodeId> {
        self.nodes(|member| match member.cause() {
            None => now.since(self.renewed()) > STALL && self.is_late(member, STALL, now),
            Some(_) => !member.is_released(),
        })
    }

    /// Whether a member has not answered for `time`. In a large ring, the pause between two rounds of requests is added
    /// to `time`, unless the member has missed a request.
    pub fn is_late(&self, member: &Member, time: Span, now: Instant) -> bool {
        let slack = if member.responses().is_missing() { Span::ZERO } else { self.slack() };
        now.since(member.responses().answered()) > time + slack
    }

    /// The longest time for which a member has kept this node waiting in this stall.
    pub fn worst_wait(&self, now: Instant) -> Span {
        self.members.values().map(|member| member.responses().waited(now)).max().unwrap_or_default()
    }

    /// The active members that have kept this node waiting more than `factor` times as long as the median, worst first.
    pub fn culprits(&self, factor: u64, now: Instant) -> Vec<NodeId> {
        let waits = self.active().map(|(node, member)| (member.responses().waited(now), node)).collect();
        verdict::outliers(waits, factor)
    }

    /// Discards the evidence against all members in the current stall.
    pub fn excuse_all(&mut self, now: Instant) {
        for member in self.members.values_mut() {
            member.responses_mut().excuse(now);
            member.set_trust(Trust::Clear);
        }
    }

    /// Records that `node` is on `ring`, if it has left the watched ring for that one.
    pub fn on_later_ring(&mut self, node: NodeId, ring: LaterRing) {
        if ring.id.seq <= self.ring.seq {
            return;
        }
        if let Some(member) = self.members.get_mut(&node) {
            member.set_later_ring(ring);
        }
    }

    /// Whether any member that has left for `ring` waits there for its quorum device, and so holds up that whole ring.
    pub fn awaits_device_on(&self, ring: RingId) -> bool {
        let mut later_rings = self.members.values().filter_map(Member::later_ring);
        later_rings.any(|later| later.id == ring && later.awaits_device)
    }
}
