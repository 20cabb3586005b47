//! The time that one loop iteration may spend on copying events to clients.

use std::time::{Duration, Instant};

/// Longer than any pass over the clients, so only a large fan-out reaches it.
const BUDGET: Duration = Duration::from_millis(20);
/// Bytes between two readings of the clock.
const CHECK_EVERY: u64 = 4 << 20;
/// Counted for each copy in addition to its bytes.
const OVERHEAD: u64 = 256;

/// The budget of the current iteration.
#[derive(Debug)]
pub struct CopyBudget {
    start: Instant,
    unchecked: u64,
    spent: bool,
}

impl CopyBudget {
    /// The budget of an iteration that began at `start`.
    pub fn new(start: Instant) -> CopyBudget {
        CopyBudget { start, unchecked: 0, spent: false }
    }

    /// Counts a copy.
    #[inline]
    pub fn charge(&mut self, bytes: u64) {
        self.unchecked += bytes + OVERHEAD;
        if self.unchecked >= CHECK_EVERY {
            (self.unchecked, self.spent) = (0, self.start.elapsed() >= BUDGET);
        }
    }

    /// Whether further copies should wait for the next iteration.
    #[inline]
    pub fn is_spent(&self) -> bool {
        self.spent
    }
}
