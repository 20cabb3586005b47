//! The fault model: the schedules in which times and members are checked. They are promised in the part of it that
//! [`one_fault`](crate::one_fault) describes, and measured in the rest.
//!
//! No protocol keeps a bound beside arbitrary faults, so the model allows one *cause* at a time. A cause may repeat on
//! the same node or link, and another one may begin only when the ring has been settled for *F* + 2 s. Meanwhile some
//! nodes may be off, and an operator may reload, or start, stop or restart one node. The paths that work must be fast
//! and wide enough. [`place`] decides from the schedule alone, so no behaviour of a daemon can move a run outside.
//! It does not ask the daemons when their ring has settled, but assumes that they take as long as the measured bounds
//! allow.

use std::fmt;
use std::time::Duration;

use crate::bounds::{Cause, AT_ONCE, ONE_SPLIT};
use crate::conditions::Conditions;
use crate::history::PROBE_INTERVAL;
use crate::nodes::Nodes;
use crate::run::{length, Period};
use crate::scenario::{Action, Limit, Scenario, Step};
use crate::state::State;

/// The highest percentage of random loss inside the model.
pub const MOST_LOSS: u8 = 20;
/// The packet rate that a port must have to spare.
const LEAST_PACKETS: u32 = 250;
/// The bandwidth that a port must have to spare, in kbit/s.
const LEAST_KILOBITS: u32 = 1000;
/// With a shorter failure timeout, the manual asks for more than those two.
const SHORT_TIMEOUT: Duration = Duration::from_secs(2);

/// Why a schedule is outside the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outside {
    /// A member runs corosync's membership protocol.
    Classic,
    /// A round trip takes a tenth of the failure timeout or more.
    SlowPath,
    /// A port has too little to spare.
    NarrowPath,
    /// An operator overrides quorum.
    Override,
    /// Two causes overlap, or follow each other too soon.
    SeveralCauses,
    /// An operator acts on several nodes during a cause.
    SeveralSteps,
    /// A path loses more than [`MOST_LOSS`] of its packets at random.
    HeavyLoss,
}

/// What a cause hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hit {
    /// The path between two hosts.
    Link(usize, usize),
    /// One node, or all its paths.
    Node(usize),
    /// The paths between these hosts and the others.
    Split(Nodes),
    /// All paths lose some packets.
    Loss,
    /// The whole network is away, the power fails, or so many machines pause that the rest has no quorum.
    Together,
}

/// One cause, with its repetitions.
#[derive(Clone, Debug)]
pub(crate) struct Episode {
    /// From its first fault until the ring must have settled after its last one.
    pub period: Period,
    pub hit: Hit,
    /// The highest percentage of random loss.
    pub loss: u8,
}

/// Whether a schedule is inside the fault model.
pub fn place(scenario: &Scenario) -> Result<(), Outside> {
    let episodes = episodes(scenario, &Conditions::of(scenario))?;
    episodes.iter().all(|it| it.loss <= MOST_LOSS).then_some(()).ok_or(Outside::HeavyLoss)
}

/// The causes of a schedule that is inside the model, or outside only for its heavy loss.
pub(crate) fn episodes(scenario: &Scenario, conditions: &Conditions) -> Result<Vec<Episode>, Outside> {
    if scenario.cluster.is_classic() {
        return Err(Outside::Classic);
    }
    check_paths(scenario, conditions)?;
    if scenario.steps().iter().any(|step| matches!(step.action, Action::Override { .. })) {
        return Err(Outside::Override);
    }
    disturbances(scenario, conditions).into_iter().map(|period| episode(scenario, conditions, period)).collect()
}

/// Checks the round trips and the limits of the ports.
pub(crate) fn check_paths(scenario: &Scenario, conditions: &Conditions) -> Result<(), Outside> {
    let (whole, all) = (Duration::ZERO..scenario.end(), scenario.cluster.all());
    let probes = all.len() as u32 * Duration::from_secs(1).div_duration_f64(PROBE_INTERVAL) as u32;
    for state in conditions.during(whole.clone()) {
        let failure = state.cluster().failure();
        let is_narrow = |limit: Limit| match limit {
            _ if failure < SHORT_TIMEOUT => true,
            Limit::Packets(rate) => rate < LEAST_PACKETS + probes,
            Limit::Kilobits(rate) => rate < LEAST_KILOBITS,
        };
        if all.iter().filter_map(|node| state.limit(node)).any(is_narrow) {
            return Err(Outside::NarrowPath);
        }
        if longest_round_trip(state, conditions) >= failure / 10 {
            return Err(Outside::SlowPath);
        }
    }
    Ok(())
}

/// The longest round trip between two nodes in a state, including the wait in a queue.
pub(crate) fn longest_round_trip(state: &State, conditions: &Conditions) -> Duration {
    let hop = |from: usize, to: usize| {
        let is_queued = |state: &State| state.paths(from, to).any(|path| path.is_queued);
        let queue = is_queued(state).then(|| conditions.first_time(state.since(), |later| !is_queued(later)));
        state.delay(from, to) + queue.map_or(Duration::ZERO, |end| end - state.since())
    };
    let round_trips = state.cluster().all().pairs().map(|(one, other)| hop(one, other) + hop(other, one));
    round_trips.max().unwrap_or_default()
}

/// Whether a step ends a daemon without its leave message.
fn is_crash(conditions: &Conditions, step: &Step) -> bool {
    let was_running = |node: usize| conditions.before(step.at).has_daemon(node);
    matches!(step.action, Action::Kill(node) | Action::PowerOff(node) if was_running(node))
}

