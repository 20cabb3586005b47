//! Distinguishes a libqb client that floods the daemon with messages from one that waits for each delivery. The daemon
//! serves a flooding client by polling at intervals, instead of waking up for each message.
//!
//! A real-time daemon may preempt the client at every message, and both kinds of client then show one request per
//! wake-up. So the daemon probes: it polls for a few intervals and continues if one of them yields a batch. Failed
//! probes back off exponentially.

/// Requests per interval that make a batch.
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
    /// Requests since polling last ended.
    requests: usize,
    /// The next probe starts when `requests` has reached both this and `BATCH`.
    backoff: usize,
}

impl FloodDetector {
    /// Counts `requests`, the number of requests since the last call. Returns true if the daemon should poll again
    /// after one interval.
    pub fn floods(&mut self, requests: usize) -> bool {
        if requests >= BATCH {
            *self = FloodDetector { intervals: GRACE, ..FloodDetector::default() };
        } else if self.intervals > 0 {
            self.intervals -= 1;
        } else {
            self.requests += requests;
            if self.requests >= self.backoff.max(BATCH) {
                *self = FloodDetector { intervals: PROBE, requests: 0, backoff: BACKOFF_MAX.min(2 * self.requests) };
            }
        }
        self.intervals > 0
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
}
