//! The [`Monitor`]'s two limits on stalls, which are periods in which the ring cannot deliver.
//!
//! The *stall budget* (see `budget`) limits the total of the stalls charged to one member. The *stall limit* bounds the
//! length of a single stall. It is needed because no lease expires while the token still passes or all members answer
//! status requests. A guest can be rejected sooner, because the ring has quorum without it.

use std::collections::BTreeSet;

use evensong_proto::ids::NodeId;

use super::{Monitor, Scene, RECENTLY};
use crate::debug::GatherReason;
use crate::observation::Observation;
use crate::output::LogLevel;
use crate::ring::env::log;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::contact::stall::Stall;
use crate::ring::membership::contact::verdict;
use crate::ring::membership::totem::state::{Demand, State};
use crate::ring::mutation::Mutation;
use crate::ring::notices;
use crate::ring::terms::Terms;
use crate::time::Span;
use crate::wire::status::flag;

/// Added to the stall limit. A stall is timed from the ring's last progress, but a failing member sends its last frame
/// later than that. Without this margin, the member could be rejected before it had been silent for the whole limit.
const LIMIT_MARGIN: Span = Span::from_millis(1000);
/// A membership change takes up to twenty rotations. `RoundTrip::limit` of a distant member covers two of them.
const FORMATION_DELAYS: u64 = 10;

impl Monitor {
    /// Charges a stall that has ended to the members that caused it, and rejects those that have used up their budget.
    pub(super) fn settle(&mut self, stall: Stall, scene: &mut Scene<'_>) {
        let now = scene.env.now;
        let duration = stall.duration();

        // On a slow ring every rotation is a stall, so a member's waiting time may come from an earlier stall. Reset
        // that time if the member has missed no status request in this stall.
        let since_stall_began = now.since(stall.end()) + duration;
        for (_, member) in self.leases.all_mut() {
            if !member.responses.has_missed_within(since_stall_began, now) {
                member.responses.excuse(now);
            }
        }

        // A member is charged if it has kept this node waiting more than twice as long as the median member.
        let charged = if stall.is_chargeable() { self.leases.culprits(2, now) } else { Vec::new() };
        scene.outputs.push_back(Observation::Stall { duration, charged: charged.clone() }.into());
        let mut exhausted = Vec::new();
        for (node, member) in self.leases.active().filter(|(node, _)| charged.contains(node)) {
            let budget = &mut scene.peers.entry(node).budget;
            let is_exhausted = budget.charge(stall.cost(), scene.env.stall_budget(), stall.end());
            // Reject a member only if it has missed enough requests that the other members will have seen the fault
            // too.
            if is_exhausted && member.responses.is_evidently_faulty() {
                exhausted.push(node);
            }
        }

        let culprit = charged.first().map(|node| (*node, scene.peers[*node].budget.charges(stall.end())));
        if self.leases.worst_wait(now) > Span::ZERO {
            log(scene.outputs, LogLevel::Warning, notices::stalled(duration, culprit));
        }

        // With loss on all links, single stalls are charged at random, so a member is rejected only if its total is
        // also more than four times the median.
        let levels = self.leases.active().map(|(node, _)| (scene.peers[node].budget.level_at(now), node));
        let outliers = verdict::outliers(levels.collect(), 4);
        exhausted.retain(|node| outliers.contains(node));

        // Nodes that were cut off together are removed together or not at all. Otherwise the clients on one of them
        // would see another leave, although the two are still connected.
        if exhausted.len() != charged.len() {
            return;
        }
        if !self.can_spare(&exhausted, scene) || !scene.env.rules.on(Mutation::StallBudget) {
            return;
        }
        for node in exhausted {
            let (count, total) = scene.peers[node].budget.charges(stall.end());
            self.reject(node, Cause::StallBudget { count, total }, now, scene.outputs);
        }
    }

