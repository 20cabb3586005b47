//! Charges a stall that has ended to the members that caused it.
//!
//! If the operator has set a *stall budget* (see `budget`), a member whose stalls add up to it is rejected. `limits`
//! bounds the length of a single stall.

use evensong_proto::ids::NodeId;

use super::check::Check;
use super::scene::Scene;
use crate::observation::Observation;
use crate::output::LogLevel;
use crate::ring::env::log;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::contact::stall::Stall;
use crate::ring::membership::contact::verdict;
use crate::ring::membership::lease::WatchedRing;
use crate::ring::mutation::Mutation;
use crate::ring::notices;
use crate::time::{Instant, Span};

/// The members to which a stall was charged.
#[derive(Debug)]
pub struct Charges {
    count: usize,
    /// Those of them that have used up their budget, and are evidently faulty.
    exhausted: Vec<NodeId>,
}

/// Charges the `stall` to the members that caused it, and reports it.
pub fn charge(stall: Stall, check: &mut Check<'_>) -> Charges {
    let now = check.env.now;
    let duration = stall.duration();
    excuse_earlier_waits(stall, check.leases.watched_mut(), now);

    // A member is charged if it has kept this node waiting more than twice as long as the median member.
    let watched = check.leases.watched();
    let charged = if stall.is_chargeable() { watched.culprits(2, now) } else { Vec::new() };
    check.outputs.push_back(Observation::Stall { duration, charged: charged.clone() }.into());

    let mut exhausted = Vec::new();
    for (node, member) in watched.active().filter(|(node, _)| charged.contains(node)) {
        let budget = &mut check.peers.entry(node).budget;
        let is_exhausted = budget.charge(stall.cost(), check.env.stall_budget(), stall.end());
        // Reject a member only if it has missed enough requests that the other members will have seen the fault too.
        if is_exhausted && member.responses().is_evidently_faulty() {
            exhausted.push(node);
        }
    }

    if watched.worst_wait(now) > Span::ZERO {
        let culprit = charged.first().map(|node| (*node, check.peers[*node].budget.charges(stall.end())));
        log(check.outputs, LogLevel::Warning, notices::stalled(duration, culprit));
    }
    Charges { count: charged.len(), exhausted }
}

/// On a slow ring every rotation is a stall, so a member's waiting time may come from an earlier stall. That time is
/// reset if the member has missed no status request in this `stall`.
fn excuse_earlier_waits(stall: Stall, watched: &mut WatchedRing, now: Instant) {
    let since_stall_began = now.since(stall.end()) + stall.duration();
    for (_, member) in watched.all_mut() {
        if !member.responses().has_missed_within(since_stall_began, now) {
            member.responses_mut().excuse(now);
        }
    }
}

/// The members to reject, because the `charges` for this `stall` have used up their budget.
pub fn over_budget(scene: Scene<'_>, charges: &Charges, stall: Stall) -> Vec<(NodeId, Cause)> {
    // With loss on all links, single stalls are charged at random, so a member is rejected only if its total is also
    // more than four times the median.
    let levels = scene.watched().active().map(|(node, _)| (scene.peers[node].budget.level_at(scene.env.now), node));
    let outliers = verdict::outliers(levels.collect(), 4);
    let mut nodes = charges.exhausted.clone();
    nodes.retain(|node| outliers.contains(node));

    // Nodes that were cut off together are removed together or not at all. Otherwise the clients on one of them would
    // see another leave, although the two are still connected.
    if nodes.len() != charges.count {
        return Vec::new();
    }
    if !scene.can_spare(&nodes) || !scene.env.rules.on(Mutation::StallBudget) {
        return Vec::new();
    }

    let mut rejected = Vec::new();
    for node in nodes {
        let (count, total) = scene.peers[node].budget.charges(stall.end());
        rejected.push((node, Cause::StallBudget { count, total }));
    }
    rejected
}
