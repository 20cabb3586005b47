//! Keeps a client in flow control between the retries of a refused call.
//!
//! A message that flow control blocks stays in its queue, and so shows that its client is blocked. A refused call is
//! answered and consumed instead. Without a record of the refusal, flow control would end before each retry.

use evensong_core::submit::Wait;
use evensong_core::time::{Instant, Span};

/// A client whose call was refused with `Wait::Blocked` stays in flow control for this long.
const REFUSED_FOR: Span = Span::from_millis(50);

/// The latest refusal of one client's calls.
#[derive(Debug, Default)]
pub struct RecentRefusal {
    blocks_until: Option<Instant>,
}

impl RecentRefusal {
    /// Records that flow control has refused a call, which would have had to wait for `wait`.
    #[inline]
    pub fn record(&mut self, wait: Wait, now: Instant) {
        if wait == Wait::Blocked {
            self.blocks_until = Some(now.after(REFUSED_FOR));
        }
    }

    /// Whether the client counts as blocked at `now`, even if it has no request queued.
    #[inline]
    pub fn blocks_at(&self, now: Instant) -> bool {
        self.blocks_until.is_some_and(|until| now < until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Instant = Instant(1);

    #[test]
    fn a_client_stays_blocked_for_a_while_after_its_latest_refusal() {
        let mut refusal = RecentRefusal::default();
        refusal.record(Wait::Blocked, START);
        let retry = START.after(Span::from_millis(10));
        assert!(refusal.blocks_at(retry));

        refusal.record(Wait::Blocked, retry);
        assert!(refusal.blocks_at(START.after(REFUSED_FOR)));
        assert!(!refusal.blocks_at(retry.after(REFUSED_FOR)));
    }

    #[test]
    fn a_refusal_for_another_reason_does_not_block() {
        let mut refusal = RecentRefusal::default();
        for wait in [Wait::Turn, Wait::Sync, Wait::Paced] {
            refusal.record(wait, START);
            assert!(!refusal.blocks_at(START));
        }
    }
}
