//! The property "no needless absence": a node that has two-way contact with all members rejoins within 3 s.
//!
//! A node that has used up its stall budget (three or more stalls of the ring that total 20 s) may be kept out until it
//! has had contact for 15 s. No node may be kept waiting if the ring needs its vote for quorum, or is about to need it.

use std::time::Duration;

use super::removal::has_used_up_budget;
use super::GAP_MARGIN;
use crate::history::View;
use crate::nodes::Nodes;
use crate::run::{length, overlap, seconds, Period, Run};

/// A node must have rejoined after this much contact.
pub const BACK_WITHIN: Duration = Duration::from_secs(3);
/// The same for a node that has used up its stall budget.
pub const LONGEST_WAIT: Duration = Duration::from_secs(15);

pub fn check(run: &Run<'_>) -> Option<String> {
    let periods = run.periods();
    let mut pairs = run.cluster.all().pairs().filter(|(member, node)| member != node);
    let late = pairs.find_map(|(member, node)| check_pair(run, &periods, member, node));
    late.or_else(|| run.cluster.all().iter().find_map(|node| check_quorum(run, node)))
}

/// Finds a loss of quorum that a node's ring would have avoided by admitting nodes that were already waiting.
fn check_quorum(run: &Run<'_>, node: usize) -> Option<String> {
    // Clusters with a quorum device are exempt, because the device takes its own time to move its vote.
    let losses = run.losses_of_quorum(node).into_iter().filter(|_| run.cluster.quorum.device.is_none());
    losses.filter(|loss| loss.start > BACK_WITHIN).find_map(|loss| {
        let since = loss.start - BACK_WITHIN;
        let before = run.view_at(node, since).filter(|view| view.quorate)?;
        let after = run.view_at(node, loss.end).filter(|view| view.quorate)?;
        let newcomers = after.members - before.members;
        let is_waiting = |newcomer: usize| run.view_at(newcomer, since).is_none_or(|view| !view.quorate);
        let is_avoidable = !newcomers.is_empty()
            && newcomers.iter().all(is_waiting)
            && run.conditions.during(since..loss.end).iter().all(|state| state.in_contact(after.members))
            && !after.members.iter().any(|member| may_have_old_promises(run, member, loss.start));
        is_avoidable.then(|| {
            format!("node {node} loses quorum at {}, although nodes {newcomers} were reachable", seconds(loss.start))
        })
    })
}

/// Whether a node's previous daemon has ended so recently that its promises (see the crate documentation) can still be
/// valid.
fn may_have_old_promises(run: &Run<'_>, node: usize, time: Duration) -> bool {
    let since = time.saturating_sub(run.cluster.failure() + GAP_MARGIN);
    run.conditions.during(since..time).windows(2).any(|pair| pair[0].runs(node) && pair[1].started(node).is_none())
}

/// Checks the time for which `node` is missing from the ring of `member`.
fn check_pair(run: &Run<'_>, periods: &[Period], member: usize, node: usize) -> Option<String> {
    // Both count how long `node` has been able to join. `undisturbed` restarts at any interruption. `total` restarts
    // only at a fault that involves `node`, or when `member` has no ring or has `node` in its ring.
    let (mut undisturbed, mut total) = (Duration::ZERO, Duration::ZERO);
    // The part of `undisturbed` that has passed since the ring lost quorum; zero while the ring has quorum.
    let mut inquorate_time = Duration::ZERO;
    for period in periods {
        let ring = run.view_at(member, period.start).filter(|ring| !ring.members.contains(node));
        let Some(ring) = ring.filter(|ring| can_join(run, ring, node, period.start)) else {
            (undisturbed, inquorate_time) = (Duration::ZERO, Duration::ZERO);
            if ring.is_none() || run.conditions.faults(period.start..period.start).involve(node) {
                total = Duration::ZERO;
            }
            continue;
        };
        let contact = length(period) - promise_wait(run, ring, node, period);
        undisturbed += contact;
        total += contact;
        inquorate_time = if ring.quorate { Duration::ZERO } else { inquorate_time + contact };
        // With `two_node` both rings are quorate, and either node can be the one that waits. A quorate `node` may
        // therefore also stay outside if it is `member` that has used up its stall budget.
        let may_wait = || {
            let is_quorate = run.view_at(node, period.start).is_some_and(|own| own.quorate);
            has_used_up_budget(run, node, period.start) || is_quorate && has_used_up_budget(run, member, period.start)
        };
        let is_late = inquorate_time > BACK_WITHIN || total > LONGEST_WAIT || undisturbed > BACK_WITHIN && !may_wait();
        if is_late {
            return Some(format!(
                "node {node} is still outside the ring {} at {}, after {} of two-way connectivity",
                ring.members,
                seconds(period.end),
                seconds(total)
            ));
        }
    }
    None
}

/// Whether `node` could join `ring`, which requires that it has contact with all members. If the node's own ring and
/// `ring` are both quorate, or both lack quorum, all members of the two rings must have contact with each other. The
/// result is false if the node is quorate and `ring` is not: the members of `ring` then count as the absent ones.
fn can_join(run: &Run<'_>, ring: &View, node: usize, time: Duration) -> bool {
    let companions = match run.view_at(node, time) {
        Some(own) if own.quorate && !ring.quorate => return false,
        Some(own) if own.quorate == ring.quorate => own.members,
        _ => Nodes::NONE,
    };
    run.conditions.at(time).in_contact(ring.members | Nodes::one(node) | companions)
}

/// The part of `period` in which a ring without quorum may be waiting for old promises to expire. Those are the
/// promises that a restarted daemon has inherited from its predecessor.
fn promise_wait(run: &Run<'_>, ring: &View, node: usize, period: &Period) -> Duration {
    match ring.quorate {
        true => Duration::ZERO,
        false => overlap(period, &(Duration::ZERO..run.promises_end(ring.members | Nodes::one(node), period.start))),
    }
}
