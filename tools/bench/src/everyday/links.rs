//! The network of the `everyday` section: each node sends at 1 Gbit/s into a switch with a delay.

use std::time::{Duration, Instant};

use evensong_contract::{Packet, Passage};

/// The time of one byte at 1 Gbit/s.
const BYTE_TIME: Duration = Duration::from_nanos(8);
/// The largest Ethernet frame at an MTU of 1500.
const FRAME: u32 = 1514;
/// The preamble, checksum and gap that accompany each frame.
const FRAMING: u32 = 24;
/// The payload of a full packet of encrypted knet.
const PAYLOAD: u32 = 1397;

/// The most bytes of payload that a link carries per second.
pub fn capacity() -> f64 {
    f64::from(PAYLOAD) / (BYTE_TIME * (FRAME + FRAMING)).as_secs_f64()
}

/// The queues of the nodes' outgoing links. Incoming links have no limit.
pub struct Uplinks {
    /// For each node, the time at which its earlier packets have left.
    busy_until: Vec<Instant>,
}

impl Uplinks {
    pub fn new(nodes: usize, now: Instant) -> Uplinks {
        Uplinks { busy_until: vec![now; nodes] }
    }

    /// Queues a packet or a GSO batch behind the earlier ones of its sender.
    pub fn carry(&mut self, packet: Packet, sent: Instant, delay: Duration) -> Passage {
        let bytes = packet.bytes + packet.bytes.div_ceil(FRAME) * FRAMING;
        let busy_until = &mut self.busy_until[packet.from - 1];
        *busy_until = sent.max(*busy_until) + BYTE_TIME * bytes;
        Passage { wait: *busy_until - sent, delay, duplicate: None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_packet_waits_only_for_the_earlier_packets_of_its_sender() {
        let (start, delay) = (Instant::now(), Duration::from_millis(1));
        let mut uplinks = Uplinks::new(3, start);
        let mut wait = |from, frames, after| {
            let passage = uplinks.carry(Packet { from, to: 3, link: 0, bytes: frames * FRAME }, start + after, delay);
            assert_eq!(passage.delay, delay);
            passage.wait
        };
        let frame = Duration::from_nanos(12_304);
        assert_eq!(wait(1, 1, Duration::ZERO), frame);
        assert_eq!(wait(1, 40, Duration::ZERO), frame * 41);
        assert_eq!(wait(2, 1, Duration::ZERO), frame);
        assert_eq!(wait(1, 1, frame), frame * 41);
        assert_eq!(wait(1, 1, delay), frame);
    }
}
