//! Derives the options of a trial from a seed.

use evensong_core::config::{TotemConfig, TotemOptions};

use super::{Direction, NodeFault, Plan};
use crate::faults::{Moment, Strike, Trap};
use crate::knet::{over_knet, KnetOptions};
use crate::options::{Options, Profile};
use crate::quorum_options::Rule;
use crate::rng::Rng;

const MICRO: u64 = 1_000;
const MILLI: u64 = 1_000_000;
/// Each clock is off by up to this many parts per million, so two are up to 1 % apart.
pub(crate) const DRIFT: u64 = 4975;

/// The protocol's timers in nanoseconds. Faults are drawn near them, where races are likely. No check uses them.
#[derive(Clone, Copy)]
struct Timeouts {
    failure: u64,
    stall_limit: u64,
    /// `totem.token` without the coefficient.
    token: u64,
    /// The interval of status frames.
    tick: u64,
}

impl Timeouts {
    fn of(options: &TotemOptions, nodes: usize) -> Timeouts {
        let config = TotemConfig::derive(options, nodes).failure.expect("fast membership must be on");
        let (failure, stall_limit, token) = (config.timeout.0, config.stall_limit.0, config.token.0);
        Timeouts { failure, stall_limit, token, tick: (failure / 25).min(200 * MILLI) }
    }

    /// The shortest silence that can remove a node, if a clock runs 0.5 % fast.
    fn critical_silence(&self) -> u64 {
        let guard = self.tick.max(100 * MILLI) + self.failure / 100;
        let hold = (2 * self.tick).min(80 * MILLI).max(self.tick);
        (self.failure - guard - 2 * hold - 2 * self.tick) / 201 * 200
    }

    /// The same for a hung daemon.
    fn critical_stall(&self) -> u64 {
        self.stall_limit / 201 * 200
    }
}

/// Idle nodes with corosync's default timeouts, a majority quorum and 100 µs per hop.
pub fn options(nodes: usize, failure_timeout: Option<u32>) -> Options {
    let mut options = Options::quiet(1, Profile::Large, nodes);
    options.totem = TotemOptions { failure_timeout, ..TotemOptions::default() };
    (options.link.delay, options.load.cpg, options.load.safe) = (100 * MICRO, 0, 0);
    Options { quorum: Rule::Majority, fault_time: 0, ..options }
}

/// The trial of a regression seed in `tests/scripted/failover.rs`. Most rings are small and have a short token timeout.
pub fn draw_small(seed: u64) -> Options {
    let rng = &mut Rng::new(seed, 31);
    let nodes = if rng.one_in(50) { rng.between(7, 16) as usize } else { rng.pick(&[3, 3, 3, 3, 3, 4, 4, 5, 5, 6]) };
    let mut options = Options { seed, ..options(nodes, rng.one_in(2).then_some(1000)) };
    options.totem.token = rng.pick(&[Some(1000), Some(1000), Some(1000), None]);
    options.totem.token_coefficient = rng.pick(&[None, Some(0)]);
    options.totem.stall_budget = seed.is_multiple_of(3).then(|| options.totem.failure_timeout.map_or(20_000, |_| 2500));
    options.totem.seqno_unchanged_const = (!rng.one_in(16)).then_some(3);
    options.quorum = rng.pick(&[Rule::Majority, Rule::Majority, Rule::Majority, Rule::None, Rule::draw(seed)]);
    options.link.delay = rng.pick(&[100, 200, 1000]) * MICRO;
    options.link.jitter = rng.pick(&[0, 100, 1000]) * MICRO;
    if rng.one_in(8) {
        (options.link.duplicate, options.link.reorder, options.link.held_up) = (100_000, 20_000, 3 * MILLI);
    }
    if rng.one_in(8) {
        (options.load.cpg, options.load.think, options.load.burst) = (1, 1000 * MILLI, 3);
        (options.load.longest, options.load.long, options.load.safe) = (5000, 200_000, 200_000);
    }
    options.drift = rng.pick(&[0, DRIFT]);
    let timeouts = Timeouts::of(&options.totem, nodes);
    options.outage = rng.pick(&[1, 3]) * timeouts.failure;
    options.plan = Some(draw_plan(rng, nodes, &timeouts));
    if rng.one_in(8) {
        return over_knet(options, KnetOptions::new(rng.pick(&[1, 1, 2])));
    }
    options
}

