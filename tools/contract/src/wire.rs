//! When the packets of a scenario arrive. The simulator and the lab both use this model, so that a scenario means the
//! same network in each.

use std::time::Duration;

use crate::conditions::Conditions;
use crate::rng::Rng;
use crate::scenario::{Limit, Scenario};

/// The bytes that can wait at a port with a limited bandwidth, as in a small switch.
const QUEUE_BYTES: u32 = 128 * 1024;
/// A port with a limited packet rate passes the packets of this time in one burst.
const BURST: Duration = Duration::from_secs(1);

/// A packet that enters the network.
#[derive(Clone, Copy, Debug)]
pub struct Packet {
    /// The sending host.
    pub from: usize,
    /// The receiving host.
    pub to: usize,
    /// The knet link.
    pub link: u8,
    /// Its size with all headers.
    pub bytes: u32,
}

/// How a packet crosses the network.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Passage {
    /// Its time in queues, which keep the order of packets.
    pub wait: Duration,
    /// Its further delay, in which other packets can overtake it.
    pub delay: Duration,
    /// The further delay of a second copy.
    pub duplicate: Option<Duration>,
}

/// The network of one run.
#[derive(Debug)]
pub struct Wire {
    conditions: Conditions,
    rng: Rng,
    /// By host, for its outgoing and its incoming packets: until when the earlier packets use up its limit.
    busy_until: Vec<[Duration; 2]>,
}

impl Wire {
    /// The seed decides the random delays and losses.
    pub fn new(scenario: &Scenario, seed: u64) -> Wire {
        let busy_until = vec![[Duration::ZERO; 2]; scenario.cluster.hosts()];
        Wire { conditions: Conditions::of(scenario), rng: Rng::new(seed, 43), busy_until }
    }

    /// Whether a cut or random loss drops a packet. The lab leaves this to the kernel.
    pub fn loses(&mut self, Packet { from, to, link, .. }: Packet, now: Duration) -> bool {
        self.rng.chance(u32::from(self.conditions.at(now).path(from, to, link).loss) * 10_000)
    }

    /// Returns `None` if a limit drops the packet.
    pub fn carry(&mut self, Packet { from, to, link, bytes }: Packet, now: Duration) -> Option<Passage> {
        let state = self.conditions.at(now);
        let mut leaves = now;
        for (direction, host) in [from, to].into_iter().enumerate() {
            if let Some(limit) = state.limit(host) {
                leaves = pass(limit, &mut self.busy_until[host - 1][direction], bytes, leaves)?;
            }
        }
        leaves = self.conditions.first_time(leaves, |state| !state.path(from, to, link).is_queued);
        let path = state.path(from, to, link);
        let is_duplicated = self.rng.chance(u32::from(path.duplicates) * 10_000);
        let [least, most] = [path.least_delay, path.most_delay].map(|delay| delay.as_nanos() as u64);
        let mut delay = || Duration::from_nanos(self.rng.between(least, most));
        Some(Passage { wait: leaves - now, delay: delay(), duplicate: is_duplicated.then(delay) })
    }
}

/// When a packet leaves a limited port; `None` if it is dropped. A limit on bandwidth queues the excess, as a slow link
/// does. A limit on packets drops it, as firewalls and cloud networks do.
fn pass(limit: Limit, busy_until: &mut Duration, bytes: u32, now: Duration) -> Option<Duration> {
    let (cost, capacity) = match limit {
        Limit::Kilobits(rate) => [bytes, QUEUE_BYTES].map(|bytes| Duration::from_millis(8) * bytes / rate).into(),
        Limit::Packets(rate) => (Duration::from_secs(1) / rate, BURST),
    };
    *busy_until = Some(now.max(*busy_until) + cost).filter(|done| *done <= now + capacity)?;
    Some(if matches!(limit, Limit::Kilobits(_)) { *busy_until } else { now })
}
