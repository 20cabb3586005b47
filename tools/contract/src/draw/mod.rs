//! Random scenarios. Each module draws the schedules of one [`Search`](crate::Search).

pub mod bad_node;
pub mod faults;
pub mod network;
pub mod operator;
mod quorum;
pub mod slow;
pub mod together;

use std::time::Duration;

use self::quorum::draw_quorum;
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
