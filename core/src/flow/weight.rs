//! Classifies local senders as light or heavy by the bytes that they queue between two visits of the token. While both
//! kinds are active, the ring shortens its rotations to keep the latency of the light ones low. This classification is
//! separate from that of the module `allowance`, which decides which senders are blocked when a slow client places a
//! hold on its group.

use super::scheduler::LIGHT;
use crate::seq::Seq;
use crate::time::{Instant, Span};

/// A client stays heavy for this long after it queued more than [`LIGHT`] bytes for one token visit.
const HEAVY_FOR: Span = Span::from_millis(100);

/// The bytes that one client has queued since the last token visit.
#[derive(Debug, Default)]
pub struct Weight {
    visit: Seq,
    bytes: u64,
    heavy_until: Instant,
}

impl Weight {
    /// Adds a message queued after `visit`, and returns until when the client counts as heavy.
    #[inline]
    pub fn add(&mut self, bytes: u64, visit: Seq, now: Instant) -> Instant {
        self.bytes = if self.visit == visit { self.bytes + bytes } else { bytes };
        self.visit = visit;
        if self.bytes > LIGHT {
            self.heavy_until = now.after(HEAVY_FOR);
        }
        self.heavy_until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weight_is_counted_per_visit() {
        let (mut weight, now) = (Weight::default(), Instant(1));
        assert!((0..100).all(|visit| weight.add(LIGHT, Seq(visit), now) < now));
        assert_eq!(weight.add(1, Seq(99), now), now.after(HEAVY_FOR));
        assert_eq!(weight.add(1, Seq(100), Instant(2)), now.after(HEAVY_FOR));
    }
}
