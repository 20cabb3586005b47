//! Measures how far a client lags behind in reading its events. The node's flow control decides whether to slow down
//! the senders.

use evensong_proto::ids::NodeId;

use super::connection::QueueLevel;

/// With several nodes, a reader with at least this many unread bytes counts as behind. A longer queue does not fit into
/// the CPU cache. A limit of 1 MB would slow the senders too early, and cost up to a third of the throughput.
const BEHIND: u32 = 3_000_000;
/// Delivered bytes between two checks for space in the event queue.
const PROBE: u32 = 4096;
/// Delivered bytes between two measurements of a reader.
const SAMPLE: u32 = 128 * 1024;
/// Counted for each event in addition to its payload.
const EVENT_OVERHEAD: u32 = 32;
/// The most that `Lag::in_flight` reports. The counter behind it can be higher if a client left a group before its own
/// messages were delivered back to it.
const IN_FLIGHT_MAX: u64 = 16 << 20;

/// The measurements of one reader.
#[derive(Debug, Default)]
pub struct Lag {
    behind: bool,
    /// Bytes delivered since the last measurement.
    unmeasured: u32,
    /// Bytes of messages that the client has sent, and that have yet to be delivered back to it.
    in_flight: u64,
    /// The node that those messages will come from.
    origin: NodeId,
}

impl Lag {
    /// Whether the reader was behind when it was last measured.
    #[inline]
    pub fn is_behind(&self) -> bool {
        self.behind
    }

    /// If the event queue is due for a check after an event of `len` bytes, returns a number of bytes. The queue counts
    /// as full if it has no space for that many more. No check is due while the reader is behind. Call this before
    /// [`Lag::delivered`].
    #[inline]
    pub fn probe(&self, len: u32) -> Option<u32> {
        (!self.behind && self.unmeasured % PROBE + len + EVENT_OVERHEAD >= PROBE).then_some(len + PROBE)
    }

    /// Counts a delivered event; true if a measurement is due.
    #[inline]
    pub fn delivered(&mut self, len: u32) -> bool {
        self.unmeasured = self.unmeasured.saturating_add(len + EVENT_OVERHEAD);
        self.unmeasured >= SAMPLE
    }

    /// Takes a measurement. `full` is true if the event queue has no space for further events. The reader then counts
    /// as behind; on a single node, that is the only way to fall behind.
    pub fn measure(&mut self, level: QueueLevel, full: bool, multi_node: bool) {
        self.unmeasured = 0;
        // On one node, a reader stays behind until its queue has drained to half the quota, because refilling a full
        // queue message by message would cost a wake-up for each message. With several nodes, it stays behind until it
        // has drained below `BEHIND` or half the quota, whichever is less.
        self.behind = full
            || match (multi_node, self.behind) {
                (false, behind) => behind && level.occupied > level.quota / 2,
                (true, false) => level.unread >= BEHIND,
                (true, true) => level.unread >= BEHIND.min(level.quota / 2),
            };
    }

    /// Records that the client has sent a message of `len` bytes that it will receive from `origin`.
    #[inline]
    pub fn sent(&mut self, origin: NodeId, len: u32) {
        self.origin = origin;
        // The extra byte lets `claim` recognize empty messages too.
        self.in_flight += u64::from(len) + 1;
    }

    /// Whether a delivered message counts as the client's own. evs messages do not name their process, so the decision
    /// uses only the node and the size. It may be wrong for single messages, but never counts more bytes than the
    /// client has sent.
    #[inline]
    pub fn claim(&mut self, origin: NodeId, len: u32) -> bool {
        let own = self.in_flight > u64::from(len) && origin == self.origin;
        self.in_flight -= if own { u64::from(len) + 1 } else { 0 };
        own
    }

    /// Bytes of its own messages that are still to come.
    pub fn in_flight(&self) -> u64 {
        self.in_flight.min(IN_FLIGHT_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_stays_behind_until_it_has_caught_up() {
        let mut lag = Lag::default();
        let mut measure = |(unread, full, multi_node)| {
            lag.measure(
                QueueLevel { unread, occupied: unread, quota: 8_000_000, ..QueueLevel::default() },
                full,
                multi_node,
            );
            lag.is_behind()
        };
        let alone = [(7_000_000, false), (8_000_000, true), (4_000_001, false), (4_000_000, false)];
        assert_eq!(alone.map(|(unread, full)| measure((unread, full, false))), [false, true, true, false]);
        let shared = [BEHIND - 1, BEHIND, BEHIND, BEHIND - 1];
        assert_eq!(shared.map(|unread| measure((unread, false, true))), [false, true, true, false]);
    }

    #[test]
    fn no_more_is_claimed_than_was_sent() {
        let mut lag = Lag::default();
        [100, 0].into_iter().for_each(|len| lag.sent(NodeId(1), len));
        let claims = [(2, 100), (1, 100), (1, 100), (1, 0), (1, 0)].map(|(node, len)| lag.claim(NodeId(node), len));
        assert_eq!(claims, [false, true, false, true, false]);
    }
}
