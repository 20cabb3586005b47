//! The property "no needless loss": a member or a quorum that corosync keeps in every run is kept, and a node that
//! joins never costs a ring its quorum, unless the votes say so.
//!
//! Every removal gets a node fenced, and a loss of quorum, however short, may stop all resources.

use std::time::Duration;

use crate::bounds::Cause;
use crate::run::{length, seconds, Period, Run};
use crate::state::Health;

/// Finds a join that costs a ring its quorum. Only a comparison with corosync can show other needless losses.
pub fn check(run: &Run<'_>) -> Option<String> {
    let options = run.cluster.quorum;
    // The arbiter of a quorum device may move its vote to the newcomer before the rings merge.
    if options.device.is_some() {
        return None;
    }
    run.cluster.all().iter().find_map(|node| {
        run.losses_of_quorum(node).into_iter().find_map(|loss| {
            // A node can report the loss on its old ring, just before the new one.
            let views = &run.record(node).views;
            let before = run.view_at(node, loss.start.checked_sub(Duration::from_nanos(1))?)?;
            let after = views.iter().find(|view| view.at >= loss.start && view.ring != before.ring)?;
            let (state, joined) = (run.conditions.at(loss.start), after.members - before.members);
            let waits_for_all = (options.wait_for_all || options.two_node) && after.members != state.cluster().listed();
            let recently = run.conditions.during(run.with_lead(&(loss.start..loss.start)));
            let is_needless = after.members.includes(before.members)
                && !joined.is_empty()
                && after.at <= loss.start + run.bounds(loss.start).at_once()
                && recently.iter().all(|state| state.in_contact(before.members))
                && state.in_contact(after.members)
                && state.has_quorum(after.members, false)
                && !waits_for_all;
            is_needless
                .then(|| format!("node {node} loses quorum at {}, when nodes {joined} join", seconds(loss.start)))
        })
    })
}

/// Whether the failure timeout is shorter than corosync's, and the node recently had a fault that lasted at least half
/// of it. Such a fault justifies a removal, because the manual tells operators to set the timeout to twice the longest
/// silence that a node is to survive.
pub fn is_due_to_short_timeout(run: &Run<'_>, node: usize, time: Duration) -> bool {
    let cluster = run.conditions.at(time).cluster();
    let failure = cluster.failure();
    let recently = time.saturating_sub(failure + run.bounds(time).gap(Cause::Silence))..time;
    let faults = run.conditions.spans(recently.clone(), |state| state.is_impaired(node));
    // After a power failure, the silence lasts until the new daemon has made contact.
    let was_off = |fault: &Period| run.conditions.at(fault.start).health(node) == Health::Off;
    let silence = |fault: &Period| length(fault) + run.bounds(time).at_once() * u32::from(was_off(fault));
    failure < cluster.corosync_timeout()
        && run.conditions.faults(recently).involve(node)
        && faults.iter().any(|fault| silence(fault) >= failure / 2)
}
