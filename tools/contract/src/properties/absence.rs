//! The property "return": on a LAN, a node that has two-way contact with all members is back within 5 s, and is measured
//! against 3 s. A node that has used up a stall budget may be kept out until it has had contact for 15 s.
//!
//! Two further checks also apply outside the fault model: an operator's override acts at once, and no node is kept
//! waiting if the ring is about to need its vote.

use std::time::Duration;

use super::budget::has_used_up_budget;
use crate::exceptions::{arbiter_wait, is_removed_again, promises_end};
use crate::history::View;
use crate::model::{check_paths, Outside, MOST_LOSS};
use crate::nodes::Nodes;
use crate::run::{length, overlap, seconds, Period, Run};
use crate::state::State;

pub fn check(run: &Run<'_>) -> Option<String> {
    let periods = run.periods();
    let mut pairs = run.cluster.all().pairs().filter(|(member, node)| member != node);
    let late = pairs.find_map(|(member, node)| check_pair(run, &periods, member, node));
    late.or_else(|| run.cluster.all().iter().find_map(|node| check_final_quorum(run, node)))
}

/// Checks that a ring with a plain majority does not end the run without quorum, unless it may still be waiting.
fn check_final_quorum(run: &Run<'_>, node: usize) -> Option<String> {
    let (end, options) = (run.scenario.end(), run.cluster.quorum);
    let ring = run.view_at(node, end).filter(|view| !view.quorate && options.flags().next().is_none())?;
    let has_votes = |state: &State| state.has_quorum(ring.members, false) && state.in_contact(ring.members);
    let since = run.conditions.spans(ring.at..end, has_votes).pop().filter(|span| span.end == end)?.start;
    let due = since.max(promises_end(run, ring.members, since)) + run.return_time(end);
    (due < end).then(|| format!("the ring {} has had the votes since {}, but no quorum", ring.members, seconds(since)))
}

pub fn check_overrides(run: &Run<'_>) -> Option<String> {
    run.overrides().find_map(|(at, node)| check_override(run, node, at))
}

/// An admission needs the agreement of every member, which on a lossy or narrow path can take longer than a lease.
pub fn check_needed_votes(run: &Run<'_>) -> Option<String> {
    let mut losses = run.conditions.during(run.whole()).iter().flat_map(State::losses);
    let is_fast = check_paths(run.scenario, &run.conditions) != Err(Outside::NarrowPath);
    let applies = is_fast && losses.all(|loss| loss <= MOST_LOSS || loss == 100);
    run.cluster.all().iter().filter(|_| applies).find_map(|node| check_quorum(run, node))
}

/// Checks that an override gives quorum at once to a ring that is undisturbed and then has the votes.
fn check_override(run: &Run<'_>, node: usize, at: Duration) -> Option<String> {
    let (ring, due) = (run.view_at(node, at)?.members, at + run.bounds(at).at_once() + run.resolution());
    let applies = due < run.scenario.end()
        && run.conditions.at(due).has_quorum(ring, false)
        && run.conditions.during(at..due).iter().all(|state| state.in_contact(ring));
    (applies && !run.view_at(node, due)?.quorate)
        .then(|| format!("node {node} has no quorum at {}, despite the override at {}", seconds(due), seconds(at)))
}

/// Finds a loss of quorum that a node's ring would have avoided by admitting nodes that were already waiting.
fn check_quorum(run: &Run<'_>, node: usize) -> Option<String> {
    // Clusters with a quorum device are exempt, because the device takes its own time to move its vote.
    let mut losses = run.losses_of_quorum(node).into_iter().filter(|_| run.cluster.quorum.device.is_none());
    losses.find_map(|loss| {
        let since = loss.start.checked_sub(run.bounds(loss.start).back())?;
        let before = run.view_at(node, since).filter(|view| view.quorate)?;
        let after = run.view_at(node, loss.end).filter(|view| view.quorate)?;
        let newcomers = after.members - before.members;
        // A newcomer that leaves a member of its own ring behind must first keep its promise to that member.
        let is_waiting = |newcomer: usize| {
            run.view_at(newcomer, since).is_none_or(|view| !view.quorate && after.members.includes(view.members))
        };
        let is_avoidable = !newcomers.is_empty()
            && newcomers.iter().all(is_waiting)
            && run.conditions.during(since..loss.end).iter().all(|state| state.in_contact(after.members))
            && promises_end(run, newcomers, loss.start) <= loss.start
            // After several faults in the ring, promises to the lost members can outlast the attempt to replace them.
            && run.causes(&loss).among(before.members).single().is_some()
            && !follows_an_override(run, &loss);
        is_avoidable.then(|| {
            format!("node {node} loses quorum at {}, although nodes {newcomers} were reachable", seconds(loss.start))
        })
    })
}

/// Whether a ring may have this `loss` of quorum although candidates were waiting. After an override, a candidate may
/// raise the threshold again, so its promise cannot keep the ring quorate. It must be admitted at once instead.
///
/// Scenario: `candidate-after-an-override`.
fn follows_an_override(run: &Run<'_>, loss: &Period) -> bool {
    run.overrides().any(|(at, _)| at < loss.start) && length(loss) <= run.bounds(loss.start).at_once()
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
        let wait = promise_wait(run, ring, node, period);
        let contact = length(period).saturating_sub(wait);
        undisturbed += contact;
        total += contact;
        inquorate_time = if ring.quorate { Duration::ZERO } else { inquorate_time + contact };
        // With `two_node` both rings are quorate, and either node can be the one that waits. A quorate `node` may
        // therefore also stay outside if it is `member` that has used up its stall budget.
        let may_wait = || {
            let is_quorate = run.view_at(node, period.start).is_some_and(|own| own.quorate);
            has_used_up_budget(run, node, period.start) || is_quorate && has_used_up_budget(run, member, period.start)
        };
        let bounds = run.bounds(period.start);
        let return_time = run.return_time(period.start);
        let has_waited = total > bounds.longest_wait() || undisturbed > return_time && !may_wait();
        // After a second removal the wait follows libknet's, which is far below this bound.
        let is_excused =
            || total <= bounds.longest_wait() + bounds.stall_limit && is_removed_again(run, node, period.start);
        let is_late = inquorate_time > return_time || has_waited && !is_excused();
        let device = || arbiter_wait(run, node, period).max(arbiter_wait(run, member, period));
        if is_late && total > return_time + device() {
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

/// The part of `period` in which a ring without quorum may be waiting for promises to expire.
fn promise_wait(run: &Run<'_>, ring: &View, node: usize, period: &Period) -> Duration {
    let nodes = ring.members | Nodes::one(node);
    match ring.quorate {
        true => Duration::ZERO,
        false => overlap(period, &(Duration::ZERO..promises_end(run, nodes, period.start))),
    }
}
