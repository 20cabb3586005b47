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
        let round_trips =
            self.monitor.leases.active().map(|(node, _)| self.peers[node].contact.current_round_trip(since, now));
        Pace { backoff: self.peers[successor].contact.backoff, round_trip: round_trips.max().unwrap_or_default() }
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
        let leases = &self.monitor.leases;
        let is_missing = |node: &NodeId| leases.get(*node).is_some_and(|member| member.responses.is_missing());
        self.is_closed() && self.monitor.stalls.is_stalled(now) && leases.unresponsive(now).iter().any(is_missing)
    }

    /// The members that keep the ring from running, or why no ring is installed.
    pub fn fault(&self, me: NodeId, now: Instant) -> Option<Fault> {
        if let Some(reprieve) = self.reprieve(me, now) {
            return Some(Fault::AwaitsReturn { nodes: reprieve.awaited, remaining: reprieve.until.since(now) });
        }
        let (leases, nodes) = (&self.monitor.leases, self.monitor.leases.unresponsive(now));
        let ends = nodes.iter().filter_map(|node| Some(leases.silent_at(*node, leases.get(*node)?)));
        let remaining = ends.max().unwrap_or(now).since(now);
        match &self.state {
            _ if self.is_closed() && !nodes.is_empty() => Some(Fault::Unresponsive { nodes, remaining }),
            State::Gather => Some(Fault::NoConsensus(self.round.awaited(me).collect())),
            State::Commit(members) | State::Recovery { members, .. } => Some(Fault::NotInstalled(members.clone())),
            State::Synchronizing | State::Settled | State::Idle | State::Left => None,
        }
    }

    /// The wait that keeps this node from having quorum: for promises to absent nodes, or for the discovery of nodes.
    pub fn withholding(&self, now: Instant) -> Option<Fault> {
        let matters = self.rule.lacks_quorum() && self.rule.could_be_quorate(&self.members);
        let withheld = self.monitor.leases.withholds_until().filter(|_| matters).map(|until| until.since(now));
        let discovery = Some(self.discovery_left(now)).filter(|left| *left > Span::ZERO);
        withheld.map(Fault::Withheld).or(discovery.map(Fault::Discovering))
    }

    /// Why running nodes, or this one, are not admitted. Probation counts as a fault only on a leased ring that has
    /// several members and a majority of the votes. Other rings impose only a short probation.
    pub fn exclusion(&self, now: Instant) -> Option<Fault> {
        let (nodes, times): (Vec<NodeId>, Vec<Span>) = self.peers.on_probation(now).into_iter().unzip();
        let remaining = times.into_iter().max().filter(|_| self.admission.is_protected());
        let own = self.peers.iter().map(|(_, peer)| peer.candidacy.imposed(now)).max().filter(|it| *it > Span::ZERO);
        let probation = remaining.map(|remaining| Fault::Probation { nodes, remaining });
        self.peers
            .exclusion(now)
            .filter(|_| self.discovery_left(now) == Span::ZERO)
            .or(probation)
            .or(own.map(Fault::OwnProbation))
    }

    /// The members that have recently been charged for stalls, except rejected ones. On a leased ring with several
    /// members and a majority, the list also has the nodes on probation.
    pub fn standings(&self, now: Instant) -> Vec<Standing> {
        let charged = self.monitor.leases.active().filter_map(|(node, _)| {
            let (stalls, stalled) = self.peers[node].budget.charges(now);
            (stalls > 0).then_some(Standing { node, stalls, stalled, probation: Span(0) })
        });
        let waiting = self.peers.on_probation(now).into_iter().filter(|_| self.admission.is_protected());
        charged.chain(waiting.map(|(node, probation)| Standing { node, probation, ..Standing::default() })).collect()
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
