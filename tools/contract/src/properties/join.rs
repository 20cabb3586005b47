//! The property "a join costs nothing": a node that joins never costs a ring its quorum, unless the votes or a device
//! say so. A loss of quorum, however short, may stop all resources.

use std::time::Duration;

use crate::run::{seconds, Period, Run};

/// The property does not hold during `outages`, which hit nodes together.
pub fn check(run: &Run<'_>, outages: &[Period]) -> Option<String> {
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
                && !outages.iter().any(|outage| outage.contains(&loss.start))
                && !waits_for_all;
            is_needless
                .then(|| format!("node {node} loses quorum at {}, when nodes {joined} join", seconds(loss.start)))
        })
    })
}
