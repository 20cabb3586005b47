//! Runs one simulation: injects the faults, waits for the cluster to *settle* (one ring, all messages delivered), makes
//! the final checks, and reports the outcome.

use std::cell::RefCell;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::time::Duration;

use evensong_contract::{Bounds, Cause, Severity};
use evensong_core::time::Span;

use crate::check::membership::bounds;
use crate::check::{flow, links, Property, Wrong};
use crate::failover::Trial;
use crate::nanos;
use crate::options::{Options, Profile};
use crate::reached::Reached;
use crate::world::World;

const MILLI: u64 = 1_000_000;

/// Once its clients have stopped sending, a run with an event limit must settle within
/// `Options::events_max + CALM_EVENTS` events.
const CALM_EVENTS: u64 = 5_000_000;

/// Every time of the membership contract grows by this many rotations of the token.
const CHANGE_ROTATIONS: u64 = 20;
/// The frames that a recovery copies in that many rotations, with corosync's default window of 50.
const CHANGE_COPIES: u32 = 50 * CHANGE_ROTATIONS as u32;

/// Convergence is promised without a time. A run counts as stuck when this many times the measured bound has passed.
const STUCK_FACTOR: u64 = 10;

/// The outcome of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// All checks passed.
    Ok,
    /// An invariant was violated.
    Wrong(Box<Wrong>),
    /// The cluster did not settle after the faults.
    Stuck(String),
    /// Something panicked.
    Crash(String),
}

impl Outcome {
    /// What this outcome means, if it is a failure.
    pub fn severity(&self) -> Option<Severity> {
        match self {
            Outcome::Ok => None,
            Outcome::Wrong(wrong) => Some(wrong.property.severity()),
            Outcome::Stuck(_) | Outcome::Crash(_) => Some(Severity::BrokenPromise),
        }
    }

    /// The more severe of two outcomes, or else this one.
    fn or_worse(self, other: Outcome) -> Outcome {
        match (self.severity(), other.severity()) {
            (None, _) => other,
            (Some(own), Some(others)) if others < own => other,
            _ => self,
        }
    }

    /// The simulator's exit code for this outcome.
    pub fn code(&self) -> u8 {
        match self {
            Outcome::Ok => 0,
            Outcome::Wrong(_) => 10,
            Outcome::Stuck(_) => 11,
            Outcome::Crash(_) => 12,
        }
    }
}

/// The outcome and statistics of a finished run.
#[derive(Clone, Debug)]
pub struct Report {
    /// The outcome.
    pub outcome: Outcome,
    /// Simulator events processed.
    pub events: u64,
    /// Messages delivered, over all clients.
    pub delivered: u64,
    /// Messages sent.
    pub sent: u64,
    /// Totem configurations (memberships) that the checker has recorded.
    pub configs: u64,
    /// Daemons started.
    pub lives: u64,
    /// Link faults injected.
    pub link_faults: u64,
    /// Multicast frames sent to a single node for relaying, counted at every hop.
    pub relayed: u64,
    /// Tokens that were sent while visits overlapped.
    pub overlapping: u64,
    /// The hard states that the nodes have entered.
    pub reached: Reached,
    /// Virtual time that passed, in nanoseconds.
    pub time: u64,
    /// Hash of everything that happened.
    pub hash: u64,
    /// The last lines of the trace.
    pub lines: Vec<String>,
}

