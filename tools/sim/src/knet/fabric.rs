//! The physical links: interface MTUs, and the impairments of each link in each direction.

use evensong_core::knet::LINKS_MAX;

use super::{Datagram, LinkSpec};
use crate::host::NEVER;
use crate::rng::Rng;

/// One direction of one link between two hosts. Each impairment lasts until an instant.
#[derive(Clone, Copy, Debug, Default)]
pub struct Lane {
    /// When the cut ends. Nothing passes until then.
    pub cut_until: u64,
    /// Datagrams lost per million.
    pub loss: u32,
    /// When the loss ends.
    pub loss_until: u64,
    /// The MTU of a black hole: larger IP packets vanish without an error.
    pub mtu: u32,
    /// When the black hole ends.
    pub mtu_until: u64,
    /// The queue of other traffic, which delays every datagram.
    pub congestion: Congestion,
}

/// A queue that other traffic fills at a constant rate and keeps full.
#[derive(Clone, Copy, Debug, Default)]
pub struct Congestion {
    /// When it begins to fill.
    pub from: u64,
    /// The nanoseconds that it takes to fill.
    pub ramp: u64,
    /// The delay of the full queue.
    pub delay: u64,
    /// When the other traffic ends.
    pub until: u64,
}

impl Congestion {
    fn delay_at(&self, now: u64) -> u64 {
        let age = now.saturating_sub(self.from);
        match now < self.until {
            true if age < self.ramp => (u128::from(self.delay) * u128::from(age) / u128::from(self.ramp)) as u64,
            true => self.delay,
            false => 0,
        }
    }
}

impl Lane {
    fn impaired_until(&self) -> u64 {
        let drained = self.congestion.until.saturating_add(self.congestion.delay);
        self.cut_until.max(self.loss_until).max(self.mtu_until).max(drained)
    }
}

/// All links between all hosts.
#[derive(Debug)]
pub struct Fabric {
    links: [LinkSpec; LINKS_MAX],
    /// MTUs by host and link.
    pub interfaces: Vec<[u32; LINKS_MAX]>,
    /// By sender, receiver and link.
    pub lanes: Vec<Vec<[Lane; LINKS_MAX]>>,
    rng: Rng,
}

impl Fabric {
    pub(super) fn new(links: [LinkSpec; LINKS_MAX], hosts: usize, seed: u64) -> Fabric {
        let lanes = vec![vec![Default::default(); hosts]; hosts];
        Fabric { links, interfaces: vec![links.map(|link| link.mtu); hosts], lanes, rng: Rng::new(seed, 21) }
    }

    /// The largest IP packet that passes; 0 if the direction is cut.
    pub fn mtu(&self, from: usize, to: usize, link: usize, now: u64) -> u32 {
        let interfaces = self.interfaces[from][link].min(self.interfaces[to][link]);
        match &self.lanes[from][to][link] {
            lane if now < lane.cut_until => 0,
            lane if now < lane.mtu_until => lane.mtu.min(interfaces),
            _ => interfaces,
        }
    }

    /// Whether some link passes pings, but keeps dropping packets below the minimum MTU after the faults have ended.
    pub fn has_undersized_link(&self) -> bool {
        let is_undersized = |(lane, spec): (&Lane, &LinkSpec)| lane.mtu_until == NEVER && lane.mtu < spec.minimum_mtu();
        self.lanes.iter().flatten().any(|lanes| lanes.iter().zip(&self.links).any(is_undersized))
    }

    /// The MTU of the sender's interface, if the datagram exceeds it.
    pub(super) fn refuses(&self, datagram: &Datagram) -> Option<u32> {
        let mtu = self.interfaces[datagram.sender()][datagram.link()];
        (datagram.size(self.links[datagram.link()].ipv6) > mtu).then_some(mtu)
    }

    /// The delay that the link adds to `datagram`; `None` if the datagram is lost.
    pub(crate) fn carry(&mut self, datagram: &Datagram, to: usize, now: u64) -> Option<u64> {
        let (from, link) = (datagram.sender(), datagram.link());
        let (lane, spec) = (self.lanes[from][to][link], self.links[link]);
        let lost = now < lane.loss_until && self.rng.chance(lane.loss);
        let passes = !lost && datagram.size(spec.ipv6) <= self.mtu(from, to, link, now);
        passes.then(|| spec.delay + lane.congestion.delay_at(now))
    }

    /// The delay of the slowest link.
    pub fn longest_delay(&self) -> u64 {
        self.links.iter().map(|link| link.delay).max().unwrap_or(0)
    }

    /// When the last impairment of a link between two hosts ends, or ended.
    pub(super) fn impaired_until(&self, a: usize, b: usize, link: usize) -> u64 {
        self.lanes[a][b][link].impaired_until().max(self.lanes[b][a][link].impaired_until())
    }

    /// Ends loss and congestion on a link between two hosts. Cuts and MTU black holes end too if `repair` is set, and
    /// otherwise become permanent.
    pub(super) fn end_transient_faults(&mut self, a: usize, b: usize, link: usize, repair: bool, now: u64) {
        for (from, to) in [(a, b), (b, a)] {
            let lane = &mut self.lanes[from][to][link];
            (lane.loss_until, lane.congestion) = (0, Congestion::default());
            for until in [&mut lane.cut_until, &mut lane.mtu_until] {
                *until = if *until > now && !repair { NEVER } else { 0 };
            }
        }
    }
}
