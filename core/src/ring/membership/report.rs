//! Reads the state of membership for the rest of the node, and for status and health reports.
//!
//! `membership` defines the terms lease, promise and stall, and `admission` explains probation.

use evensong_proto::ids::NodeId;

use super::decisions::reprieve;
use super::situation::Situation;
use super::totem::state::State;
use crate::debug::Suspension;
use crate::health::{Fault, Standing};
use crate::ring::token_sender::Pace;
use crate::time::{Instant, Span};

/// What the statuses show about the path of a token that this node sends to `successor`. A round trip
/// counts if it was measured after `since`.
pub fn pace(situation: Situation<'_>, successor: NodeId, since: Instant, now: Instant) -> Pace {
    let round_trip_to = |node: NodeId| situation.peers[node].contact.current_round_trip(since, now);
    let longest = situation.watched().active().map(|(node, _)| round_trip_to(node)).max();
    Pace { backoff: situation.peers[successor].contact.backoff, round_trip: longest.unwrap_or_default() }
}

/// Whether the ring is leased and has at least two other members, which are a majority without this node.
pub fn is_spare(situation: Situation<'_>, me: NodeId) -> bool {
    let others = situation.totem.members().iter().copied().filter(|node| *node != me);
    situation.totem.is_closed() && situation.totem.members().len() > 2 && situation.rule.is_majority(others)
}

/// Whether the ring has stalled, and a member leaves its status requests unanswered.
pub fn awaits_member(situation: Situation<'_>, now: Instant) -> bool {
    if !situation.totem.is_closed() || !situation.monitor.stalls().is_stalled(now) {
        return false;
    }
    let leases = situation.leases;
    let is_missing = |node: &NodeId| leases.watched().get(*node).is_some_and(|member| member.responses().is_missing());
    leases.watched().unresponsive(now).iter().any(is_missing)
}

/// The members that keep the ring from running, or why no ring is installed.
pub fn fault(situation: Situation<'_>, me: NodeId, now: Instant) -> Option<Fault> {
    if let Some(reprieve) = reprieve::running(situation, me, now) {
        return Some(Fault::AwaitsReturn { nodes: reprieve.awaited, remaining: reprieve.until.since(now) });
    }

    let leases = situation.leases;
    let nodes = leases.watched().unresponsive(now);
    let removal_of = |node: &NodeId| leases.watched().get(*node).map(|member| leases.silent_at(*node, member));
    let last_removal = nodes.iter().filter_map(removal_of).max().unwrap_or(now);
    if situation.totem.is_closed() && !nodes.is_empty() {
        return Some(Fault::Unresponsive { nodes, remaining: last_removal.since(now) });
    }

    match situation.totem.state() {
        State::Gather => Some(Fault::NoConsensus(situation.totem.round().awaited(me).collect())),
        State::Commit(members) | State::Recovery { members, .. } => Some(Fault::NotInstalled(members.clone())),
        State::Synchronizing | State::Settled | State::Idle | State::Left => None,
    }
}

/// The wait that keeps this node from having quorum: for promises to absent nodes, or for the discovery of nodes.
pub fn withholding(situation: Situation<'_>, now: Instant) -> Option<Fault> {
    let could_gain_quorum = situation.rule.lacks_quorum() && situation.rule.could_be_quorate(situation.totem.members());
    let discovery_left = situation.discovery_left(now);
    match situation.leases.withholds_until() {
        Some(until) if could_gain_quorum => Some(Fault::Withheld(until.since(now))),
        _ if discovery_left > Span::ZERO => Some(Fault::Discovering(discovery_left)),
        _ => None,
    }
}

/// Why running nodes, or this one, are not admitted. Probation counts as a fault only on a leased ring that has
/// several members and a majority of the votes. Other rings impose only a short probation.
pub fn exclusion(situation: Situation<'_>, now: Instant) -> Option<Fault> {
    let (nodes, times): (Vec<NodeId>, Vec<Span>) = situation.peers.on_probation(now).into_iter().unzip();
    let own_probation = situation.peers.iter().map(|(_, peer)| peer.candidacy.imposed(now)).max().unwrap_or_default();

    if let Some(fault) = situation.peers.exclusion(now) {
        if situation.discovery_left(now) == Span::ZERO {
            return Some(fault);
        }
    }
    if let Some(remaining) = times.into_iter().max() {
        if situation.admission.is_protected() {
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
pub fn standings(situation: Situation<'_>, now: Instant) -> Vec<Standing> {
    let mut standings = Vec::new();
    for (node, _) in situation.watched().active() {
        let (stalls, stalled) = situation.peers[node].budget.charges(now);
        if stalls > 0 {
            standings.push(Standing { node, stalls, stalled, probation: Span::ZERO });
        }
    }

    let on_probation = situation.peers.on_probation(now);
    if situation.admission.is_protected() {
        for (node, probation) in on_probation {
            standings.push(Standing { node, probation, ..Standing::default() });
        }
    }
    standings
}

/// Why this node suspends quorum, if it does.
pub fn suspension(situation: Situation<'_>, now: Instant) -> Option<Suspension> {
    let leases = situation.leases;
    if !leases.suspends_quorum() {
        None
    } else if let Some(until) = leases.withholds_until() {
        Some(Suspension::Withheld(until.since(now)))
    } else if leases.awaits_vote() {
        Some(Suspension::AwaitsDevice)
    } else {
        Some(Suspension::LeaseExpired)
    }
}
