//! The property "groups stay together": nodes that reach each other and are on the same side of a split never see each
//! other leave, even in a minority.
//!
//! dlm kills a node that leaves and returns with its lockspaces, however short its absence was.

use std::time::Duration;

use super::GAP_MARGIN;
use crate::conditions::State;
use crate::nodes::Nodes;
use crate::run::{length, seconds, Run};

/// Cuts that happen within this time of each other count as one split.
const ONE_SPLIT: Duration = Duration::from_millis(100);

pub fn check(run: &Run<'_>) -> Option<String> {
    run.cluster.all().iter().find_map(|witness| {
        let mut departures = run.record(witness).departures.iter();
        let (at, node) = departures.find(|(at, node)| are_on_one_side(run, witness, *node, *at))?;
        Some(format!("node {witness} sees node {node} leave at {}, although both are in one partition", seconds(*at)))
    })
}

/// Whether two nodes have been in contact throughout, and no fault has affected them differently. A difference is
/// tolerated if a single faulty third host explains it. The check looks back from `time` for as long as a fault can
/// have effects.
fn are_on_one_side(run: &Run<'_>, one: usize, other: usize, time: Duration) -> bool {
    // Look back twice the longest gap, because a timeout can expire during a membership change that an earlier timeout
    // has started.
    let recently = time.saturating_sub(2 * (run.cluster.stall_limit() + GAP_MARGIN))..time;
    let (both, states) = (Nodes::from_iter([one, other]), run.conditions.during(recently.clone()));
    let have_same_reach = |state: &State| {
        let paths = |node: usize, third: usize| [state.loss(node, third), state.loss(third, node)];
        // Random loss can hit one of them harder, so only 0 % and 100 % count as equal.
        let is_steady = |loss: &u8| [0, 100].contains(loss);
        let is_same =
            |third: usize| paths(one, third) == paths(other, third) && paths(one, third).iter().all(is_steady);
        (run.cluster.all() - both).iter().all(is_same)
    };
    let blames_a_third = |explanations: Vec<Nodes>| explanations.iter().all(|blamed| (*blamed & both).is_empty());
    let unequal_reach = run.conditions.spans(recently.clone(), |state| !have_same_reach(state));
    states.iter().all(|state| state.in_contact(both))
        && (unequal_reach.iter().map(length).sum::<Duration>() <= ONE_SPLIT
            || run.conditions.faults(recently).single().is_some_and(blames_a_third))
}
