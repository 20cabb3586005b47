//! Address resolution (ARP) for hosts that are off, with Linux's default limits.
//!
//! A packet for such a host does not leave. It counts against its socket until the kernel gives up and drops it. A
//! real kernel keeps using a cached address for some seconds, whereas the model asks at once, which is the worst case.

use std::collections::{BTreeMap, VecDeque};

use crate::shaper::Queued;

/// How long the kernel asks for an address, in nanoseconds: three requests, one second apart.
const RESOLUTION_TIME: u64 = 3_000_000_000;
/// The most bytes that wait for one address (`unres_qlen_bytes`). The oldest packets make room for new ones.
const PENDING_MAX: u64 = 212_992;

/// The packets that wait for one address.
#[derive(Debug, Default)]
struct Resolution {
    fails_at: u64,
    packets: VecDeque<Queued>,
    bytes: u64,
}

/// The unanswered requests of one host.
#[derive(Debug, Default)]
pub struct Neighbours {
    /// The packets that have had to wait.
    pub held: u64,
    /// By the host that is off.
    resolutions: BTreeMap<usize, Resolution>,
}

impl Neighbours {
    /// Keeps a packet for the host `to`, which is off.
    pub(crate) fn hold(&mut self, to: usize, packet: Queued, now: u64) {
        self.held += 1;
        let resolution = self.resolutions.entry(to).or_default();
        if resolution.fails_at <= now {
            *resolution = Resolution { fails_at: now + RESOLUTION_TIME, ..Resolution::default() };
        }
        resolution.bytes += packet.wire_bytes();
        resolution.packets.push_back(packet);
        while resolution.bytes > PENDING_MAX {
            let oldest = resolution.packets.pop_front().expect("the bytes belong to packets");
            resolution.bytes -= oldest.wire_bytes();
        }
    }

    /// The packets that still wait at `now`.
    pub(crate) fn packets(&self, now: u64) -> impl Iterator<Item = &Queued> {
        let running = self.resolutions.values().filter(move |resolution| now < resolution.fails_at);
        running.flat_map(|resolution| &resolution.packets)
    }

    /// Forgets the packets, because their sockets are closed.
    pub(super) fn clear(&mut self) {
        self.resolutions.clear();
    }
}
