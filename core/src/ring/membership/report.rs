//! Queries of the membership state, for the rest of the node and for status and health reports.
//!
//! The parent module defines the terms lease, promise and stall, and `admission` explains probation.

use evensong_proto::ids::NodeId;

use super::totem::state::State;
use super::Membership;
use crate::health::{Disruptions, Fault, Standing};
use crate::ring::terms::Terms;
use crate::ring::token_sender::Pace;
use crate::stats::RingCounters;
use crate::time::{Instant, Span};

impl Membership {
    /// The timeouts that the members of the last ring to reach recovery have agreed on, if that ring is leased.
    pub fn terms(&self) -> Option<Terms> {
        self.negotiation.terms
    }

    /// Whether this node must tell its clients that it is not quorate.
    #[inline]
    pub fn suspends_quorum(&self) -> bool {
        self.monitor.leases.suspends_quorum()
    }

    /// What the statuses show about the path of a token that this node sends to `successor`. A round trip
    /// counts if it was measured after `since`.
    pub fn pace(&self, successor: NodeId, since: Instant, now: Instant) -> Pace {
        let round_trip_to = |node: NodeId| self.peers[node].contact.current_round_trip(since, now);
        let longest = self.monitor.leases.active().map(|(node, _)| round_trip_to(node)).max();
        Pace { backoff: self.peers[successor].contact.backoff, round_trip: longest.unwrap_or_default() }
    }

    /// Whether the ring is leased and has at least two other members, which are a majority without this node.
    pub fn is_spare(&self, me: NodeId) -> bool {
        let others = self.members.iter().copied().filter(|node| *node != me);
        self.is_closed() && self.members.len() > 2 && self.rule.is_majority(others)
    }

    /// The `config_version` that a foreign ring with a majority has reported, if it is higher than this node's. Only
    /// reports from before this daemon's first ring with other nodes count.
    #[inline]
    pub fn newer_config(&self) -> Option<u64> {
        self.admission.newer_config
    }

    /// Whether the ring has stalled, and a member leaves its status requests unanswered.
    pub fn awaits_member(&self, now: Instant) -> bool {
        if !self.is_closed() || !self.monitor.stalls.is_stalled(now) {
            return false;
        }
        let leases = &self.monitor.leases;
        let is_missing = |node: &NodeId| leases.get(*node).is_some_and(|member| member.responses.is_missing());
        leases.unresponsive(now).iter().any(is_missing)
    }

    /// The members that keep the ring from running, or why no ring is installed.
    pub fn fault(&self, me: NodeId, now: Instant) -> Option<Fault> {
        if let Some(reprieve) = self.reprieve(me, now) {
            return Some(Fault::AwaitsReturn { nodes: reprieve.awaited, remaining: reprieve.until.since(now) });
        }

        let leases = &self.monitor.leases;
        let nodes = leases.unresponsive(now);
        let removal_of = |node: &NodeId| leases.get(*node).map(|member| leases.silent_at(*node, member));
        let last_removal = nodes.iter().filter_map(removal_of).max().unwrap_or(now);
        if self.is_closed() && !nodes.is_empty() {
            return Some(Fault::Unresponsive { nodes, remaining: last_removal.since(now) });
        }

        match &self.state {
            State::Gather => Some(Fault::NoConsensus(self.round.awaited(me).collect())),
            State::Commit(members) | State::Recovery { members, .. } => Some(Fault::NotInstalled(members.clone())),
            State::Synchronizing | State::Settled | State::Idle | State::Left => None,
        }
    }

    /// The wait that keeps this node from having quorum: for promises to absent nodes, or for the discovery of nodes.
    pub fn withholding(&self, now: Instant) -> Option<Fault> {
        let could_gain_quorum = self.rule.lacks_quorum() && self.rule.could_be_quorate(&self.members);
        let discovery_left = self.discovery_left(now);
        match self.monitor.leases.withholds_until() {
            Some(until) if could_gain_quorum => Some(Fault::Withheld(until.since(now))),
            _ if discovery_left > Span::ZERO => Some(Fault::Discovering(discovery_left)),
            _ => None,
        }
    }

    /// Why running nodes, or this one, are not admitted. Probation counts as a fault only on a leased ring that has
    /// several members and a majority of the votes. Other rings impose only a short probation.
    pub fn exclusion(&self, now: Instant) -> Option<Fault> {
        let (nodes, times): (Vec<NodeId>, Vec<Span>) = self.peers.on_probation(now).into_iter().unzip();
        let own_probation = self.peers.iter().map(|(_, peer)| peer.candidacy.imposed(now)).max().unwrap_or_default();

        if let Some(fault) = self.peers.exclusion(now) {
            if self.discovery_left(now) == Span::ZERO {
                return Some(fault);
            }
        }
        if let Some(remaining) = times.into_iter().max() {
            if self.admission.is_protected() {
                return Some(Fault::Probation { nodes, remaining });
            }
        }
        if own_probation > Span::ZERO {
            return Some(Fault::OwnProbation(own_probation));
        }
        None
    }

    /// The members that have recently been charged for stalls, except rejected ones. On a leased ring with several
    /// members and a majority, the list also has the nodes on probation.
    pub fn standings(&self, now: Instant) -> Vec<Standing> {
        let mut standings = Vec::new();
        for (node, _) in self.monitor.leases.active() {
            let (stalls, stalled) = self.peers[node].budget.charges(now);
            if stalls > 0 {
                standings.push(Standing { node, stalls, stalled, probation: Span::ZERO });
            }
        }

        let on_probation = self.peers.on_probation(now);
        if self.admission.is_protected() {
            for (node, probation) in on_probation {
                standings.push(Standing { node, probation, ..Standing::default() });
            }
        }
        standings
    }

    #[inline]
    pub fn disruptions(&self) -> &Disruptions {
        &self.disruptions
    }

    pub fn disruptions_mut(&mut self) -> &mut Disruptions {
        &mut self.disruptions
    }

    pub fn counters(&self) -> RingCounters {
        self.counters
    }
}
