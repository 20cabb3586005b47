//! The properties "a crash", "a bounded gap" and "tolerance", which limit the harm of one cause.
//!
//! Every removal gets a node fenced, and Proxmox HA resets a node that delivers nothing for 50 s. This module turns each
//! cause of a schedule into an [`Incident`], which has the checks.

use std::time::Duration;

use super::budget::has_used_up_budget;
use crate::bounds::{Bounds, Cause};
use crate::exceptions::{device_wait, hang_counts_as_silence, yields_to_a_silent_node};
use crate::history::View;
use crate::incident::{Group, Incident};
use crate::model::{Episode, Hit, MOST_LOSS};
use crate::nodes::Nodes;
use crate::run::{length, seconds, Period, Run};
use crate::scenario::{Action, Step};
use crate::state::{Health, State};
use crate::verdict::{Property, Violation};

/// Silences that are less far apart count as one. The manual's limit leaves this time for noticing the contact.
const CALM: Duration = Duration::from_secs(1);

/// Checks each cause, from its start until the next one, and the time before the first.
pub fn check(run: &Run<'_>, episodes: &[Episode]) -> Vec<Violation> {
    let starts = Vec::from_iter(episodes.iter().map(|it| it.period.start).chain([run.scenario.end()]));
    let calm = Episode { period: Duration::ZERO..starts[0], hit: Hit::Loss, loss: 0 };
    let mut found = incident(run, &calm, calm.period.clone()).check(run.history);
    for (episode, next) in episodes.iter().zip(&starts[1..]) {
        let incident = incident(run, episode, episode.period.start..*next);
        found.extend(incident.check(run.history));
        let text = check_removals(run, episode, &incident);
        found.extend(text.map(|text| Violation { property: Property::Tolerance, severity: run.severity, text }));
    }
    let crash = run.scenario.steps().iter().find_map(|step| check_crash(run, step));
    found.extend(crash.map(|text| Violation { property: Property::Crash, severity: run.severity, text }));
    found
}

fn incident(run: &Run<'_>, episode: &Episode, period: Period) -> Incident {
    let states = run.conditions.during(period.clone());
    let has_joined = |node: &usize| states[0].started(*node).is_some_and(|at| at.is_zero() || at < period.start);
    let stays = |node: &usize| states.iter().all(|state| state.has_daemon(*node));
    let present: Nodes = run.cluster.all().iter().filter(has_joined).filter(stays).collect();
    let group = |nodes: Nodes| Group { nodes, has_votes: states.iter().all(|state| state.has_quorum(nodes, false)) };
    let without = |node: usize| vec![group(present.without(node))];
    let is_heavy = episode.loss > MOST_LOSS;
    let mut spared = match episode.hit {
        Hit::Node(node) => vec![without(node)],
        _ if is_heavy => Vec::new(),
        Hit::Link(one, other) => vec![without(one), without(other)],
        Hit::Split(side) if episode.loss == 0 => vec![vec![group(present & side), group(present - side)]],
        Hit::Loss => vec![vec![group(present)]],
        Hit::Split(_) | Hit::Together => Vec::new(),
    };
    // Heavy loss is outside the model, and only a healthy majority is promised something beside it.
    spared.retain(|groups| !is_heavy || groups[0].has_votes);
    let has_hang = states.iter().any(|state| state.frozen().iter().any(|node| state.health(node) == Health::Hung));
    let bounds = run.longest_bounds(&period);
    let cause = if has_hang { Cause::Hang } else { Cause::Silence };
    let gap = if is_heavy { bounds.gap_under_heavy_loss() } else { bounds.gap(cause) };
    Incident {
        all: group(present),
        tolerated: if is_heavy { period.start } else { first_timeout(run, &period, present) },
        spared,
        senders: present,
        gap: gap + device_wait(run),
        longest_gap: bounds.longest_gap(cause) + device_wait(run),
        severity: run.severity,
        period,
    }
}