/// The options of a run of [`Profile::Large`]. The number of events grows with the square of the node count, so most
/// rings are kept to 64 to 72 nodes, the low end of the range.
pub(crate) fn draw_large(seed: u64, nodes: Option<usize>) -> Options {
    let rng = &mut Rng::new(seed, 34);
    let (least, most) = rng.pick(&[[(64, 72); 16].as_slice(), &[(64, 128); 3], &[(128, 256)]].concat());
    let nodes = nodes.unwrap_or(if rng.one_in(100) { 256 } else { rng.between(least, most) as usize });
    let mut options = Options { seed, ..options(nodes, rng.one_in(2).then_some(5000)) };
    (options.link.jitter, options.drift) = (rng.pick(&[0, 20]) * MICRO, rng.pick(&[0, DRIFT]));
    let timeouts = Timeouts::of(&options.totem, nodes);
    options.outage = timeouts.failure;
    let plan = draw_plan(rng, nodes, &timeouts);
    options.plan = Some(Plan { lasts: plan.lasts.min(2 * timeouts.stall_limit), message_every: 1000 * MILLI, ..plan });
    options
}

fn draw_plan(rng: &mut Rng, nodes: usize, timeouts: &Timeouts) -> Plan {
    let bad = rng.index(nodes);
    let fault = draw_fault(rng, bad, nodes, timeouts);
    let Timeouts { failure, token, tick, .. } = *timeouts;
    let lasts = match fault {
        NodeFault::None => 2 * failure,
        NodeFault::Stall => near(rng, timeouts.critical_stall(), 2 * timeouts.stall_limit),
        NodeFault::Crash | NodeFault::PowerOff => near(rng, tick, 2 * failure),
        NodeFault::Cut(_) | NodeFault::Partial { .. } | NodeFault::Freeze | NodeFault::Blackout => {
            near(rng, timeouts.critical_silence(), 3 * failure)
        }
        _ => 2 * failure + rng.pick(&[3, 3, 8, 8, 25]) * token,
    };
    let second = (nodes > 1 && rng.one_in(4)).then(|| ((bad + 1 + rng.index(nodes - 1)) % nodes, draw_trap(rng)));
    let replay_every = if fault == NodeFault::None || rng.one_in(5) { rng.pick(&[1, 5]) * tick } else { 0 };
    let restarted = (replay_every > 0 && rng.one_in(2) || rng.one_in(16)).then(|| rng.index(nodes));
    let message_every = rng.pick(&[250, 500, 1000]) * MILLI;
    Plan { bad, fault, after: rng.below(5 * tick), lasts, second, restarted, replay_every, message_every }
}

/// A time up to 2 % below `limit`, up to a third above it, or anywhere up to `most`.
fn near(rng: &mut Rng, limit: u64, most: u64) -> u64 {
    match rng.below(4) {
        0 => limit - rng.below(limit / 50),
        1 => limit + rng.below(limit / 3),
        _ => rng.below(most),
    }
}

fn draw_fault(rng: &mut Rng, bad: usize, nodes: usize, timeouts: &Timeouts) -> NodeFault {
    let direction = rng.pick(&[Direction::In, Direction::Out, Direction::Both]);
    let Timeouts { failure, token, tick, .. } = *timeouts;
    let mut time = || {
        let most = rng.pick(&[tick, 5 * tick, failure, failure, 2 * failure, 6 * token]);
        rng.between(most / 5, most)
    };
    let (off, on) = (time(), time());
    match rng.below(24) {
        0 => NodeFault::Loss(rng.pick(&[1, 5, 5]), direction),
        1..=4 => NodeFault::Loss(rng.between(10, 99) as u32, direction),
        5 | 6 => {
            let period = rng.pick(&[2, 3, 5, 10, 50]);
            NodeFault::PeriodicLoss { lost: rng.between(1, period - 1) as u32, period: period as u32, direction }
        }
        7..=10 => NodeFault::Flap { off, on, direction },
        11..=13 => NodeFault::Cut(direction),
        14 => NodeFault::Partial {
            peers: rng.below(1 << nodes.min(16)) as u32 & !1u32.checked_shl(bad as u32).unwrap_or(0),
            direction,
        },
        15 => NodeFault::Latency(off.min(2 * failure), direction),
        16 | 17 => NodeFault::Overload { stalls: off, runs: on / rng.pick(&[1, 20]) },
        18 => NodeFault::Crash,
        19 => NodeFault::PowerOff,
        20 => NodeFault::Stall,
        21 => NodeFault::Freeze,
        22 => NodeFault::Blackout,
        _ => NodeFault::None,
    }
}

/// Draws the trigger of a second fault. The frame types 0 to 5 (token, recovery multicast, merge-detect, join, commit
/// token and status) together cover every state of the protocol.
fn draw_trap(rng: &mut Rng) -> Trap {
    let moment = match rng.below(10) {
        6 => Moment::BeforeStore,
        7 => Moment::AfterStore,
        8 => Moment::Config,
        9 => Moment::Outputs(0),
        kind => Moment::Frame(kind as u8),
    };
    let most = if matches!(moment, Moment::Outputs(_) | Moment::Frame(0 | 5)) { 150 } else { 3 };
    Trap { moment, passes: rng.below(most) as u32, strike: rng.pick(&[Strike::Crash, Strike::Isolate, Strike::Pause]) }
}
