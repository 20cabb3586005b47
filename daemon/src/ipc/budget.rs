//! The time that one loop iteration may spend on copying events to clients.
//!
//! Delivering to many local clients could otherwise delay the token. Once the budget is spent, the recipients of a
//! message share one copy in their backlogs, and later iterations copy it to each of them.

use std::time::{Duration, Instant};

use evensong_proto::Payload;

/// The time for copying, counted from the start of the iteration. The event loop stops serving requests before this
/// time, so only deliveries to many clients use it up.
const BUDGET: Duration = Duration::from_millis(20);
/// Bytes copied between two readings of the clock.
const CHECK_EVERY: u64 = 4 << 20;
/// Each copy counts towards `CHECK_EVERY` with this many bytes in addition to its length.
const OVERHEAD: u64 = 256;
/// The least memory that a shared copy takes.
const PAGE: u32 = 4096;

/// The budget of the current iteration.
#[derive(Debug)]
pub struct CopyBudget {
    start: Instant,
    unchecked: u64,
    spent: bool,
    /// The payload that is being delivered after the budget was spent, and the total bytes of its copies.
    copied: Option<(Payload, u32)>,
}

impl CopyBudget {
    /// The budget of an iteration that began at `start`.
    pub fn new(start: Instant) -> CopyBudget {
        CopyBudget { start, unchecked: 0, spent: false, copied: None }
    }

    /// Counts a copy.
    #[inline]
    pub fn charge(&mut self, bytes: u64) {
        self.unchecked += bytes + OVERHEAD;
        if self.unchecked >= CHECK_EVERY {
            (self.unchecked, self.spent) = (0, self.start.elapsed() >= BUDGET);
        }
    }

    /// Counts a recipient of `payload`. Returns true once separate copies would take more memory than a shared one.
    #[cold]
    pub fn is_worth_sharing(&mut self, payload: Payload) -> bool {
        let before = self.copied.filter(|(last, _)| *last == payload).map_or(0, |(_, bytes)| bytes);
        self.copied.insert((payload, before.saturating_add(payload.len()))).1 >= PAGE
    }

    /// Whether further copies should wait for the next iteration.
    #[inline]
    pub fn is_spent(&self) -> bool {
        self.spent
    }
}
