//! Schedules for networks that are worse than a LAN: delays beyond those of a slow cluster, a node that must return
//! over a slow path, faults of single links, and a node that is faulty for five minutes.

use std::time::Duration;

use super::{between, draw_cluster, slow};
use crate::cluster::{Cluster, Transport};
use crate::measures::SERVICE_TIME;
use crate::nodes::Nodes;
use crate::rng::Rng;
use crate::scenario::{Action, Paths, Scenario};

/// The scenario of a seed.
pub fn draw(seed: u64) -> Scenario {
    let rng = &mut Rng::new(seed, 47);
    let cluster = draw_cluster(rng, &[2, 3, 3, 3, 4]);
    let node = 1 + rng.index(cluster.nodes);
    match rng.below(9) {
        0 => lasting_fault(rng, cluster, node),
        1 | 2 => beyond_slow(rng, cluster),
        3 | 4 => link_faults(rng, Cluster { transport: Transport::Knet, links: cluster.links.max(2), ..cluster }, node),
        _ => slow_return(rng, cluster, node),
    }
}

fn beyond_slow(rng: &mut Rng, cluster: Cluster) -> Scenario {
    let (end, percent) = ((2 * cluster.failure()).max(Duration::from_secs(60)), rng.between(100, 300));
    Scenario::new(cluster, slow::disturbances(rng, &cluster, end, percent), end + Duration::from_secs(5))
}

fn slow_return(rng: &mut Rng, cluster: Cluster, node: usize) -> Scenario {
    let timeout = cluster.corosync_timeout();
    let (end, percent) = (4 * timeout + Duration::from_secs(20), rng.between(10, 99));
    let mut steps = slow::disturbances(rng, &cluster, end, percent);
    let cut = Action::Loss(100, Paths::of(node, &cluster));
    let fault = rng.pick(&[cut, cut, Action::Kill(node), Action::PowerOff(node)]);
    steps.extend(fault.lasting(between(rng, Duration::ZERO, timeout / 4), 2 * timeout));
    Scenario::new(cluster, steps, end)
}

/// Each link of the node works, fails in one or both directions, or loses packets.
fn link_faults(rng: &mut Rng, cluster: Cluster, node: usize) -> Scenario {
    let (one, rest, timeout) = (Nodes::one(node), cluster.all().without(node), cluster.corosync_timeout());
    let mut steps = Vec::new();
    for link in 0..cluster.links {
        let paths = rng.pick(&[Paths::between(one, rest), Paths::one_way(one, rest), Paths::one_way(rest, one)]);
        let fault = Action::Loss(rng.pick(&[100, 100, 100, 60, 20]), Paths { link: Some(link), ..paths });
        if link == 0 || !rng.one_in(3) {
            steps.extend(fault.lasting(between(rng, Duration::ZERO, timeout), 4 * timeout));
        }
    }
    Scenario::new(cluster, steps, 6 * timeout + Duration::from_secs(10))
}

fn lasting_fault(rng: &mut Rng, cluster: Cluster, node: usize) -> Scenario {
    let (paths, timeout) = (Paths::of(node, &cluster), cluster.corosync_timeout());
    let [down, up] = [(); 2].map(|()| between(rng, timeout / 4, timeout * 3 / 2));
    let steps = match rng.one_in(3) {
        true => Action::Loss(rng.pick(&[10, 30, 60, 90]), paths).lasting(Duration::ZERO, SERVICE_TIME).to_vec(),
        false => Action::Loss(100, paths).recurring(Duration::ZERO..SERVICE_TIME, down, up),
    };
    Scenario::new(cluster, steps, SERVICE_TIME)
}
