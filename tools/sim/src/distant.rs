//! The options of the profile `distant`: rapid membership changes on paths as slow as the fault model allows.
//!
//! The model allows round trips of up to a tenth of the failure timeout. One rotation of nine nodes then takes almost
//! half of that timeout, and many ticks of the failure detector, so its rules act while a token is still on its way.

use evensong_core::config::{TotemConfig, TotemOptions};

use crate::options::{Options, Profile};
use crate::rng::Rng;

/// The token timeout and the failure timeout in milliseconds. `None` is the default.
const TIMEOUTS: [(Option<u32>, Option<u32>); 8] = [
    (None, None),
    (None, None),
    (None, None),
    (None, Some(500)),
    (None, Some(1000)),
    (Some(1000), None),
    (Some(1000), Some(500)),
    (Some(500), None),
];

/// The longest delay in a ring with corosync, in nanoseconds. Such a ring is outside the fault model. On the model's
/// slowest paths, stand-ins alone fail to form a ring in one seed of 16, because late joins keep marking nodes failed.
const MIXED_HOP_MAX: u64 = 5_000_000;
/// The timeouts of such a ring. Its rotation is long only compared with the ticks of a short failure timeout.
const MIXED_TIMEOUTS: [(Option<u32>, Option<u32>); 3] =
    [(None, Some(500)), (None, Some(1000)), (Some(1000), Some(500))];

/// The options of a run of [`Profile::Distant`].
pub(crate) fn draw(seed: u64, nodes: Option<usize>) -> Options {
    let rng = &mut Rng::new(seed, 50);
    let drawn = rng.pick(&[3, 3, 4, 4, 5, 5, 5, 6, 7, 9]);
    let nodes = nodes.unwrap_or(drawn);
    let mut options = Options::draw(seed, Profile::Membership, Some(nodes));
    options.profile = Profile::Distant;

    let is_mixed = options.plain_hosts > 0;
    let (token, failure_timeout) = if is_mixed { rng.pick(&MIXED_TIMEOUTS) } else { rng.pick(&TIMEOUTS) };
    let token_coefficient = rng.pick(&[None, Some(0)]);
    options.totem = TotemOptions { token, token_coefficient, failure_timeout, ..TotemOptions::default() };
    let totem = TotemConfig::derive(&options.totem, nodes);
    let failure = totem.failure.expect("fast membership is on by default").timeout.0;

    let mut hop = failure / 20 * rng.pick(&[10, 25, 50, 99]) / 100;
    if is_mixed {
        options.plain_hosts = 1;
        hop = hop.min(MIXED_HOP_MAX);
    }
    options.link.jitter = hop * rng.pick(&[0, 1, 20]) / 100;
    options.link.delay = hop - options.link.jitter;

    // A membership change takes up to twenty rotations. Some faults interrupt it, and others find a settled ring.
    let change = 20 * hop * nodes as u64;
    options.fault_every = rng.pick(&[failure / 3, failure, failure + change / 2, 2 * failure + change]);
    options.outage = rng.pick(&[failure / 2, 2 * failure, 4 * failure]);
    options.fault_time = change + options.fault_every * rng.between(2, 8);
    options.events_max = options.events_max.min(20_000);
    options.load.think = options.load.think.max(change / 4);
    // A client sends the fragments of a large message one `think` apart, which would outlast the run.
    options.load.partial = 0;
    if options.load.life > 0 {
        options.load.life = options.load.life.max(change);
    }
    options
}
