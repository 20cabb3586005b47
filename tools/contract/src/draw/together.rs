//! Schedules in which one cause hits nodes together: the whole network is away, the power fails, or so many machines
//! pause that the rest has no quorum.

use std::time::Duration;

use super::{between, draw_quorum};
use crate::bounds::AT_ONCE;
use crate::cluster::{Cluster, Quorum, Transport};
use crate::nodes::Nodes;
use crate::rng::Rng;
use crate::scenario::{Action, Paths, Scenario, Step};
use crate::state::State;

/// When the cause begins. A node may have been stopped before.
const START: Duration = Duration::from_secs(4);
/// The time from the last repair to the end of the scenario.
const AFTERMATH: Duration = Duration::from_secs(6);

/// The scenario of a seed.
pub fn draw(seed: u64) -> Scenario {
    if seed % 3 == 1 {
        return shared_datastore(&mut Rng::new(seed, 51));
    }
    let rng = &mut Rng::new(seed, 49);
    let nodes = rng.pick(&[2, 3, 3, 4, 5, 5, 6, 7]);
    let mut cluster = Cluster { quorum: draw_quorum(rng, nodes), ..Cluster::new(nodes) };
    cluster.token = Duration::from_secs(rng.pick(&[3, 3, 3, 3, 1, 10, 30]));
    cluster.transport = if rng.one_in(8) { Transport::Udpu } else { Transport::Knet };
    let stopped = (nodes > 2 && rng.one_in(4)).then(|| 1 + rng.index(nodes));
    let mut order = Vec::from_iter((cluster.all() - Nodes::from_iter(stopped)).iter());
    (1..order.len()).for_each(|last| order.swap(last, rng.index(last + 1)));
    let failure = cluster.failure();
    let end = START + between(rng, failure / 2, 3 * failure);
    let mut steps = match rng.below(8) {
        0 => in_turn(rng, &order, |_, node| Action::PowerOff(node), end, 2 * AT_ONCE),
        1..=3 => {
            let pause = |rng: &mut Rng, node: usize| rng.pick(&[Action::Pause, Action::Pause, Action::Suspend])(node);
            in_turn(rng, &order, pause, end, failure / 3)
        }
        _ => outage(rng, &cluster, &order, end),
    };
    if let Some(node) = stopped {
        // After the longer wait, the cause is the only fault, and has the promises for one fault.
        let wait = rng.pick(&[Duration::ZERO, failure]);
        for step in &mut steps {
            step.at += wait;
        }
        steps.push(Step { at: Duration::ZERO, action: Action::Stop(node) });
    }
    let last = steps.iter().map(|step| step.at).fold(end, Duration::max);
    Scenario::new(cluster, steps, last + AFTERMATH)
}

/// The machines on one datastore pause. At least one other keeps running, but those that do have no quorum.
fn shared_datastore(rng: &mut Rng) -> Scenario {
    let nodes = rng.pick(&[3, 3, 4, 4, 5, 6, 7]);
    let mut cluster = Cluster { quorum: draw_quorum(rng, nodes), ..Cluster::new(nodes) };
    if nodes == 6 {
        let tie_breaker = Quorum { auto_tie_breaker: true, ..Quorum::default() };
        let device = Quorum { device: Some(Duration::from_secs(30)), ..Quorum::default() };
        cluster.quorum = rng.pick(&[cluster.quorum, tie_breaker, device]);
    }
    cluster.token = Duration::from_secs(rng.pick(&[3, 3, 3, 3, 1, 10, 30]));
    cluster.transport = if rng.one_in(8) { Transport::Udpu } else { Transport::Knet };

    let state = State::new(&cluster);
    let lacks_quorum = |running: &Nodes| !state.has_quorum(*running, cluster.arbiter().is_some());
    let splits = Nodes::subsets(nodes).filter(|running| (1..=nodes - 2).contains(&running.len()));
    let running = rng.pick(&Vec::from_iter(splits.filter(lacks_quorum)));
    let mut paused = Vec::from_iter((cluster.all() - running).iter());
    rng.shuffle(&mut paused);

    let failure = cluster.failure();
    // Half of the pauses end while the running nodes are giving up the paused ones.
    let length = if rng.one_in(2) {
        between(rng, failure * 2 / 3, failure * 11 / 10)
    } else {
        between(rng, failure / 2, 3 * failure)
    };
    let skew = rng.pick(&[Duration::ZERO, AT_ONCE]);
    let mut steps = Vec::new();
    for (node, lag) in paused.iter().zip(lags(rng, paused.len(), failure / 3)) {
        let start = START + between(rng, Duration::ZERO, skew);
        let pause = rng.pick(&[Action::Pause, Action::Pause, Action::Suspend])(*node);
        steps.extend(pause.lasting(start, START + length + lag - start));
    }
    Scenario::new(cluster, steps, START + length + failure / 3 + AFTERMATH)
}

/// A fault of each node. The first of them ends at `end`, and the others at most `spread` later.
fn in_turn(
    rng: &mut Rng,
    nodes: &[usize],
    fault: impl Fn(&mut Rng, usize) -> Action,
    end: Duration,
    spread: Duration,
) -> Vec<Step> {
    let mut steps = Vec::new();
    for (node, lag) in nodes.iter().zip(lags(rng, nodes.len(), spread)) {
        steps.extend(fault(rng, *node).lasting(START, end - START + lag));
    }
    steps
}

/// Ascending times, of which the first is zero. The last is often `spread` itself.
fn lags(rng: &mut Rng, count: usize, spread: Duration) -> Vec<Duration> {
    let mut lags = Vec::from_iter((1..count).map(|_| between(rng, Duration::ZERO, spread * 5 / 4).min(spread)));
    lags.push(Duration::ZERO);
    lags.sort_unstable();
    lags
}

/// The switch is down until `end`, and its ports return in this `order`. The arbiter's is the first or the
/// last. The last one may return much later, and an operator may restart a daemon meanwhile.
fn outage(rng: &mut Rng, cluster: &Cluster, order: &[usize], end: Duration) -> Vec<Step> {
    let hosts = Nodes::up_to(cluster.hosts());
    let mut steps = vec![Step { at: START, action: Action::Loss(100, Paths::between(hosts, hosts)) }];
    let (spread, mut ports) = (rng.pick(&[Duration::ZERO, AT_ONCE]), order.to_vec());
    ports.extend(cluster.arbiter().filter(|_| rng.one_in(2)));
    let mut lags = lags(rng, ports.len(), spread);
    if let Some(last) = lags.last_mut().filter(|_| rng.one_in(4)) {
        *last += between(rng, AT_ONCE, AFTERMATH);
    }
    let mut repaired = hosts - ports.iter().copied().collect();
    for (node, lag) in ports.iter().zip(lags) {
        repaired = repaired | Nodes::one(*node);
        steps.push(Step { at: end + lag, action: Action::Loss(0, Paths::between(Nodes::one(*node), repaired)) });
    }
    if rng.one_in(6) {
        steps.extend(Action::Stop(rng.pick(order)).lasting(between(rng, START, end), 2 * AT_ONCE));
    }
    steps
}
