//! Batches the messages that arrive while the token rests at this node (see `rest`). It does not decide how long the
//! token stays, and its numbers concern the scheduling of local clients, not the network.
//!
//! A *burst* is the messages that the local clients send before they wait for a delivery. The node learns its length,
//! and *lingers* until that many messages are queued, so that they share their frames. A client that waits for the
//! daemon's reply to each message, or that the daemon preempts, never has several messages queued, so its true burst
//! length would stay unknown. Occasionally the node therefore *probes*: it keeps waiting until the client falls silent.
//! Probes delay a client that awaits each delivery, so each probe that does not raise the estimate doubles the interval
//! to the next, up to `PROBE_MAX`.

use crate::time::{Instant, Span};

/// An incomplete burst is sent after this long without a message. The node waits at all because a client can pause
/// within a burst: it may have lost its CPU to this daemon, or be waiting for a reply.
const LINGER: Span = Span(100_000);
/// The most messages that the node waits for.
const EXPECTED_MAX: u32 = 64;
/// This many consecutive short bursts lower the estimate. A single one may only mean that its client lost the CPU.
const SHORT_BURSTS: u32 = 3;
/// The fewest and the most bursts between two probes.
const PROBE_MIN: u32 = 16;
const PROBE_MAX: u32 = 4096;

/// Decides when the queued messages leave with a resting token.
#[derive(Debug, Default)]
pub(super) struct Burst {
    length: BurstLength,
    lingers: bool,
}

impl Burst {
    #[inline]
    pub fn on_message(&mut self) {
        self.length.on_message();
    }

    /// When to send the queued messages. A complete burst leaves at the next tick, so that further messages can still
    /// be queued first.
    #[inline]
    pub fn send_at(&mut self, now: Instant) -> Instant {
        self.lingers = !self.length.is_complete();
        now.after(if self.lingers { LINGER } else { Span(1) })
    }

    /// Whether queued messages wait for the remainder of their burst.
    pub fn lingers(&self) -> bool {
        self.lingers
    }

    /// Records frames that were sent at once.
    pub fn on_sent(&mut self, frames: u32) {
        let waited = std::mem::take(&mut self.lingers);
        if frames > 0 {
            self.length.on_sent(waited);
        }
    }
}

/// The current burst, and the estimate of its length.
#[derive(Debug, Default)]
struct BurstLength {
    /// Messages since the last send.
    queued: u32,
    /// The estimated burst length.
    expected: u32,
    /// The number of consecutive bursts that were shorter than expected, and the longest of them.
    short_bursts: u32,
    longest_short: u32,
    /// The number of bursts since the last probe.
    unprobed: u32,
    /// The next probe starts when `unprobed` has reached both this value and `PROBE_MIN`.
    backoff: u32,
}

impl BurstLength {
    #[inline]
    pub fn on_message(&mut self) {
        self.queued = (self.queued + 1).min(EXPECTED_MAX);
    }

    /// Whether the burst is complete, so that the node should not wait for another message.
    #[inline]
    pub fn is_complete(&self) -> bool {
        let awaited = if self.probes() { EXPECTED_MAX } else { self.expected };
        self.queued >= awaited
    }

    fn probes(&self) -> bool {
        self.unprobed >= self.backoff.max(PROBE_MIN)
    }

    /// Records that the queued messages were sent. `waited` is true if the node had waited for more, and none came.
    pub fn on_sent(&mut self, waited: bool) {
        let burst = std::mem::take(&mut self.queued);
        if self.probes() && (waited || burst == EXPECTED_MAX) {
            let backoff = if burst > self.expected { 0 } else { 2 * self.backoff.max(PROBE_MIN) };
            self.unprobed = 0;
            self.backoff = backoff.min(PROBE_MAX);
        }
        self.unprobed = self.unprobed.saturating_add(1);
        if burst >= self.expected {
            self.expect(burst);
        } else if waited {
            self.short_bursts += 1;
            self.longest_short = self.longest_short.max(burst);
            if self.short_bursts == SHORT_BURSTS {
                self.expect(self.longest_short);
                self.backoff = 0;
            }
        }
    }

    fn expect(&mut self, length: u32) {
        self.expected = length;
        self.short_bursts = 0;
        self.longest_short = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A client sends up to `window` messages, one at a time. Returns how many the node sent together, and whether it
    /// waited in vain for more.
    fn burst(length: &mut BurstLength, window: u32) -> (u32, bool) {
        let complete = (1..=window).find(|_| {
            length.on_message();
            length.is_complete()
        });
        length.on_sent(complete.is_none());
        (complete.unwrap_or(window), complete.is_none())
    }

    #[test]
    fn only_a_sender_of_bursts_is_waited_for() {
        let mut burst = Burst::default();
        let mut waits = |messages: usize| {
            let queue = |_| {
                burst.on_message();
                burst.send_at(Instant(0)) == Instant(LINGER.0)
            };
            let waits: Vec<bool> = (0..messages).map(queue).collect();
            burst.on_sent(1);
            waits
        };
        assert_eq!([3, 3].map(&mut waits), [[false, false, false], [true, true, false]]);
        assert_eq!([1; 4].map(&mut waits), [[true], [true], [true], [false]]);
    }

    #[test]
    fn probes_find_the_window_of_a_client_and_rarely_delay_it() {
        let mut length = BurstLength::default();
        for window in [10, 1] {
            let bursts = Vec::from_iter((0..100_000).map(|_| burst(&mut length, window)));
            assert!(bursts[PROBE_MIN as usize..].iter().all(|(sent, _)| *sent == window));
            assert!((1..40).contains(&bursts.iter().filter(|(_, waited)| *waited).count()));
        }
    }

    #[test]
    fn a_client_that_loses_its_cpu_keeps_its_estimate() {
        let mut length = BurstLength { expected: 10, ..BurstLength::default() };
        let sent = [3, 4, 10, 2, 2, 10, 5, 6, 4, 10].map(|window| burst(&mut length, window).0);
        assert_eq!(sent, [3, 4, 10, 2, 2, 10, 5, 6, 4, 6]);
    }
}
