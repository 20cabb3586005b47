//! Random scenarios. Each module draws the schedules of one [`Search`](crate::Search).

pub mod faults;
pub mod network;
pub mod operator;
pub mod slow;
pub mod together;

use std::time::Duration;

use crate::cluster::{Cluster, Quorum, Transport};
use crate::rng::Rng;

/// A random number of milliseconds between two times.
fn between(rng: &mut Rng, least: Duration, most: Duration) -> Duration {
    Duration::from_millis(rng.between(least.as_millis() as u64, most.as_millis() as u64))
}

/// A cluster with one to three links and default or cloud timers. Some rings are classic or mixed. There is no quorum
/// device, whose timeouts do not follow the cluster's.
fn draw_cluster(rng: &mut Rng, sizes: &[usize]) -> Cluster {
    let nodes = rng.pick(sizes);
    let mut cluster = Cluster { quorum: Quorum { device: None, ..draw_quorum(rng, nodes) }, ..Cluster::new(nodes) };
    cluster.token = Duration::from_secs(rng.pick(&[3, 3, 3, 3, 3, 1, 10, 30]));
    match rng.one_in(8) {
        true => cluster.transport = Transport::Udpu,
        false => cluster.links = rng.pick(&[1, 1, 1, 1, 2, 2, 3]),
    }
    match rng.below(12) {
        0 => cluster.fast_membership = false,
        1 => cluster.corosync = Some(1 + rng.index(nodes)),
        2 => cluster.own_timeout = Some((1 + rng.index(nodes), Duration::from_secs(1))),
        _ => {}
    }
    cluster
}

fn draw_quorum(rng: &mut Rng, nodes: usize) -> Quorum {
    let majority = Quorum::default();
    let two_node = Quorum { two_node: true, ..majority };
    let tie_breaker = Quorum { auto_tie_breaker: true, ..majority };
    let device = Quorum { device: Some(Duration::from_secs(rng.pick(&[5, 30, 30]))), ..majority };
    let wait_for_all = Quorum { wait_for_all: true, ..majority };
    let last_man = Quorum { last_man_standing: true, ..wait_for_all };
    let weighted = Quorum { heavy: Some(1 + rng.index(nodes)), ..majority };
    match nodes {
        2 => rng.pick(&[two_node, two_node, two_node, tie_breaker, tie_breaker, tie_breaker, device, weighted]),
        4 => rng.pick(&[majority, tie_breaker, tie_breaker, device, weighted, last_man]),
        _ => rng.pick(&[majority, majority, majority, majority, majority, wait_for_all, last_man]),
    }
}
