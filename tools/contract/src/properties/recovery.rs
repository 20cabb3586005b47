//! The property "recovery together": what has hit several nodes alike must not leave one of them behind.
//!
//! Pacemaker fences a former member that a quorate ring lacks for a fraction of a second, and may stop all resources
//! at any loss of quorum.

use std::time::Duration;

use crate::bounds::AT_ONCE;
use crate::exceptions::promises_end;
use crate::history::View;
use crate::incident::Group;
use crate::model::{Episode, Hit};
use crate::nodes::Nodes;
use crate::run::{length, seconds, Period, Run};
use crate::scenario::Action;
use crate::state::State;

pub fn check(run: &Run<'_>, episodes: &[Episode]) -> Option<String> {
    let paused = episodes.iter().filter(|it| it.hit == Hit::Together).find_map(|it| check_pauses(run, it));
    paused.or_else(|| run.cluster.all().iter().find_map(|node| check_first_rings(run, node)))
}

/// Machines that pause together, and resume within *F* / 3 of each other, never remove each other, and are all in the
/// next quorate ring. If no other machine has kept running, they also keep quorum.
fn check_pauses(run: &Run<'_>, Episode { period, .. }: &Episode) -> Option<String> {
    let mut steps = run.scenario.steps().iter().filter(|step| period.contains(&step.at));
    let only_pauses = steps.all(|it| matches!(it.action, Action::Pause(_) | Action::Suspend(_) | Action::Resume(_)));
    let states = run.conditions.during(period.clone());
    let paused = states.iter().fold(Nodes::NONE, |all, state| all | state.frozen());
    let lags = run.conditions.spans(period.clone(), |it| !it.frozen().is_empty() && it.frozen() != paused);
    let most = run.conditions.at(period.start).cluster().failure() / 3;
    if !only_pauses || lags.iter().any(|lag| length(lag) > most) {
        return None;
    }
    let are_all = paused == run.conditions.at(period.start).live() & run.cluster.all();
    // A pause can outlast the timeout of a quorum device, whose vote then no longer counts until its next heartbeat.
    let has_votes = are_all && run.conditions.at(period.start).has_quorum(paused, false);
    let harm = Group { nodes: paused, has_votes }.first_harm(run.history, period);
    let text = harm.or_else(|| check_quorate_rings(run, paused, period))?;
    Some(format!("{text}, although nodes {paused} have paused together"))
}

/// Finds a ring that becomes quorate in `period` without one of the `paused` nodes.
fn check_quorate_rings(run: &Run<'_>, paused: Nodes, period: &Period) -> Option<String> {
    let mut views = run.cluster.all().iter().flat_map(|node| &run.record(node).views);
    let ring = views.find(|view| period.contains(&view.at) && view.quorate && !view.members.includes(paused))?;
    Some(format!("the ring {} is quorate at {}", ring.members, seconds(ring.at)))
}

/// Checks each ring in which `node` regains quorum while no other ring has it.
fn check_first_rings(run: &Run<'_>, node: usize) -> Option<String> {
    let views = &run.record(node).views;
    (1..views.len()).filter(|next| views[*next].quorate && !views[next - 1].quorate).find_map(|next| {
        let (ring, last) = (&views[next], views[..next].iter().rfind(|view| view.quorate)?);
        let state = run.conditions.at(ring.at);
        let is_former = |other: &usize| state.started(*other).is_some_and(|at| at <= last.at);
        let before = ring.at.saturating_sub(run.resolution() + Duration::from_nanos(1));
        let had_quorum = state.running().iter().any(|it| run.view_at(it, before).is_some_and(|view| view.quorate));
        let former = last.members.iter().filter(is_former).collect();
        (is_former(&node) && !had_quorum).then(|| check_first_ring(run, ring, former))?
    })
}

/// The first quorate ring must have the `former` members that were at most 0.5 s later than its own, and must not wait
/// for others for longer than a return may take.
fn check_first_ring(run: &Run<'_>, ring: &View, former: Nodes) -> Option<String> {
    let needs_arbiter = !run.conditions.at(ring.at).has_quorum(ring.members, false);
    let voters = ring.members | Nodes::from_iter(run.cluster.arbiter().filter(|_| needs_arbiter));
    let contact = run.conditions.spans(Duration::ZERO..ring.at, |state| state.in_contact(voters)).pop()?.start;
    let due = contact + AT_ONCE + Duration::from_nanos(1);
    let states = run.conditions.during(due..due.max(ring.at));
    let is_repaired = |node: &usize| states.iter().all(|it: &State| it.in_contact(voters | Nodes::one(*node)));
    let (members, at) = (ring.members, seconds(ring.at));
    if let Some(node) = (former - members).iter().find(is_repaired) {
        return Some(format!("the first quorate ring {members} at {at} lacks node {node}, which was repaired with it"));
    }
    // A quorum device takes its own time, and `wait_for_all` needs all nodes.
    let (options, state) = (run.cluster.quorum, run.conditions.at(contact));
    let waits_for_all = (options.wait_for_all || options.two_node) && members != state.cluster().listed();
    let could_be_quorate = options.device.is_none() && !waits_for_all && state.has_quorum(members, false);
    let limit = contact.max(promises_end(run, members, contact)) + run.return_time(ring.at) + run.resolution();
    let was_out = members.iter().all(|node| run.view_at(node, contact).is_none_or(|view| !view.quorate));
    let is_late = ring.at > limit && was_out && could_be_quorate;
    is_late.then(|| format!("the ring {members} has quorum only at {at}, after contact at {}", seconds(contact)))
}
