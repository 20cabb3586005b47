//! Defers the token while this node's deliveries lag behind the ring, which slows the senders down.
//!
//! The token waits while more than `WINDOW_SIZE` frames (corosync's default window) are undelivered. Normally it waits
//! at most for this node's share of the token timeout. If the previous visit also left such a backlog, the token then
//! waits on until the backlog is no larger than that one, which bounds the memory for undelivered frames. This extra
//! wait takes no longer than delivering the frames of one rotation.

use crate::config::WINDOW_SIZE;
use crate::seq::Seq;
use crate::time::{Instant, Span};

/// This node's backlog of undelivered frames.
#[derive(Debug, Default)]
pub struct CatchUp {
    /// The last delivered frame, while delivery is paused.
    pub delivered: Option<Seq>,
    /// When the waiting token arrived.
    arrived: Option<Instant>,
    /// The undelivered frames at the last visit, if they were more than a default window.
    backlog: Option<u32>,
}

impl CatchUp {
    fn backlog_at(&self, seq: Seq) -> Option<u32> {
        let frames = seq.distance_from(self.delivered?);
        if frames <= WINDOW_SIZE {
            return None;
        }
        Some(frames)
    }

    /// Decides whether a token at `seq` must wait. `share` is this node's share of the token timeout. Returns the time
    /// at which to check again, or `None` if the token may proceed. The caller also checks again when delivery
    /// advances.
    pub fn wait(&mut self, seq: Seq, share: Span, now: Instant) -> Option<Instant> {
        let backlog = self.backlog_at(seq)?;
        let until = self.arrived.get_or_insert(now).after(share);
        if now < until {
            return Some(until);
        }
        let has_grown = self.backlog.is_some_and(|before| backlog > before);
        if has_grown {
            return Some(now.after(share));
        }
        None
    }

    /// Called when the token at `seq` proceeds. Records the backlog, which `wait` compares with that of the next visit.
    /// If `may_send` is false, the ring takes no client messages, and no backlog is recorded.
    pub fn on_visit(&mut self, seq: Seq, may_send: bool) {
        self.arrived = None;
        self.backlog = if may_send { self.backlog_at(seq) } else { None };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_token_waits_beyond_the_share_only_if_a_large_backlog_keeps_growing() {
        let mut catch_up = CatchUp::default();
        // Each row: the last delivered frame, the token's seq, the time, and the expected end of the wait.
        for (delivered, seq, now, until) in [
            (None, 100, 0, None),
            (Some(100), 200, 1, Some(11)),
            (Some(120), 200, 11, None),
            (Some(120), 210, 12, Some(22)),
            (Some(140), 210, 22, None),
            (Some(140), 250, 23, Some(33)),
            (Some(179), 250, 33, Some(43)),
            (Some(180), 250, 34, None),
            (Some(180), 260, 35, Some(45)),
            (Some(210), 260, 36, None),
            (Some(210), 900, 37, Some(47)),
            (Some(220), 900, 47, None),
        ] {
            catch_up.delivered = delivered.map(Seq);
            assert_eq!(catch_up.wait(Seq(seq), Span(10), Instant(now)), until.map(Instant), "at {now}");
            if until.is_none() {
                catch_up.on_visit(Seq(seq), true);
            }
        }
    }
}
