//! The property "groups stay together": nodes that reach each other and are on the same side of a split never see each
//! other leave, even in a minority.
//!
//! dlm kills a node that leaves and returns with its lockspaces, however short its absence was.

use std::time::Duration;

use crate::bounds::{AT_ONCE, ONE_SPLIT};
use crate::exceptions::either_end;
use crate::nodes::Nodes;
use crate::run::{length, seconds, Period, Run};
use crate::state::{Path, State};

/// The property does not hold during `outages`, which hit nodes together.
pub fn check(run: &Run<'_>, outages: &[Period]) -> Option<String> {
    run.cluster.all().iter().find_map(|witness| {
        let mut departures = run.record(witness).departures.iter();
        let (at, node) = departures.find(|(at, node)| {
            are_on_one_side(run, witness, *node, *at)
                && !has_restarted(run, witness, *node, *at)
                && !outages.iter().any(|outage| outage.contains(at))
        })?;
        Some(format!("node {witness} sees node {node} leave at {}, although both are in one partition", seconds(*at)))
    })
}

/// Whether `node` has got a new daemon since the last view of `witness` before `time`. The departure is then that of
/// the old daemon, which a stalled ring can report long after its exit.
fn has_restarted(run: &Run<'_>, witness: usize, node: usize, time: Duration) -> bool {
    let before = run.view_at(witness, time.saturating_sub(AT_ONCE));
    before.is_some_and(|view| view.members.contains(node) && run.conditions.at(time).started(node) > Some(view.at))
}

/// Whether two nodes have been in contact throughout, and no fault has affected them differently. A difference is
/// tolerated if a single faulty third host explains it. The check looks back from `time` for as long as a fault can
/// have effects.
fn are_on_one_side(run: &Run<'_>, one: usize, other: usize, time: Duration) -> bool {
    // Look back twice the longest gap, because a timeout can expire during a membership change that an earlier timeout
    // has started.
    let recently = run.with_lead(&run.with_lead(&(time..time)));
    let (both, states) = (Nodes::from_iter([one, other]), run.conditions.during(recently.clone()));
    let have_same_reach = |state: &State| {
        let paths = |node: usize, third: usize| state.paths(node, third).chain(state.paths(third, node));
        // Random loss can hit one of them harder, so only 0 % and 100 % count as equal.
        let is_steady = |path: Path| [0, 100].contains(&path.loss);
        let is_same = |third: usize| paths(one, third).eq(paths(other, third)) && paths(one, third).all(is_steady);
        (run.cluster.all() - both).iter().all(is_same)
    };
    let blames_a_third = |explanations: Vec<Nodes>| {
        let open = either_end(run, remaining_members(run, one, time) | both, &run.with_lead(&(time..time)));
        explanations.iter().all(|blamed| ((*blamed | open) & both).is_empty())
    };
    let unequal_reach = run.conditions.spans(recently.clone(), |state| !have_same_reach(state));
    states.iter().all(|state| state.in_contact(both))
        && (unequal_reach.iter().map(length).sum::<Duration>() <= ONE_SPLIT
            || run.conditions.faults(recently).single().is_some_and(blames_a_third))
}

/// The members of a node's ring just before `time`, without those that have already formed another one.
fn remaining_members(run: &Run<'_>, node: usize, time: Duration) -> Nodes {
    let members = |node: usize, time: Duration| run.view_at(node, time).map(|view| view.members);
    // The removed end of a link steps down before the others change, and still counts.
    let earlier = time.saturating_sub(run.bounds(time).at_once());
    let remains = |member: &usize| members(*member, earlier).is_none_or(|own| own.contains(node));
    members(node, earlier).unwrap_or_default().iter().filter(remains).collect()
}
