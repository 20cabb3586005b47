//! The network of the `everyday` section: each node sends at the link rate into a switch with a delay.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use evensong_contract::{Packet, Passage};

/// The largest Ethernet frame at an MTU of 1500.
const FRAME: u32 = 1514;
/// The preamble, checksum and gap that accompany each frame.
const FRAMING: u32 = 24;
/// The payload of a full packet of encrypted knet.
const PAYLOAD: u32 = 1397;
/// The one-way delay between two nodes of one site.
const WITHIN_SITE: Duration = Duration::from_micros(100);

/// The properties of a network that stay the same while its cluster runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network {
    /// The rate of each link, in Mbit/s.
    pub mbit: u32,
    /// The bytes that wait at most at each receiving port. With `None`, only the senders are limited.
    pub port_buffer: Option<u32>,
    /// The first node of a second site. The delay then applies only between the sites.
    pub second_site: Option<usize>,
    pub loss_percent: u32,
}

impl Network {
    pub const GIGABIT: Network = Network { mbit: 1000, port_buffer: None, second_site: None, loss_percent: 0 };

    /// The most bytes of payload that a link carries per second.
    pub fn capacity(self) -> f64 {
        f64::from(PAYLOAD) / self.time_of(FRAME + FRAMING).as_secs_f64()
    }

    fn time_of(self, bytes: u32) -> Duration {
        Duration::from_nanos(u64::from(bytes) * 8000 / u64::from(self.mbit))
    }

    fn is_one_site(self, packet: Packet) -> bool {
        self.second_site.is_some_and(|first| (packet.from >= first) == (packet.to >= first))
    }
}

/// The queues of all links.
pub struct Links {
    network: Network,
    /// For each node, the time at which its earlier packets have left.
    busy_until: Vec<Instant>,
    ports: Vec<Port>,
}

impl Links {
    pub fn new(nodes: usize, network: Network, now: Instant) -> Links {
        Links { network, busy_until: vec![now; nodes], ports: vec![Port::default(); nodes] }
    }

    /// Queues a packet or a GSO batch behind the earlier ones of its sender, and then at its receiver's port. A full
    /// port drops a batch as a whole.
    pub fn carry(&mut self, packet: Packet, sent: Instant, delay: Duration) -> Option<Passage> {
        let length = self.network.time_of(packet.bytes + packet.bytes.div_ceil(FRAME) * FRAMING);
        let start = sent.max(self.busy_until[packet.from - 1]);
        self.busy_until[packet.from - 1] = start + length;
        let end = match self.network.port_buffer {
            Some(buffer) => self.ports[packet.to - 1].reserve(start, length, self.network.time_of(buffer), sent)?,
            None => start + length,
        };
        let delay = if self.network.is_one_site(packet) { WITHIN_SITE } else { delay };
        Some(Passage { wait: end - sent, delay, duplicate: None })
    }
}

/// The times at which a receiving port transmits.
///
/// A packet's fate is decided when it is sent, although it may wait long on its sender's link. A packet that another
/// node sends later can reach the port sooner, and so uses the gaps between the earlier reservations.
#[derive(Clone, Default)]
struct Port {
    /// The ends of the reservations, by their starts.
    busy: BTreeMap<Instant, Instant>,
}

impl Port {
    /// Reserves the earliest free time of this `length` from `start` on, and returns its end. Returns `None` if the
    /// packet would be delayed by more than `longest_wait`.
    fn reserve(&mut self, start: Instant, length: Duration, longest_wait: Duration, now: Instant) -> Option<Instant> {
        while self.busy.first_key_value().is_some_and(|(_, end)| *end <= now) {
            self.busy.pop_first();
        }
        let preceding = self.busy.range(..=start).next_back().filter(|(_, end)| **end >= start);
        let first = preceding.map_or(start, |(first, _)| *first);
        let mut end = start + length;
        for (from, until) in self.busy.range(first..) {
            if *from >= end {
                break;
            }
            end += *until - start.max(*from);
        }
        if end - (start + length) > longest_wait {
            return None;
        }
        while let Some((&from, _)) = self.busy.range(first..end).next() {
            self.busy.remove(&from);
        }
        self.busy.insert(first, end);
        Some(end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRAME_TIME: Duration = Duration::from_nanos(12_304);
    const DELAY: Duration = Duration::from_millis(1);

    /// Sends (from, to, frames) at one time, and returns each packet's wait in frame times.
    fn waits<const N: usize>(port_buffer: Option<u32>, packets: [(usize, usize, u32); N]) -> [Option<u128>; N] {
        let start = Instant::now();
        let mut links = Links::new(3, Network { port_buffer, ..Network::GIGABIT }, start);
        packets.map(|(from, to, frames)| {
            let passage = links.carry(Packet { from, to, link: 0, bytes: frames * FRAME }, start, DELAY)?;
            assert_eq!(passage.delay, DELAY);
            Some(passage.wait.as_nanos() / FRAME_TIME.as_nanos())
        })
    }

    #[test]
    fn without_ports_a_packet_waits_only_for_the_earlier_packets_of_its_sender() {
        assert_eq!(waits(None, [(1, 3, 1), (1, 3, 40), (2, 3, 1)]), [1, 41, 1].map(Some));
    }

    #[test]
    fn senders_share_a_port_and_a_later_packet_uses_the_gaps() {
        let packets = [(1, 3, 10), (1, 2, 10), (1, 3, 10), (2, 3, 5), (2, 3, 10)];
        assert_eq!(waits(Some(1 << 20), packets), [10, 20, 30, 15, 35].map(Some));
    }

    #[test]
    fn a_full_port_drops_a_packet_without_reserving_its_time() {
        let packets = [(1, 3, 40), (2, 3, 20), (2, 3, 5)];
        assert_eq!(waits(Some(30 * (FRAME + FRAMING)), packets), [Some(40), None, Some(45)]);
    }

    #[test]
    fn only_packets_between_sites_have_the_delay() {
        let start = Instant::now();
        let mut links = Links::new(3, Network { second_site: Some(3), ..Network::GIGABIT }, start);
        let delays = [2, 3].map(|to| links.carry(Packet { from: 1, to, link: 0, bytes: 100 }, start, DELAY));
        assert_eq!(delays.map(|passage| passage.map(|it| it.delay)), [Some(WITHIN_SITE), Some(DELAY)]);
    }
}