thread_local! {
    static PANIC: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Installs a panic hook that saves the message instead of printing it.
pub fn catch_panics() {
    std::panic::set_hook(Box::new(|info| {
        PANIC.with(|text| *text.borrow_mut() = Some(info.to_string().replace('\n', " ")));
    }));
}

/// Performs a complete run, and keeps the last `trace_lines` lines of its trace.
pub fn run(options: Options, trace_lines: usize) -> Report {
    let mut world = World::new(options, trace_lines);
    let result = catch_unwind(AssertUnwindSafe(|| play(&mut world)));
    report(&world, result.unwrap_or_else(|_| Outcome::Crash(last_panic())))
}

/// The message of the panic that was just caught.
pub(crate) fn last_panic() -> String {
    PANIC.with(|text| text.borrow_mut().take()).unwrap_or_else(|| "a panic".to_owned())
}

/// Collects the statistics of a world.
pub fn report(world: &World, outcome: Outcome) -> Report {
    Report {
        outcome,
        events: world.events,
        delivered: world.checker.delivered,
        sent: world.checker.messages.len() as u64,
        configs: world.checker.configs.len() as u64,
        lives: world.lives,
        link_faults: world.knet.as_ref().map_or(0, |knet| knet.injector.faults),
        relayed: world.checker.relayed,
        overlapping: world.checker.overlapping,
        reached: world.reached,
        time: world.now,
        hash: world.trace.hash,
        lines: world.trace.lines().map(str::to_owned).collect(),
    }
}

/// Plays a new world through its faults until it has settled, and makes the final checks.
pub fn play(world: &mut World) -> Outcome {
    let Some(plan) = world.options.plan else { return play_faults(world) };
    let trial = Trial::play(world, plan).err().unwrap_or(Outcome::Ok);
    // The run continues after a lesser failure, which must not hide a broken promise.
    if trial.severity() == Some(Severity::BrokenPromise) {
        return trial;
    }
    trial.or_worse(play_faults(world))
}

/// Plays the random faults, if the profile has any, and everything after them.
fn play_faults(world: &mut World) -> Outcome {
    let (fault_time, max) = (world.options.fault_time, world.options.events_max);
    if max > 0 {
        world.events_end = max;
    }
    world.run_until(fault_time);
    // This profile checks only that no node panics.
    if world.options.profile == Profile::Hostile {
        return Outcome::Ok;
    }
    // On a slow path, the token needs some rotations to renew a promise that a fault has shortened.
    let late = world.now + world.frame_lifetime() + CHANGE_ROTATIONS * rotation(world);
    world.end_faults();
    if max > 0 {
        // Limit this phase too, or the clients could queue more messages than a short run can deliver.
        world.events_end = world.events.saturating_add(max);
    }
    world.run_until(world.now + world.options.calm_time);
    if max > 0 {
        world.events_end = max.saturating_add(world.events).saturating_add(CALM_EVENTS);
    }
    world.quiet = true;
    if let Err(wrong) = links::converge(world) {
        return Outcome::Wrong(wrong);
    }
    let mut outcome = converge(world);
    if outcome.severity() != Some(Severity::BrokenPromise) && world.now < late {
        // A delayed join from the fault phase, or such a promise, may still cause a membership change.
        world.run_until(late);
        outcome = outcome.or_worse(converge(world));
    }
    if outcome.severity() == Some(Severity::BrokenPromise) {
        return outcome;
    }
    outcome.or_worse(finish(world))
}

/// Waits for the cluster to settle. If that takes longer than [`bound`], the outcome is a miss of the measured tier.
fn converge(world: &mut World) -> Outcome {
    let text = match settle(world, bound(world)) {
        Outcome::Stuck(text) => text,
        outcome => return outcome,
    };
    let slow = Outcome::Wrong(Box::new(Wrong { property: Property::SlowConvergence, text }));
    slow.or_worse(settle(world, bound(world) * (STUCK_FACTOR - 1)))
}

/// How long the membership contract lets a restarted daemon withhold quorum while a node is absent. The previous daemon
/// on its host may have promised not to remove that node yet.
fn promise_wait(world: &World) -> u64 {
    let is_incomplete = world.hosts.iter().any(|host| host.daemon.is_none());
    let Some(bounds) = bounds(&world.options, &world.totem).filter(|_| is_incomplete) else { return 0 };
    // corosync-qnetd needs 12 s to drop a silent node. With a quorum device, the daemon therefore raises a shortened
    // failure timeout until that timeout and `sync_timeout` add up to 12 s, but not above its default.
    let sync_ms = world.config_of(0).quorum.device.and_then(|device| device.sync_timeout_ms);
    let needed = Duration::from_millis(sync_ms.map_or(0, |ms| 12_000u64.saturating_sub(ms.into())));
    nanos(Bounds { failure: bounds.failure.max(needed.min(bounds.stall_limit)), ..bounds }.gap(Cause::Silence))
}

/// The time limit for all running nodes to form one ring.
///
/// It allows two rounds, each with the time to remove a lost member and three seconds for the hosts' own delays. With
/// fast membership, a removed node must also wait out its probation before it is readmitted. Like every time of the
/// contract, each round grows by twenty rotations of the token.
///
/// corosync's gather has no such bound, because the failed lists of one round disturb the next. Nine nodes that all
/// emulate corosync need more than two rounds in 2 % of the seeds of the profile `membership`. So a run in which any
/// node emulates corosync is allowed one round per node.
pub fn bound(world: &World) -> Span {
    let classic = world.totem.token.0 + world.totem.consensus.0;
    let removal = world.totem.failure.map_or(classic, |config| classic.max(config.stall_limit.0));
    let probation = if world.checker.most_removals() > 0 { probation(world) } else { 0 };
    let rounds = if world.options.plain_hosts > 0 { world.hosts.len().max(2) as u64 } else { 2 };
    Span(rounds * (removal + 3_000 * MILLI + CHANGE_ROTATIONS * rotation(world)) + probation)
}

/// The longest time that the token needs for a rotation, while the network has no fault.
fn rotation(world: &World) -> u64 {
    (world.options.link.delay + world.options.link.jitter) * world.hosts.len() as u64
}

/// The longest time for which the contract lets a removed node wait.
pub(crate) fn probation(world: &World) -> u64 {
    bounds(&world.options, &world.totem).map_or(0, |bounds| nanos(bounds.longest_wait()))
}

/// Stops the clients and waits for the cluster to settle. The ring must form `within` the limit. After that, the wait
/// continues for as long as queued messages make progress.
pub fn settle(world: &mut World, within: Span) -> Outcome {
    world.quiet = true;
    let mut end = world.now + within.0;
    let mut progress = world.checker.progress();
    let mut missing = None;
    let mut most_copies = CHANGE_COPIES;
    while world.wrong.is_none() && world.now < end {
        world.run_until(world.now + 50 * MILLI);
        // A long recovery postpones the limit only while it gets further than any before it, so one that keeps
        // starting again still fails.
        let daemons = world.hosts.iter().filter_map(|host| host.daemon.as_ref());
        let copies = daemons.map(|daemon| daemon.node.copies_sent()).max().unwrap_or(0);
        if copies > most_copies {
            most_copies = copies;
            end = end.max(world.now + bound(world).0);
        }
        missing = world.missing_ring();
        if missing.is_none() {
            missing = world.checker.missing();
            if progress < world.checker.progress() {
                progress = world.checker.progress();
                end = end.max(world.now + 2 * world.totem.token.0);
            }
        }
        if world.events >= world.events_end {
            missing = Some(format!("event limit reached before the cluster settled: {}", missing.unwrap_or_default()));
            break;
        }
        if missing.is_none() && world.wrong.is_none() {
            return Outcome::Ok;
        }
    }
    match (world.wrong.clone(), missing) {
        (Some(wrong), _) => Outcome::Wrong(wrong),
        (None, Some(text)) => Outcome::Stuck(text),
        (None, None) => Outcome::Ok,
    }
}

/// Lets the clients complete their large messages, and the daemons send what they have queued. No check waits for the
/// messages of a process that has disconnected, but its leave is queued behind them.
fn await_queued_messages(world: &mut World) {
    let end = world.now + bound(world).0;
    while world.wrong.is_none() && world.now < end {
        let mut daemons = world.hosts.iter().filter_map(|host| host.daemon.as_ref());
        if daemons.all(|daemon| daemon.node.is_flushed()) && !world.has_unfinished_message() {
            return;
        }
        world.run_until(world.now + 50 * MILLI);
    }
}

/// Checks that a settled cluster stays in its ring, and makes the final checks.
pub fn finish(world: &mut World) -> Outcome {
    let before = world.checker.configs.len();
    world.events_end = u64::MAX;
    // The probes look for needless holds of the token, which a long rotation hides. The profile `hard` checks only what
    // is promised whatever fails, and spends its time on faults instead.
    if !matches!(world.options.profile, Profile::Distant | Profile::Hard) {
        world.probe();
    }
    await_queued_messages(world);
    world.run_until(world.now + (2 * world.totem.token.0).max(promise_wait(world)));
    if world.wrong.is_none() && world.checker.configs.len() != before {
        return Outcome::Stuck("the membership changed after the cluster had settled, without a fault".to_owned());
    }
    let members = world.group_lists();
    if let Some(wrong) = world.wrong.clone() {
        return Outcome::Wrong(wrong);
    }
    if let Some(text) = world.checker.missing() {
        return Outcome::Stuck(text);
    }
    for host in &world.hosts {
        let invalid = host.daemon.as_ref().map_or(0, |daemon| daemon.node.counters().bad_messages);
        if invalid > 0 {
            let text = format!("node {} received {invalid} malformed messages in valid frames", host.id.0);
            return Outcome::Wrong(Box::new(Wrong { property: Property::BasicDelivery, text }));
        }
    }
    let quorum = world.checker.check_quorum(world.options.quorum);
    let checked = quorum.and_then(|()| world.checker.check_groups(&members)).and_then(|()| world.checker.at_end());
    let checked = checked.and_then(|()| crate::saf::Programs::finish(world));
    match checked.and_then(|()| flow::check_released(world)).and_then(|()| links::check(world)) {
        Ok(()) => Outcome::Ok,
        Err(wrong) => Outcome::Wrong(wrong),
    }
}

/// Whether a violation concerns liveness.
pub fn is_liveness(wrong: &Wrong) -> bool {
    wrong.property == Property::Liveness
}
