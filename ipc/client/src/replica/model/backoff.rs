//! The pause before a failed snapshot or transfer is repeated.

use std::time::{Duration, Instant};

const FIRST: Duration = Duration::from_secs(1);
const LAST: Duration = Duration::from_secs(64);

/// A pause that doubles with each failure, from `FIRST` up to `LAST`.
#[derive(Debug)]
pub struct Backoff(Duration);

impl Default for Backoff {
    fn default() -> Backoff {
        Backoff(FIRST)
    }
}

impl Backoff {
    /// The time of the next attempt, after a failure at `now`.
    pub fn next_attempt(&mut self, now: Instant) -> Instant {
        let at = now + self.0;
        self.0 = LAST.min(2 * self.0);
        at
    }
}