/// The periods from each first fault until the ring has settled. Faults that follow too soon belong to the same period.
fn disturbances(scenario: &Scenario, conditions: &Conditions) -> Vec<Period> {
    let bounds = |time: Duration| conditions.at(time).cluster().bounds();
    let is_faulty = |state: &State| !state.frozen().is_empty() || !state.lossy_pairs().is_empty();
    let lasting = conditions.spans(Duration::ZERO..scenario.end(), is_faulty).into_iter();
    let mut faults = Vec::from_iter(lasting.map(|span| span.start..span.end + bounds(span.end).back()));
    for step in scenario.steps().iter().filter(|step| is_crash(conditions, step)) {
        let state = conditions.at(step.at);
        let is_reported = matches!(step.action, Action::Kill(_)) && state.has_quorum(state.running(), false);
        faults.push(step.at..step.at + bounds(step.at).gap(if is_reported { Cause::Crash } else { Cause::Silence }));
    }
    faults.sort_by_key(|fault| fault.start);
    let mut periods: Vec<Period> = Vec::new();
    for fault in faults {
        match periods.last_mut() {
            Some(last) if fault.start < last.end + bounds(last.end).gap(Cause::Silence) => {
                last.end = last.end.max(fault.end);
            }
            _ => periods.push(fault),
        }
    }
    periods
}

/// Finds the one cause of the faults in `period`.
fn episode(scenario: &Scenario, conditions: &Conditions, period: Period) -> Result<Episode, Outside> {
    let steps = || scenario.steps().iter().filter(|step| period.contains(&step.at));
    let crashed: Nodes = steps().filter(|it| is_crash(conditions, it)).filter_map(|it| it.action.node()).collect();
    let states = conditions.lasting(period.clone());
    let failed = states.iter().fold(crashed, |all, (_, state)| all | state.frozen());
    let (all, hosts) = (scenario.cluster.all(), Nodes::up_to(scenario.cluster.hosts()));
    let separates = |one: Nodes, other: Nodes| states.iter().all(|(span, it)| is_between(it, span, one, other));
    // A split may spare the arbiter.
    let isolates = |side: Nodes| separates(side, hosts - side) || separates(side, all - side);
    let losses = || states.iter().flat_map(|(_, state)| state.losses());
    let is_link = |(one, other): &(usize, usize)| one < other && separates(Nodes::one(*one), Nodes::one(*other));
    let hit = match failed.len() {
        0 => (hosts.pairs().find(is_link).map(|(one, other)| Hit::Link(one, other)))
            .or_else(|| all.iter().find(|node| isolates(Nodes::one(*node))).map(Hit::Node))
            .or_else(|| Nodes::subsets(hosts.len()).find(|side| isolates(*side)).map(Hit::Split))
            .or_else(|| losses().all(|loss| loss < 100).then_some(Hit::Loss)),
        1 => failed.iter().find(|_| isolates(failed)).map(Hit::Node),
        _ => None,
    };
    let mut faults = steps().filter(|it| it.action.is_fault());
    let hits_together = faults.all(|step| joins_an_outage(conditions, step, failed));
    let hit = hit.or(hits_together.then_some(Hit::Together)).ok_or(Outside::SeveralCauses)?;
    // A start can still be under way when the cause begins.
    let since = period.start.saturating_sub(scenario.cluster.bounds().back());
    let is_operated = |step: &&Step| match step.action {
        Action::Start(node) => !crashed.contains(node) && (since..period.end).contains(&step.at),
        Action::Stop(_) => (since..period.end).contains(&step.at),
        _ => false,
    };
    let operated: Nodes = scenario.steps().iter().filter(is_operated).filter_map(|it| it.action.node()).collect();
    if operated.len() > 1 {
        return Err(Outside::SeveralSteps);
    }
    Ok(Episode { hit, loss: losses().filter(|loss| *loss < 100).max().unwrap_or(0), period })
}

/// Whether the lossy paths of a state are none, or exactly those between the daemons of two sides. The cuts of one
/// split need not be simultaneous, so a brief state may have only some of them.
fn is_between(state: &State, span: &Period, one: Nodes, other: Nodes) -> bool {
    let (lossy, live) = (state.lossy_pairs(), state.live());
    let crosses = |ends: &Nodes| (*ends & one).len() == 1 && (*ends & other).len() == 1;
    let is_complete = lossy.len() == (one & live).len() * (other & live).len();
    lossy.iter().all(crosses) && (is_complete || lossy.is_empty() || length(span) <= ONE_SPLIT)
}

/// Whether a fault is part of one that hits nodes together. `failed` are all nodes that fail in its episode.
fn joins_an_outage(conditions: &Conditions, step: &Step, failed: Nodes) -> bool {
    conditions.during(step.at..step.at + AT_ONCE).iter().any(|state| {
        let nodes = state.live() & state.cluster().all();
        match step.action {
            Action::Loss(100, _) => {
                nodes.pairs().all(|(one, other)| one == other || state.loss_between(one, other) == 100)
            }
            Action::Pause(_) | Action::Suspend(_) => {
                let are_all_paused = (failed & state.running()).is_empty();
                are_all_paused && !state.has_quorum(state.running(), state.cluster().arbiter().is_some())
            }
            Action::PowerOff(_) => nodes.is_empty(),
            _ => false,
        }
    })
}

impl fmt::Display for Outside {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Outside::Classic => "a member has no fast membership",
            Outside::SlowPath => "a round trip takes a tenth of the failure timeout",
            Outside::NarrowPath => "a port is too narrow",
            Outside::Override => "an operator overrides quorum",
            Outside::SeveralCauses => "it has several causes at a time",
            Outside::SeveralSteps => "an operator acts on several nodes during a fault",
            Outside::HeavyLoss => "a path loses too many packets",
        })
    }
}
