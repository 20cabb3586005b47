//! Distinguishes a libqb client that floods the daemon with messages from one that waits for each delivery. The daemon
//! serves a flooding client by polling at intervals, instead of waking up for each message.
//!
//! A real-time daemon may preempt the client at every message, and both kinds of client then show one request per
//! wake-up. So the daemon probes: it polls for a few intervals and continues if one of them yields a batch. Failed
//! probes back off exponentially.
//!
//! Only messages can be a flood. A client waits for the response to each call, so polling would only delay its calls.

/// Messages per interval that make a batch.
const BATCH: usize = 16;
/// The number of polling intervals that a probe lasts.
const PROBE: u32 = 2;
/// A flood ends after this many intervals without a batch. A shorter gap may only mean that the sender has lost its
/// CPU.
const GRACE: u32 = 16;
/// The upper limit of `FloodDetector::backoff`.
const BACKOFF_MAX: usize = 4096;

/// The state of one client.
#[derive(Debug, Default)]
pub struct FloodDetector {
    /// The remaining polling intervals. A batch resets this to `GRACE`.
    intervals: u32,
    /// Messages since polling last ended.
    messages: usize,
    /// The next probe starts when `messages` has reached both this and `BATCH`.
    backoff: usize,
    /// The answered calls that have not been subtracted from the counted requests yet.
    calls: usize,
}

impl FloodDetector {
    /// Counts `requests`, the number of requests since the last count. Returns true if the daemon should poll again
    /// after one interval.
    pub fn floods(&mut self, requests: usize) -> bool {
        let calls = self.calls.min(requests);
        self.calls -= calls;
        let messages = requests - calls;
        if messages >= BATCH {
            self.start_polling(GRACE, 0);
        } else if self.intervals > 0 {
            self.intervals -= 1;
        } else {
            self.messages += messages;
            if self.messages >= self.backoff.max(BATCH) {
                self.start_polling(PROBE, BACKOFF_MAX.min(2 * self.messages));
            }
        }
        self.intervals > 0
    }

    /// Records that one request was a call, which ends the polling. That request may have been counted already, and the
    /// next one is then subtracted in its place.
    pub fn on_call(&mut self) {
        self.calls = self.calls.saturating_add(1);
        self.intervals = 0;
    }

    fn start_polling(&mut self, intervals: u32, backoff: usize) {
        self.intervals = intervals;
        self.messages = 0;
        self.backoff = backoff;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn single_requests_are_rarely_delayed_and_polling_ends_after_a_flood() {
        let mut detector = FloodDetector::default();
        assert!((1..100).contains(&(0..100_000).filter(|_| detector.floods(1)).count()));
        assert!([BATCH, 0, 0, BATCH].into_iter().all(|requests| detector.floods(requests)));
        assert_eq!((1..).find(|_| !detector.floods(0)), Some(GRACE));
    }

    #[test]
    fn calls_never_start_polling_and_end_that_of_a_flood() {
        let mut detector = FloodDetector::default();
        assert!(detector.floods(BATCH));
        // A daemon that sleeps counts each call before it answers. One that spins counts many of them afterwards.
        for calls in [1, 4 * BATCH].repeat(100) {
            for _ in 0..calls {
                detector.on_call();
            }
            assert!(!detector.floods(calls));
        }
        assert!(detector.floods(BATCH));
    }
}
