//! Schedules in which nothing fails for long: packets are late, reordered or duplicated, and hosts pause.

use std::time::Duration;

use super::{between, draw_cluster};
use crate::cluster::Cluster;
use crate::nodes::Nodes;
use crate::properties::slow::slowness;
use crate::rng::Rng;
use crate::scenario::{Action, Paths, Scenario, Step};

const SIZES: [usize; 8] = [2, 2, 3, 3, 3, 3, 4, 5];
/// The least time between two disturbances, which limits the number of steps.
const SHORTEST_CALM: Duration = Duration::from_millis(150);

/// A slow cluster. Half of the schedules come within 5 % of the limits.
pub fn draw(seed: u64) -> Scenario {
    let rng = &mut Rng::new(seed, 44);
    let cluster = draw_cluster(rng, &SIZES);
    let lasts = (3 * cluster.failure()).max(Duration::from_secs(60));
    let percent = if rng.one_in(2) { 99 } else { rng.between(20, 95) };
    Scenario::new(cluster, disturbances(rng, &cluster, lasts, percent), lasts + Duration::from_secs(5))
}

/// One to three disturbances from the start until `end`, which together reach `percent` of the limits of a slow
/// cluster.
pub fn disturbances(rng: &mut Rng, cluster: &Cluster, end: Duration, percent: u64) -> Vec<Step> {
    let (count, seed) = (rng.pick(&[1, 1, 1, 2, 2, 3]), rng.draw());
    let mut size = cluster.token_timeout();
    loop {
        let rng = &mut Rng::new(seed, 45);
        let steps = Vec::from_iter((0..count).flat_map(|_| disturbance(rng, cluster, size, end)));
        let excess = 100.0 * slowness(&Scenario::new(*cluster, steps.clone(), end)) / percent as f64;
        if excess <= 1.0 {
            return steps;
        }
        size = size.div_f64(excess.clamp(1.01, 2.0));
    }
}

/// A disturbance whose times are in proportion to `size`.
fn disturbance(rng: &mut Rng, cluster: &Cluster, size: Duration, end: Duration) -> Vec<Step> {
    let node = 1 + rng.index(cluster.nodes);
    let (one, rest, all) = (Nodes::one(node), cluster.all().without(node), cluster.all());
    let (both, inward) = (Paths::between(one, rest), Paths::one_way(rest, one));
    let mut paths = rng.pick(&[both, both, inward, inward, Paths::one_way(one, rest), Paths::between(all, all)]);
    if cluster.links > 1 && rng.one_in(2) {
        paths.link = Some(rng.below(cluster.links.into()) as u8);
    }
    let time = Duration::from_micros(size.as_micros() as u64 * rng.between(50, 100) / 100);
    let calm = between(rng, time / 4, time * 2).max(SHORTEST_CALM);
    let throughout = |action: Action| action.lasting(Duration::ZERO, end).to_vec();
    let recurring = |action: Action| action.recurring(Duration::ZERO..end, time, calm);
    let mut steps = match rng.below(10) {
        0 => throughout(Action::Delay(time, time, paths)),
        1 | 2 => throughout(Action::Delay(Duration::ZERO, time, paths)),
        3 => Action::Delay(time / 2, time, paths).recurring(Duration::ZERO..end, 8 * time, 8 * calm),
        4..=6 => recurring(Action::Queue(true, paths)),
        7 | 8 => recurring(Action::Pause(node)),
        _ => recurring(Action::Hang(node)),
    };
    if rng.one_in(5) {
        steps.extend(throughout(Action::Duplicate(rng.pick(&[5, 30, 100]), paths)));
    }
    steps
}

/// A schedule for the check of longer timeouts: no coefficient, no random loss, and silences below *F* / 2.
pub fn draw_silences(seed: u64) -> Scenario {
    let rng = &mut Rng::new(seed, 46);
    let token = Duration::from_secs(rng.pick(&[1, 3]));
    let cluster = Cluster { token, token_coefficient: Duration::ZERO, own_timeout: None, ..draw_cluster(rng, &SIZES) };
    let (failure, node) = (cluster.failure(), 1 + rng.index(cluster.nodes));
    let end = between(rng, failure, 3 * failure);
    let steps = if rng.one_in(2) {
        let percent = rng.between(10, 99);
        disturbances(rng, &cluster, end, percent)
    } else {
        let paths = Paths { both_ways: !rng.one_in(3), ..Paths::of(node, &cluster) };
        let silences = [Action::Loss(100, paths), Action::Queue(true, paths), Action::Pause(node), Action::Hang(node)];
        let (lasts, calm) = (between(rng, failure / 20, failure * 49 / 100), between(rng, failure / 10, failure));
        rng.pick(&silences).recurring(Duration::ZERO..end, lasts, calm)
    };
    Scenario::new(cluster, steps, end + failure)
}
