//! The stall budget, for clusters that switch it on. A node may be removed once it has caused three or more stalls that
//! total 20 s. A node that keeps stalling the ring half of the time must be removed within 90 s, if the other nodes are
//! a majority.

use std::time::Duration;

use crate::run::{length, overlap, seconds, Period, Run, SHORTEST_STALL};

/// With the default failure timeout, stalls that total less than this must not cause a removal.
const BUDGET: Duration = Duration::from_secs(20);
/// This many stalls must not cause a removal either, whatever their length.
const FREE_STALLS: usize = 2;
/// The longest time for which a member may stall the ring half of the time. A failure timeout above the default extends
/// this limit in proportion.
const STALLING_LIMIT: Duration = Duration::from_secs(90);
/// That limit does not hold for short stalls (`docs/reference/LIMITS.md`). Only a gap of this length proves a stall of
/// 0.75 s, because the clients' messages are 0.25 s apart.
const CHARGED_GAP: Duration = Duration::from_secs(1);

/// Checks that no member stalls the ring for too long.
pub fn check(run: &Run<'_>) -> Option<String> {
    if !run.cluster.stall_budget {
        return None;
    }
    let limit = run.cluster.scaled(STALLING_LIMIT).max(STALLING_LIMIT);
    for (witness, node) in run.cluster.all().pairs().filter(|(witness, node)| witness != node) {
        // On a very slow ring every rotation is a stall, so count only the stalls that a current or recent fault of
        // `node` can have caused.
        let mut stalls = run.stalls(witness);
        stalls.retain(|stall| length(stall) >= CHARGED_GAP && run.causes(stall).involve(node));
        let periods = stalls.iter().map(|stall| stall.start..stall.start + limit);
        for period in periods.filter(|period| period.end <= run.scenario.end()) {
            // Count only stalls that end within the period. One that continues may come from a silent node, which has
            // its own timeout.
            let ended = stalls.iter().filter(|stall| period.start <= stall.start && stall.end <= period.end);
            let stalled: Duration = ended.clone().map(length).sum();
            if ended.count() > FREE_STALLS && 2 * stalled >= limit && is_kept_and_to_blame(run, witness, node, &period)
            {
                return Some(format!(
                    "node {node} stalls the ring for {} of the {} starting at {}, but is not removed",
                    seconds(stalled),
                    seconds(limit),
                    seconds(period.start)
                ));
            }
        }
    }
    None
}

/// Whether `witness` keeps `node` in its ring throughout the period, although `node` accounts for all faults of that
/// period and the other members are a majority. If the fault is a bad link, either of its ends accounts for it.
fn is_kept_and_to_blame(run: &Run<'_>, witness: usize, node: usize, period: &Period) -> bool {
    let Some(view) = run.view_at(witness, period.start).filter(|view| view.members.contains(node)) else {
        return false;
    };
    let votes = |nodes: crate::Nodes| run.cluster.quorum.votes_of(nodes);
    let device = u32::from(run.cluster.quorum.device.is_some());
    2 * votes(view.members.without(node)) > votes(run.cluster.all()) + device
        && !run.record(witness).departures.iter().any(|(at, _)| period.contains(at))
        && run.causes(period).single().is_some_and(|explanations| {
            explanations.iter().any(|blamed| blamed.contains(node))
                && explanations.iter().any(|blamed| !blamed.contains(witness))
        })
}

/// Whether `node` has used up its stall budget by `time`. A stall counts if it began before `time` and `node` can have
/// caused it.
pub fn has_used_up_budget(run: &Run<'_>, node: usize, time: Duration) -> bool {
    run.cluster.stall_budget
        && run.cluster.all().without(node).iter().any(|witness| {
            let mut stalls = run.stalls(witness);
            stalls.retain(|stall| stall.start < time && run.conditions.faults(stall.clone()).involve(node));
            // Also count faults that are too brief for the clients' messages to reveal as stalls.
            let faults = run.conditions.spans(Duration::ZERO..time, |state| state.is_impaired(node));
            let is_unseen = |fault: &Period| stalls.iter().all(|stall| overlap(stall, fault).is_zero());
            let brief = Vec::from_iter(faults.into_iter().filter(|it| length(it) < SHORTEST_STALL && is_unseen(it)));
            stalls.extend(brief);
            stalls.len() > FREE_STALLS && stalls.iter().map(length).sum::<Duration>() >= run.cluster.scaled(BUDGET)
        })
}
