//! How long the messages of one healthy node take to reach all healthy nodes.

use std::ops::Range;

use crate::check::Checker;
use crate::payload::Content;

/// Measures the service that the healthy nodes get during a fault: the latencies and stalls of one client's messages.
/// Every node delivers those messages in the order of sending. "Service" here means the quality of delivery, and not a
/// service such as cpg or votequorum.
#[derive(Debug)]
pub struct Service {
    /// The client.
    pub sender: u32,
    /// The healthy hosts, and how many messages each has delivered.
    delivered: Vec<(usize, usize)>,
    /// When the client first tried to send each message.
    offered: Vec<u64>,
    /// For each message, the nanoseconds from that attempt until the last healthy host delivered it.
    pub latencies: Vec<u64>,
    /// The transit periods of the messages that took longer than [`Service::STALL`]. Overlapping periods are merged.
    pub stalls: Vec<Range<u64>>,
}

impl Service {
    /// A longer latency is a stall.
    pub const STALL: u64 = 600_000_000;

    /// Creates the measurement for these hosts.
    pub fn new(healthy: &[usize]) -> Service {
        let delivered = healthy.iter().map(|host| (*host, 0)).collect();
        Service { sender: u32::MAX, delivered, offered: Vec::new(), latencies: Vec::new(), stalls: Vec::new() }
    }

    /// Records the client's first attempt to send its next message.
    pub fn offer(&mut self, now: u64) {
        self.offered.push(now);
    }

    /// Records an evs delivery, if it is a message from the measured client to a host's observer.
    pub fn on_evs(&mut self, checker: &Checker, host: usize, client: u32, bytes: &[u8], now: u64) {
        let message = Content::number(bytes).and_then(|number| checker.messages.get(number as usize));
        if client == checker.views[host].observer && message.is_some_and(|message| message.sender == self.sender) {
            self.deliver(host, now);
        }
    }

    fn deliver(&mut self, host: usize, now: u64) {
        self.delivered.iter_mut().filter(|(other, _)| *other == host).for_each(|(_, count)| *count += 1);
        if self.delivered.iter().any(|(_, count)| *count <= self.latencies.len()) || self.delivered.is_empty() {
            return;
        }
        let offered = self.offered[self.latencies.len()];
        self.latencies.push(now - offered);
        match self.stalls.last_mut() {
            _ if now - offered <= Service::STALL => {}
            Some(last) if offered <= last.end => last.end = now,
            _ => self.stalls.push(offered..now),
        }
    }

    /// The age of the oldest message that has not reached all healthy hosts.
    pub fn stall(&self, now: u64) -> u64 {
        self.offered.get(self.latencies.len()).map_or(0, |offered| now - offered)
    }

    /// The percentage of all messages that took at most `limit`.
    pub fn percent_within(&self, limit: u64) -> usize {
        100 * self.latencies.iter().filter(|latency| **latency <= limit).count() / self.offered.len().max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_stalls_count_once_and_a_stall_begins_with_a_waiting_message() {
        const SECOND: u64 = 1_000_000_000;
        let mut service = Service::new(&[0, 2]);
        [0, 1, 5].into_iter().for_each(|at| service.offer(at * SECOND));
        for (host, at) in [(0, 0), (1, 0), (0, 1), (2, 2), (2, 3)] {
            service.deliver(host, at * SECOND);
        }
        assert_eq!(service.latencies, [2 * SECOND; 2]);
        assert_eq!(service.stalls.as_slice(), std::slice::from_ref(&(0..3 * SECOND)));
        assert_eq!(service.stall(7 * SECOND), 2 * SECOND);
        assert_eq!([SECOND, 2 * SECOND].map(|limit| service.percent_within(limit)), [0, 66]);
    }
}