    /// Ends a stall that has reached the stall limit, by rejecting the member that causes it or by forming a new ring.
    pub(super) fn enforce_limit(&mut self, terms: Terms, scene: &mut Scene<'_>) -> Option<Demand> {
        let now = scene.env.now;
        let waited = self.stalls.waited(now);
        let forming = self.formation_time(terms, scene);

        if let Some(node) = self.culprit(terms, scene) {
            let is_overdue = waited >= self.stall_timeout(node, terms, scene) + forming;
            if is_overdue && self.may_blame(node, scene) {
                self.reject(node, Cause::StallLimit(waited), now, scene.outputs);
                return None;
            }
        }

        let limit = terms.stall_limit + self.leases.raised() + LIMIT_MARGIN + forming;
        let guests = Vec::from_iter(self.leases.active().map(|(node, _)| node).filter(|node| scene.is_guest(*node)));
        if waited < limit || self.may_end_by_itself(limit, &guests, terms, scene) {
            return None;
        }

        if let Some((node, stalled)) = self.weakest(limit, scene) {
            if guests.is_empty() {
                self.reject(node, Cause::StallLimit(stalled), now, scene.outputs);
                return None;
            }
        }

        self.stalls.restart_wait(now);
        let text = format!("The ring has made no progress for {} ms; forming a new ring", waited.as_millis());
        log(scene.outputs, LogLevel::Warning, text);
        if guests.is_empty() {
            let demand =
                if *scene.state == State::Gather { Demand::Refuse } else { Demand::Gather(GatherReason::StallLimit) };
            return Some(demand);
        }

        // Reject the nodes that a merge was admitting (its guests): another attempt with the same nodes could stall
        // just as long.
        for guest in guests {
            self.reject(guest, Cause::Omitted, now, scene.outputs);
        }
        None
    }

    /// The time that is added to the stall limit while a ring forms. The ring delivers nothing meanwhile, and on a slow
    /// path it can take longer than any timeout to form.
    fn formation_time(&self, terms: Terms, scene: &Scene<'_>) -> Span {
        // The late answers of a daemon that hangs say nothing about its path.
        let running = self.leases.active().filter(|(_, member)| !member.is_hung(terms, scene.env.now));
        let delays = Span(running.map(|(node, _)| scene.peers[node].contact.round_trip.limit().0).sum());
        if *scene.state == State::Settled {
            Span::ZERO
        } else {
            delays * FORMATION_DELAYS
        }
    }

    /// Whether a stall that has reached the `limit` may still end without this node forming a new ring.
    fn may_end_by_itself(&self, limit: Span, guests: &[NodeId], terms: Terms, scene: &Scene<'_>) -> bool {
        let now = scene.env.now;
        let has_token = now.since(self.leases.visit()) < terms.stall_limit;
        let is_advancing = has_token && now.since(self.newest.seen) < terms.stall_limit;
        match scene.state {
            // A member that receives the token but no data leaves by itself.
            State::Settled => has_token,
            State::Commit(_) | State::Synchronizing => is_advancing,
            // The same members would send all copies again from the start, so only a ring with guests gains by giving
            // up a long recovery.
            State::Recovery { .. } => is_advancing && guests.is_empty(),
            State::Gather => {
                if self.anyone_says(flag::WAITING, scene) || self.has_conflict() {
                    return true;
                }
                // Give the other members time to reject a node first.
                if self.stalls.waited(now) < limit + LIMIT_MARGIN {
                    return true;
                }
                // The gather can be much younger than the stall, and its members need their own time to agree.
                scene.round.is_younger_than(terms.round(), now)
            }
            State::Idle | State::Left => false,
        }
    }

    /// For how long `node` may stall the ring. The stall limit protects a node as soon as clients can have seen it as a
    /// member, which is when its ring is installed. Before that, a guest gets only the failure timeout. Until a merged
    /// ring counts its votes, this node's clients may still have quorum in a ring without that node. Rejecting the node
    /// then takes nothing from those clients, and may happen sooner.
    fn stall_timeout(&self, node: NodeId, terms: Terms, scene: &Scene<'_>) -> Span {
        let base = if scene.is_guest(node) { terms.timeout } else { terms.stall_limit };
        let full = base + self.leases.raised() + LIMIT_MARGIN;

        let has_counted_votes = self.counted == self.leases.ring;
        if !has_counted_votes && scene.rule.has_quorum_without(node) {
            full.min(terms.admission())
        } else {
            full
        }
    }

