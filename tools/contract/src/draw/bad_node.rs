//! Schedules in which one node of a settled ring goes bad. Its faults last about as long as the timeouts, where races
//! are likely. Most rings have short timeouts, so that a run has few events.

use std::time::Duration;

use super::{between, draw_quorum};
use crate::bounds::Cause;
use crate::cluster::{Cluster, Transport};
use crate::nodes::Nodes;
use crate::rng::Rng;
use crate::scenario::{Action, Paths, Scenario, Step};

/// The shortest phase of a fault.
const SHORTEST: Duration = Duration::from_millis(10);
/// The time from the repair to the end of the scenario. It covers the longest time that the contract allows for a
/// node's return, 15 s.
const AFTERMATH: Duration = Duration::from_secs(18);

/// The scenario of a seed.
pub fn draw(seed: u64) -> Scenario {
    let rng = &mut Rng::new(seed, 57);
    let cluster = Cluster { stall_budget: seed.is_multiple_of(3), ..draw_cluster(rng) };
    let steps = draw_fault(rng, &cluster);
    let last = steps.iter().map(|step| step.at).max().unwrap_or_default();
    Scenario::new(cluster, steps, last + AFTERMATH)
}

fn draw_cluster(rng: &mut Rng) -> Cluster {
    let mut nodes = rng.pick(&[3, 3, 3, 3, 3, 4, 4, 5, 5, 6]);
    if rng.one_in(50) {
        nodes = rng.pick(&[7, 8]);
    }
    let mut cluster = Cluster::new(nodes);
    if rng.one_in(5) {
        cluster.quorum = draw_quorum(rng, nodes);
    }
    cluster.token = Duration::from_secs(rng.pick(&[1, 1, 1, 3]));
    if rng.one_in(2) {
        cluster.token_coefficient = Duration::ZERO;
    }
    if rng.one_in(2) {
        cluster.failure_timeout = Some(Duration::from_secs(1));
    }
    cluster.transport = if rng.one_in(8) { Transport::Knet } else { Transport::Udpu };
    cluster
}

fn draw_fault(rng: &mut Rng, cluster: &Cluster) -> Vec<Step> {
    let bad = 1 + rng.index(cluster.nodes);
    let others = Nodes::up_to(cluster.hosts()).without(bad);
    let paths = draw_paths(rng, bad, others);
    let failure = cluster.failure();
    let silence = near(rng, cluster.bounds().survived(Cause::Silence), 3 * failure);
    let long = 2 * failure + cluster.token * rng.pick(&[3, 3, 8, 8, 25]);
    let (action, lasts) = match rng.below(22) {
        0 => (Action::Loss(rng.pick(&[1, 5, 5]), paths), long),
        1..=5 => (Action::Loss(rng.between(10, 99) as u8, paths), long),
        6..=9 => return intermittent(rng, Action::Loss(100, paths), cluster, long),
        10 | 11 => return intermittent(rng, Action::Hang(bad), cluster, long),
        12..=14 => (Action::Loss(100, paths), silence),
        15 => {
            let peers = draw_some(rng, others);
            (Action::Loss(100, draw_paths(rng, bad, peers)), silence)
        }
        16 => {
            let most = phase(rng, cluster).min(2 * failure);
            (Action::Delay(most / 2, most, paths), long)
        }
        17 => (Action::Kill(bad), between(rng, SHORTEST, 2 * failure)),
        18 => (Action::PowerOff(bad), between(rng, SHORTEST, 2 * failure)),
        19 => (Action::Hang(bad), near(rng, cluster.bounds().survived(Cause::Hang), 2 * cluster.stall_limit())),
        20 => (Action::Pause(bad), silence),
        _ => (Action::Loss(100, Paths::between(cluster.all(), cluster.all())), silence),
    };
    action.lasting(Duration::ZERO, lasts).to_vec()
}

/// At least one of these nodes.
fn draw_some(rng: &mut Rng, nodes: Nodes) -> Nodes {
    let mut some = nodes;
    for node in nodes.iter() {
        if some.len() > 1 && rng.one_in(2) {
            some = some.without(node);
        }
    }
    some
}

/// The paths from the bad node to its `peers`, those back, or both.
fn draw_paths(rng: &mut Rng, bad: usize, peers: Nodes) -> Paths {
    let bad = Nodes::one(bad);
    rng.pick(&[Paths::one_way(bad, peers), Paths::one_way(peers, bad), Paths::between(bad, peers)])
}

/// A time up to 2 % below `limit`, up to a third above it, or anywhere up to `most`.
fn near(rng: &mut Rng, limit: Duration, most: Duration) -> Duration {
    match rng.below(4) {
        0 => between(rng, limit - limit / 50, limit),
        1 => between(rng, limit, limit + limit / 3),
        _ => between(rng, SHORTEST, most),
    }
}

/// The steps of a fault that comes and goes for the time `lasts`.
fn intermittent(rng: &mut Rng, action: Action, cluster: &Cluster, lasts: Duration) -> Vec<Step> {
    let present = phase(rng, cluster);
    let absent = phase(rng, cluster);
    action.recurring(Duration::ZERO..lasts, present, absent)
}

/// A time of the order of one of the protocol's timers.
fn phase(rng: &mut Rng, cluster: &Cluster) -> Duration {
    let failure = cluster.failure();
    let most = rng.pick(&[failure / 20, failure / 5, failure, failure, 2 * failure, 6 * cluster.token]);
    between(rng, SHORTEST.max(most / 5), most)
}