/// The first time in `period` at which a silence has lasted beyond the limit, or a stall budget is used up.
fn first_timeout(run: &Run<'_>, period: &Period, present: Nodes) -> Duration {
    let is_silent = |state: &State| !state.frozen().is_empty() || state.losses().any(|loss| loss == 100);
    let mut silences: Vec<Period> = Vec::new();
    for span in run.conditions.spans(period.clone(), |state| is_silent(state) || state.losses().next().is_some()) {
        match silences.last_mut() {
            Some(last) if span.start < last.end + CALM => last.end = span.end,
            _ => silences.push(span),
        }
    }
    let timeouts = silences.into_iter().filter_map(|span| {
        let silence = run.conditions.first_time(span.start, is_silent).min(span.end)..span.end;
        let limit = limit(run, &silence);
        (length(&silence) > limit).then(|| silence.start + limit)
    });
    let is_spent = |at: &Duration| present.iter().any(|node| has_used_up_budget(run, node, *at + CALM));
    let steps = run.scenario.steps().iter().map(|step| step.at).filter(|at| period.contains(at));
    timeouts.chain(steps.filter(is_spent).take(1)).min().unwrap_or(period.end)
}

/// For how long this `silence` must be tolerated.
fn limit(run: &Run<'_>, silence: &Period) -> Duration {
    let states = run.conditions.during(run.with_lead(silence));
    let shortest = states.iter().map(|state| state.cluster().bounds()).min_by_key(|bounds| bounds.failure);
    // The wait in a queue is part of the round trip.
    let queues = run.conditions.spans(run.with_lead(silence), State::has_queue);
    let rotation = run.bounds(silence.end).rotation + queues.iter().map(length).max().unwrap_or_default();
    let bounds = Bounds { rotation, ..shortest.expect("there is a state") };
    let only_hangs = |state: &State| {
        state.losses().next().is_none() && state.frozen().iter().all(|node| state.health(node) == Health::Hung)
    };
    let is_hang = states.iter().all(|state| only_hangs(state) && !hang_counts_as_silence(state));
    let recently = silence.start.saturating_sub(bounds.back())..silence.end;
    let has_step = |step: &Step| {
        recently.contains(&step.at) && matches!(step.action, Action::Start(_) | Action::Stop(_) | Action::Reload(_))
    };
    let limit = bounds.survived(if is_hang { Cause::Hang } else { Cause::Silence });
    match run.scenario.steps().iter().any(has_step) {
        true => limit.min(bounds.failure / 2),
        false => limit,
    }
}

/// Checks that a node which resumes does not remove a healthy one, as it could with `two_node`.
fn check_removals(run: &Run<'_>, episode: &Episode, incident: &Incident) -> Option<String> {
    let Hit::Node(faulty) = episode.hit else { return None };
    let states = run.conditions.during(episode.period.clone());
    let only_freezes =
        states.iter().any(|it| it.is_frozen(faulty)) && states.iter().all(|it| it.losses().next().is_none());
    let removal = |views: &[View]| {
        let (left, at) = ((views[0].members - views[1].members) & incident.all.nodes, views[1].at);
        let is_removal = views[1].quorate && !left.is_empty() && incident.period.contains(&at);
        (is_removal && only_freezes && !yields_to_a_silent_node(run, faulty, at))
            .then(|| format!("node {faulty} resumes, and removes the healthy nodes {left} at {}", seconds(at)))
    };
    run.record(faulty).views.windows(2).find_map(removal)
}

/// Checks the removal of a crashed daemon, if nothing else has happened recently.
fn check_crash(run: &Run<'_>, step: &Step) -> Option<String> {
    let Action::Kill(node) = step.action else { return None };
    let allowed = step.at..step.at + run.bounds(step.at).gap(Cause::Crash) + run.resolution();
    let (state, lead) = (run.conditions.at(step.at), run.with_lead(&allowed));
    let applies = allowed.end < run.scenario.end()
        && run.cluster.quorum.device.is_none()
        && run.scenario.steps().iter().filter(|other| lead.contains(&other.at)).count() == 1
        && run.causes(&allowed).extent() == 1
        && state.has_quorum(state.running(), false);
    let keeps = |witness: &usize| run.view_at(*witness, allowed.end).is_some_and(|view| view.members.contains(node));
    let witness = state.running().iter().find(keeps).filter(|_| applies)?;
    Some(format!("node {witness} still has the crashed node {node} in its ring at {}", seconds(allowed.end)))
}