    /// The member that causes the current stall. If the other members have answered all requests, a single miss makes
    /// an outlier, so its misses must also explain a good part of the wait. If synchronization produces no more frames
    /// and only one member's barrier message is missing, that member is blamed instead.
    fn culprit(&self, terms: Terms, scene: &Scene<'_>) -> Option<NodeId> {
        let now = scene.env.now;
        let is_chargeable = self.stalls.current().is_some_and(|stall| stall.is_chargeable());
        let explains_stall = |node: NodeId| {
            let wait = self.stall_timeout(node, terms, scene).min(terms.timeout);
            self.leases.get(node).is_some_and(|member| member.responses.waited(now) >= wait / 4)
        };
        if let Some(&worst) = self.leases.culprits(4, now).first() {
            if is_chargeable && explains_stall(worst) {
                return Some(worst);
            }
        }

        let is_stuck = *scene.state == State::Synchronizing && now.since(self.newest.seen) >= terms.stall_limit;
        match self.sync.missing[..] {
            [node] if is_stuck && self.leases.is_active(node) => Some(node),
            _ => None,
        }
    }

    /// Whether the members are a majority without `node`, and at least half of the others report the stall too.
    fn may_blame(&self, node: NodeId, scene: &Scene<'_>) -> bool {
        let (stalled, others) = self.witnesses(node);
        2 * stalled >= others.max(1) && self.can_spare(&[node], scene)
    }

    /// The member to reject, and the length of the stall, if the stall has lasted twice the `limit`, so that a new ring
    /// has not helped. The same members could then form rings forever: a path can pass most requests and yet drop the
    /// bursts of a recovery. Any misses in this stall therefore count, and so do the votes of the nodes that wait to
    /// join or to return. In a ring of two, neither member can tell which end is at fault, so either may reject the
    /// other.
    fn weakest(&self, limit: Span, scene: &Scene<'_>) -> Option<(NodeId, Span)> {
        let now = scene.env.now;
        let stall = self.stalls.current()?;
        let duration = stall.duration();
        if !stall.is_chargeable() || duration < limit * 2 {
            return None;
        }

        // `outliers` compares spans, but only by their ratios, so a count of misses can take their place.
        let mut losses = Vec::new();
        for (node, member) in self.leases.active() {
            let loss = if member.responses.has_missed_within(duration, now) { member.responses.loss() } else { 0 };
            losses.push((Span(loss.into()), node));
        }
        let node = *verdict::outliers(losses, 4).first()?;

        let (stalled, others) = self.witnesses(node);
        let is_confirmed = 2 * stalled >= others;
        let mut next_ring = BTreeSet::from_iter(self.with_substitutes(node, scene));
        next_ring.extend(self.former_members_waiting(scene));
        if !is_confirmed || !scene.rule.is_majority(next_ring) {
            return None;
        }
        Some((node, duration))
    }

    /// The rejected members that have settled on a ring of their own, and answer reliably. They cannot become
    /// candidates before the change that removes them is complete. In a stall, they get a request in every tick, and
    /// at least in every ninth unless their path keeps losing. `RECENTLY` covers that whatever the timeouts are,
    /// because a tick has a fixed maximum.
    fn former_members_waiting(&self, scene: &Scene<'_>) -> Vec<NodeId> {
        let mut nodes = self.leases.nodes(|member| member.rejected.is_some() && member.flags & flag::SETTLED != 0);
        nodes.retain(|node| {
            let contact = &scene.peers[*node].contact;
            let has_answered_recently = scene.env.now.since(contact.answered) <= RECENTLY + contact.delay();
            has_answered_recently && self.leases.terms.is_some_and(|terms| !contact.keeps_losing(terms))
        });
        nodes
    }

    /// How many of the active members other than `node` report a stall, and how many such members there are.
    fn witnesses(&self, node: NodeId) -> (usize, usize) {
        let others = || self.leases.active().filter(|(other, _)| *other != node);
        let stalled = others().filter(|(_, member)| member.flags & flag::STALLED != 0).count();
        (stalled, others().count())
    }
}
