//! The [`Monitor`]'s two limits on stalls, which are periods in which the ring cannot deliver.
//!
//! The *stall budget* (see `budget`) limits the total of the stalls charged to one member. The *stall limit* bounds the
//! length of a single stall. It is needed because no lease expires while the token still passes or all members answer
//! status requests. A guest can be given up sooner, because the ring has quorum without it.

use std::collections::BTreeSet;

use evensong_proto::ids::NodeId;

use super::{Monitor, Scene, RECENTLY};
use crate::observation::Observation;
use crate::output::LogLevel;
use crate::ring::env::log;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::contact::stall::Stall;
use crate::ring::membership::contact::verdict;
use crate::ring::membership::lease::Member;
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
        let (now, duration) = (scene.env.now, stall.duration());
        // On a slow ring every rotation is a stall, so a member's waiting time may come from an earlier stall. Reset
        // that time if the member has missed no status request in this stall.
        let is_innocent = |it: &&mut Member| !it.responses.has_missed_within(now.since(stall.end()) + duration, now);
        self.leases.all_mut().map(|(_, it)| it).filter(is_innocent).for_each(|it| it.responses.excuse(now));
        // A member is charged if it has kept this node waiting more than twice as long as the median member.
        let charged = if stall.is_chargeable() { self.leases.culprits(2, now) } else { Vec::new() };
        scene.outputs.push_back(Observation::Stall { duration, charged: charged.clone() }.into());
        let mut exhausted = Vec::new();
        for (node, member) in self.leases.active().filter(|(node, _)| charged.contains(node)) {
            // Reject a member only if it has missed enough requests that the other members will have seen the fault
            // too.
            if scene.peers.entry(node).budget.charge(stall.cost(), scene.env.stall_budget(), stall.end())
                && member.responses.is_evidently_faulty()
            {
                exhausted.push(node);
            }
        }
        let culprit = charged.first().map(|node| (*node, scene.peers[*node].budget.charges(stall.end())));
        if self.leases.worst_wait(now) > Span::ZERO {
            log(scene.outputs, LogLevel::Warning, notices::stalled(duration, culprit));
        }
        // With loss on all links, single stalls are charged at random, so a member is rejected only if its total is
        // also more than four times the median.
        let levels = self.leases.active().map(|(node, _)| (scene.peers[node].budget.charges(now).1, node));
        let outliers = verdict::outliers(levels.collect(), 4);
        exhausted.retain(|node| outliers.contains(node));
        // Nodes that were cut off together are removed together or not at all. Otherwise the clients on one of them
        // would see another leave, although the two are still connected.
        let are_all = exhausted.len() == charged.len();
        if !are_all || !self.can_spare(&exhausted, scene) || !scene.env.rules.on(Mutation::StallBudget) {
            return;
        }
        for node in exhausted {
            let (count, total) = scene.peers[node].budget.charges(stall.end());
            self.reject(node, Cause::StallBudget { count, total }, now, scene.outputs);
        }
    }

    /// Ends a stall that has reached the stall limit, by rejecting the member that causes it or by forming a new ring.
    pub(super) fn enforce_limit(&mut self, terms: Terms, scene: &mut Scene<'_>) -> Option<Demand> {
        let (now, waited) = (scene.env.now, self.stalls.waited(scene.env.now));
        // A ring delivers nothing while it forms, which on a slow path can take longer than any timeout. The late
        // answers of a daemon that hangs say nothing about its path.
        let delays = Span(
            self.leases
                .active()
                .filter(|(_, it)| !it.is_hung(terms, now))
                .map(|(node, _)| scene.peers[node].contact.round_trip.limit().0)
                .sum(),
        );
        let forming = if *scene.state == State::Settled { Span::ZERO } else { delays * FORMATION_DELAYS };
        let is_overdue = |node: &NodeId| waited >= self.patience(*node, terms, scene) + forming;
        if let Some(node) = self.culprit(terms, scene).filter(|node| is_overdue(node) && self.may_blame(*node, scene)) {
            self.reject(node, Cause::StallLimit(waited), now, scene.outputs);
            return None;
        }
        let limit = terms.stall_limit + self.leases.raised() + LIMIT_MARGIN + forming;
        let has_token = now.since(self.leases.visit()) < terms.stall_limit;
        let is_advancing = has_token && now.since(self.newest.seen) < terms.stall_limit;
        let guests = Vec::from_iter(self.leases.active().map(|(node, _)| node).filter(|node| scene.is_guest(*node)));
        let demand = match scene.state {
            _ if waited < limit => return None,
            // A member that receives the token but no data leaves by itself.
            State::Settled if has_token => return None,
            State::Commit(_) | State::Synchronizing if is_advancing => return None,
            // The same members would send all copies again from the start, so only a ring with guests gains by giving
            // up a long recovery.
            State::Recovery { .. } if is_advancing && guests.is_empty() => return None,
            State::Gather if self.anyone_says(flag::WAITING, scene) || self.reports().next().is_some() => return None,
            // Give the other members time to reject a node first.
            State::Gather if waited < limit + LIMIT_MARGIN => return None,
            // The gather can be much younger than the stall, and its members need their own time to agree.
            State::Gather if scene.round.is_younger_than(terms.round(), now) => return None,
            State::Gather => Demand::Refuse,
            _ => Demand::Gather,
        };
        if let Some((node, stalled)) = self.weakest(limit, scene).filter(|_| guests.is_empty()) {
            self.reject(node, Cause::StallLimit(stalled), now, scene.outputs);
            return None;
        }
        self.stalls.restart_wait(now);
        let text = format!("The ring has made no progress for {} ms; forming a new ring", waited.as_millis());
        log(scene.outputs, LogLevel::Warning, text);
        // Reject the nodes that a merge was admitting (its guests): another attempt with the same nodes could stall
        // just as long.
        guests.iter().for_each(|guest| self.reject(*guest, Cause::Omitted, now, scene.outputs));
        guests.is_empty().then_some(demand)
    }

    /// For how long `node` may stall the ring. The stall limit protects members, so a node that is still joining gets
    /// only the failure timeout. While a merged ring forms, this node's clients may still have quorum in a ring without
    /// that node. Giving it up then takes nothing from them, and may come sooner.
    fn patience(&self, node: NodeId, terms: Terms, scene: &Scene<'_>) -> Span {
        let is_joining = self.leases.get(node).is_some_and(|it| self.is_joining(it));
        let full = if is_joining { terms.timeout } else { terms.stall_limit } + self.leases.raised() + LIMIT_MARGIN;
        match *scene.state != State::Settled && scene.rule.has_quorum_without(node) {
            true => full.min(terms.admission()),
            false => full,
        }
    }

    /// The member that causes the current stall. If the other members have answered all requests, a single miss makes
    /// an outlier, so its misses must also explain a good part of the wait. If synchronization produces no more frames
    /// and only one member's barrier message is missing, that member is blamed instead.
    fn culprit(&self, terms: Terms, scene: &Scene<'_>) -> Option<NodeId> {
        let now = scene.env.now;
        let is_chargeable = self.stalls.current().is_some_and(|stall| stall.is_chargeable());
        let explains = |node: &NodeId| {
            let wait = self.patience(*node, terms, scene).min(terms.timeout);
            self.leases.get(*node).is_some_and(|it| it.responses.waited(now) >= wait / 4)
        };
        let is_stuck = *scene.state == State::Synchronizing && now.since(self.newest.seen) >= terms.stall_limit;
        let stuck = match self.sync.missing[..] {
            [node] if is_stuck && self.leases.is_active(node) => Some(node),
            _ => None,
        };
        self.leases.culprits(4, now).first().copied().filter(|node| is_chargeable && explains(node)).or(stuck)
    }

    /// Whether the members are a majority without `node`, and at least half of the others report the stall too.
    fn may_blame(&self, node: NodeId, scene: &Scene<'_>) -> bool {
        let (stalled, others) = self.witnesses(node);
        2 * stalled >= others.max(1) && self.can_spare(&[node], scene)
    }

    /// The member to give up, and the length of the stall, if that is twice the `limit` so that a new ring has not
    /// helped. The same members could then form rings forever: a path can pass most requests and yet drop the bursts of
    /// a recovery. Any misses in this stall therefore count, and so do the votes of the nodes that wait to join or to
    /// return. In a ring of two, nobody can tell which end is at fault, so either member may give up the other.
    fn weakest(&self, limit: Span, scene: &Scene<'_>) -> Option<(NodeId, Span)> {
        let now = scene.env.now;
        let stall = self.stalls.current().filter(|stall| stall.is_chargeable() && stall.duration() >= limit * 2)?;
        let loss = |it: &Member| it.responses.loss() * u32::from(it.responses.has_missed_within(stall.duration(), now));
        let losses = self.leases.active().map(|(node, it)| (Span(loss(it).into()), node));
        let node = *verdict::outliers(losses.collect(), 4).first()?;
        let (stalled, others) = self.witnesses(node);
        let ring =
            BTreeSet::from_iter([self.with_substitutes(node, scene), self.former_members_waiting(scene)].concat());
        (2 * stalled >= others && scene.rule.is_majority(ring)).then_some((node, stall.duration()))
    }

    /// The rejected members that have settled on a ring of their own, and answer reliably. They cannot become
    /// candidates before the change that removes them is complete. In a stall, they get a request in every tick, and
    /// at least in every ninth unless their path keeps losing. `RECENTLY` covers that whatever the timeouts are,
    /// because a tick has a fixed maximum.
    fn former_members_waiting(&self, scene: &Scene<'_>) -> Vec<NodeId> {
        let mut nodes = self.leases.nodes(|it| it.rejected.is_some() && it.flags & flag::SETTLED != 0);
        nodes.retain(|node| {
            let contact = scene.peers[*node].contact;
            scene.env.now.since(contact.answered) <= RECENTLY + contact.delay()
                && self.leases.terms.is_some_and(|terms| !contact.keeps_losing(terms))
        });
        nodes
    }

    /// How many of the active members other than `node` report a stall, and how many such members there are.
    fn witnesses(&self, node: NodeId) -> (usize, usize) {
        let others = || self.leases.active().filter(|(other, _)| *other != node);
        (others().filter(|(_, it)| it.flags & flag::STALLED != 0).count(), others().count())
    }
}
