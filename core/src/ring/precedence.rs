//! Divides a token visit between retransmissions and this node's waiting client messages.
//!
//! Retransmissions go first, because a member delivers nothing after a frame that it lacks. But the successor of a
//! member that keeps losing frames is the first to see its requests, and they can fill every visit. The clients on that
//! healthy node could then send nothing for as long as the loss lasts, while the ring makes progress and so no timeout
//! runs. Reserving a frame in every visit would add to the load of a member that already lags, so the client messages
//! get one only after a wait.

use super::congestion::Sent;
use crate::time::{Instant, Span};

/// Retransmissions may displace client messages for `Env::rotation_limit` divided by this.
const WAITS_PER_TIMEOUT: u64 = 4;

/// The record of visits in which retransmissions have displaced client messages.
#[derive(Debug, Default)]
pub struct Precedence {
    /// The first of an unbroken series of such visits.
    displaced: Option<Instant>,
}

impl Precedence {
    /// The part of a `visit` that retransmissions may use while client messages are waiting.
    #[inline]
    pub fn limit(&self, visit: Sent, timeout: Span, now: Instant) -> Sent {
        let is_overdue = self.displaced.is_some_and(|at| now.since(at) >= timeout / WAITS_PER_TIMEOUT);
        Sent { frames: visit.frames.saturating_sub(is_overdue.into()), bytes: visit.bytes / 2 }
    }

    /// Records whether a visit has sent only retransmissions, although client messages were waiting.
    #[inline]
    pub fn on_visit(&mut self, is_displaced: bool, now: Instant) {
        self.displaced = is_displaced.then(|| self.displaced.unwrap_or(now));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn displaced_messages_get_one_frame_in_each_quarter_of_the_timeout() {
        let mut precedence = Precedence::default();
        let limits = [0, 500, 999, 1000, 1001, 2000, 2001].map(|ms| {
            let now = Instant(0) + Span::from_millis(ms);
            let limit = precedence.limit(Sent { frames: 2, bytes: 3000 }, Span::from_millis(4000), now);
            precedence.on_visit(limit.frames == 2, now);
            limit.frames
        });
        assert_eq!(limits, [2, 2, 2, 1, 2, 2, 1]);
    }
}
