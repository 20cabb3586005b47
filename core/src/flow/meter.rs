//! Detects whether a stream of bytes currently exceeds a rate. It is a leaky bucket, stored as the time at which it
//! runs empty.

use crate::time::{Instant, Span};

/// A stream exceeds the rate only if the bucket needs longer than this to run empty, so that a single read or message
/// does not count.
const LEAD: Span = Span::from_millis(5);
/// A stream still counts as fast for up to this long after it stops, because its process may only be waiting for a CPU.
const MEMORY: Span = Span::from_millis(20);

/// A rate to compare with.
#[derive(Clone, Copy, Debug)]
pub struct Rate {
    /// Nanoseconds per byte.
    pub ns_per_byte: u64,
    /// A factor of at least 1 that lowers the rate and extends `MEMORY` when many clients compete for the CPUs.
    pub contention: u64,
}

/// The state of one stream.
#[derive(Clone, Copy, Debug, Default)]
pub struct Meter {
    empty_at: u64,
}

impl Meter {
    /// Records `bytes` that passed between `since` and `now`.
    #[inline]
    pub fn record(&mut self, bytes: u64, since: Instant, now: Instant, rate: Rate) {
        let earned = bytes.saturating_mul(rate.ns_per_byte * rate.contention);
        let most = now.0 + LEAD.0 + MEMORY.0 * rate.contention;
        self.empty_at = self.empty_at.max(since.0).saturating_add(earned).min(most);
    }

    /// Whether the stream exceeds the rate.
    #[inline]
    pub fn exceeds(self, now: Instant) -> bool {
        self.empty_at > now.0 + LEAD.0
    }
}
