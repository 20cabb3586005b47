//! Schedules in which one cause hits all nodes: the whole network is away, all machines pause, or the power fails.

use std::time::Duration;

use super::{between, draw_quorum};
use crate::bounds::AT_ONCE;
use crate::cluster::{Cluster, Transport};
use crate::nodes::Nodes;
use crate::rng::Rng;
use crate::scenario::{Action, Paths, Scenario, Step};

/// When the cause begins. A node may have been stopped before.
const START: Duration = Duration::from_secs(4);
/// The time from the last repair to the end of the scenario.
const AFTERMATH: Duration = Duration::from_secs(6);

/// The scenario of a seed.
pub fn draw(seed: u64) -> Scenario {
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
    steps.extend(stopped.map(|node| Step { at: Duration::ZERO, action: Action::Stop(node) }));
    let last = steps.iter().map(|step| step.at).fold(end, Duration::max);
    Scenario::new(cluster, steps, last + AFTERMATH)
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
