//! The [`Monitor`]'s two limits on stalls: the budget of each member, and the length of a single stall.

use evensong_proto::ids::NodeId;

use super::{Monitor, Scene};
use crate::observation::Observation;
use crate::output::LogLevel;
use crate::ring::env::log;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::stall::{Stall, UNCHARGED};
use crate::ring::membership::state::{Demand, State};
use crate::ring::membership::table::Member;
use crate::ring::membership::verdict;
use crate::ring::mutation::Mutation;
use crate::ring::notices;
use crate::ring::terms::Terms;
use crate::time::Span;
use crate::wire::status::flag;

/// The stall limit is counted from the last progress, which precedes a member's last frame.
const LIMIT_MARGIN: Span = Span::from_millis(1000);

impl Monitor {
    /// Charges a stall that has ended, and removes a member that has used up its budget with it.
    pub(super) fn settle(&mut self, stall: Stall, scene: &mut Scene<'_>) {
        let (now, duration) = (scene.env.now, stall.duration());
        // On a slow ring every rotation is a stall, and a member must not pay for the requests of an earlier one.
        let is_innocent = |it: &&mut Member| !it.responses.has_missed_within(now.since(stall.end()) + duration, now);
        self.leases.all_mut().map(|(_, it)| it).filter(is_innocent).for_each(|it| it.responses.excuse(now));
        let charged = if stall.is_chargeable() { self.leases.culprits(2, now) } else { Vec::new() };
        scene.outputs.push_back(Observation::Stall { duration, charged: charged.clone() }.into());
        let mut exhausted = Vec::new();
        for (node, member) in self.leases.active().filter(|(node, _)| charged.contains(node)) {
            // The other members must have seen enough to take this node's side.
            if scene.peers.entry(node).budget.charge(duration - UNCHARGED, scene.env.stall_budget(), stall.end())
                && member.responses.is_evidently_faulty()
            {
                exhausted.push(node);
            }
        }
        let culprit = charged.first().map(|node| (*node, scene.peers[*node].budget.charges(stall.end())));
        if self.leases.worst_wait(now) > Span::ZERO {
            log(scene.outputs, LogLevel::Warning, notices::stalled(duration, culprit));
        }
        // Under loss on all links, single stalls are charged at random.
        let levels = self.leases.active().map(|(node, _)| (scene.peers[node].budget.charges(now).1, node));
        let outliers = verdict::outliers(levels.collect(), 4);
        exhausted.retain(|node| outliers.contains(node));
        // Nodes that were cut off together leave together, or they would see each other leave.
        let can_spare = self.can_spare(&exhausted, scene) && scene.env.rules.on(Mutation::StallBudget);
        for node in exhausted.into_iter().filter(|_| can_spare) {
            let (count, total) = scene.peers[node].budget.charges(stall.end());
            self.reject(node, Cause::Stalls { count, total }, now, scene.outputs);
        }
    }

    /// Whether the rest is a majority without these members.
    pub(super) fn can_spare(&self, nodes: &[NodeId], scene: &Scene<'_>) -> bool {
        let rest = self.leases.active().map(|(node, _)| node).filter(|node| !nodes.contains(node));
        scene.rule.is_majority(rest.chain([scene.env.me]))
    }

    /// Ends a stall that has reached the limit although the token passes or all members answer.
    pub(super) fn enforce_limit(&mut self, terms: Terms, scene: &mut Scene<'_>) -> Option<Demand> {
        let (now, waited) = (scene.env.now, self.stalls.waited(scene.env.now));
        if waited < terms.stall_limit + LIMIT_MARGIN {
            return None;
        }
        let is_stuck = *scene.state == State::Synchronizing && now.since(self.high.1) >= terms.stall_limit;
        let stuck = match self.sync.missing[..] {
            [node] if is_stuck && self.leases.is_active(node) => Some(node),
            _ => None,
        };
        let is_shared = |node: &NodeId| {
            let witnesses = || self.leases.active().filter(|(other, _)| other != node);
            2 * witnesses().filter(|(_, it)| it.flags & flag::STALLED != 0).count() >= witnesses().count().max(1)
        };
        let is_chargeable = self.stalls.current().is_some_and(|stall| stall.is_chargeable());
        let is_faulty = |node: &NodeId| self.leases.get(*node).is_some_and(|it| it.responses.is_evidently_faulty());
        let culprit =
            self.leases.culprits(4, now).first().copied().filter(|it| is_chargeable && is_faulty(it)).or(stuck);
        if let Some(node) = culprit.filter(|node| is_shared(node) && self.can_spare(&[*node], scene)) {
            self.reject(node, Cause::Stalls { count: 1, total: waited }, now, scene.outputs);
            return None;
        }
        let has_token = now.since(self.leases.visit()) < terms.stall_limit;
        let demand = match scene.state {
            // A member that receives the token but no data leaves by itself.
            State::Settled if has_token => return None,
            State::Commit(_) | State::Recovery { .. } | State::Synchronizing
                if has_token && now.since(self.high.1) < terms.stall_limit =>
            {
                return None
            }
            State::Gather if self.anyone_says(flag::WAITING, scene) || self.reports().next().is_some() => return None,
            // The other members' verdicts come first.
            State::Gather if waited < terms.stall_limit + LIMIT_MARGIN * 2 => return None,
            State::Gather => Demand::Refuse,
            _ => Demand::Gather,
        };
        self.stalls.restart_wait(now);
        let text = format!("The ring has made no progress for {} ms; forming a new ring", waited.as_millis());
        log(scene.outputs, LogLevel::Warning, text);
        // Another attempt with the same guests could stall just as long.
        let guests = Vec::from_iter(self.leases.active().map(|(node, _)| node).filter(|node| scene.is_guest(*node)));
        guests.iter().for_each(|guest| self.reject(*guest, Cause::Omitted, now, scene.outputs));
        guests.is_empty().then_some(demand)
    }
}
