//! The resting token: a node that sends alone keeps the token for its clients' next messages.
//!
//! A client that waits for its messages before it sends more then needs no rotation in between, and a bulk sender
//! that pauses does not leave an empty token spinning. Any other node ends a rest with a hold cancel.

use crate::time::{Instant, Span};

/// How long the token waits for the next message. A client that answers a delivery does so sooner.
const WAIT: Span = Span(200_000);
/// The same after a bulk transfer, whose clients may be waiting for a CPU.
const WAIT_BULK: Span = Span(500_000);
/// The longest rest. Other nodes retransmit a token that stays away much longer.
const LONGEST: Span = Span::from_millis(1);
/// Most frames sent at once that still count as a burst. More are batched better by a rotating token.
const BURST: u32 = 16;
/// How long a node counts as a bulk sender after it exceeded [`BURST`].
const BULK_FOR: Span = Span::from_millis(10);

/// Decides when the token rests with this node.
#[derive(Debug, Default)]
pub(super) struct Rest {
    /// When the current rest ends at the latest.
    until: Option<Instant>,
    bulk_until: Instant,
    /// Another node has asked for the token since it last left.
    wanted: bool,
}

impl Rest {
    /// Records frames that were sent at once.
    pub fn on_sent(&mut self, frames: u32, now: Instant) {
        if frames > BURST {
            self.bulk_until = now.after(BULK_FOR);
        }
    }

    /// Starts a rest if that pays after a visit of `frames`, and returns how long to wait for a message.
    /// `undisturbed`: no other node has sent lately, and all members know that the token may rest after any visit.
    pub fn begin(&mut self, frames: u32, undisturbed: bool, now: Instant) -> Option<Instant> {
        let bulk = now < self.bulk_until;
        let wait = match frames {
            1 => WAIT,
            _ if self.wanted || !undisturbed => return None,
            0 if bulk => WAIT_BULK,
            2..=BURST if !bulk => WAIT,
            _ => return None,
        };
        self.until = Some(now.after(LONGEST));
        Some(now.after(wait))
    }

    /// When to send a message that was queued during a rest: as soon as no further one follows it. `None` if the
    /// token must go on instead. `frames` are queued in all.
    pub fn send_at(&self, frames: u32, now: Instant) -> Option<Instant> {
        self.until.filter(|until| now < *until && frames <= BURST).map(|_| now.after(Span(1)))
    }

    /// How long to wait for the next message after a burst was sent. `None` if the token must go on.
    pub fn resume(&self, now: Instant) -> Option<Instant> {
        self.until.filter(|until| now < *until && now >= self.bulk_until).map(|_| now.after(WAIT))
    }

    /// Whether the token rests here.
    pub fn is_active(&self) -> bool {
        self.until.is_some()
    }

    /// Another node asks for the token.
    pub fn on_request(&mut self) {
        self.wanted = true;
    }

    /// The token leaves this node.
    pub fn end(&mut self) {
        (self.until, self.wanted) = (None, false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Instant = Instant(1);

    #[test]
    fn bursts_keep_the_token_for_a_bounded_time() {
        let mut rest = Rest::default();
        assert_eq!(rest.begin(0, true, NOW), None);
        assert_eq!(rest.begin(BURST, true, NOW), Some(NOW.after(WAIT)));
        assert!(rest.send_at(BURST, NOW).is_some() && rest.resume(NOW).is_some());
        assert_eq!(rest.send_at(BURST + 1, NOW), None);
        assert_eq!((rest.send_at(1, NOW.after(LONGEST)), rest.resume(NOW.after(LONGEST))), (None, None));
    }

    #[test]
    fn a_bulk_sender_keeps_only_an_empty_token() {
        let mut rest = Rest::default();
        rest.on_sent(BURST + 1, NOW);
        assert_eq!(rest.begin(2, true, NOW), None);
        assert_eq!(rest.begin(0, true, NOW), Some(NOW.after(WAIT_BULK)));
        assert_eq!(rest.resume(NOW), None);
        assert_eq!(rest.begin(0, true, NOW.after(BULK_FOR)), None);
    }

    #[test]
    fn a_request_that_overtakes_the_token_prevents_one_rest() {
        let mut rest = Rest::default();
        rest.on_request();
        assert_eq!(rest.begin(2, true, NOW), None);
        rest.end();
        assert_eq!(rest.begin(2, false, NOW), None);
        assert!(rest.begin(2, true, NOW).is_some());
    }
}
