//! The resting token: a node that sends alone keeps the token for its clients' next messages.
//!
//! A client that waits for its messages before it sends more then needs no rotation in between, and a bulk sender
//! that pauses does not leave an empty token spinning. Any other node ends a rest with a hold cancel.

use crate::time::{Instant, Span};

/// How long the token waits for the next message. A client that answers a delivery does so sooner.
const WAIT: Span = Span(200_000);
/// The same after a bulk transfer, whose clients may be waiting for a CPU.
const WAIT_BULK: Span = Span(500_000);
/// How long the start of a burst waits for its remainder. The client may have lost its CPU to this daemon.
const LINGER: Span = Span(40_000);
/// Most messages that are waited for.
const EXPECTED_MAX: u32 = 64;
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
    /// Messages queued since the last send, and how many came together lately.
    queued: u32,
    expected: u32,
    /// Until when the queued messages wait for more.
    lingers_until: Option<Instant>,
    /// Another node has asked for the token since it last left.
    wanted: bool,
}

impl Rest {
    /// Counts a queued message.
    #[inline]
    pub fn on_message(&mut self) {
        self.queued = (self.queued + 1).min(EXPECTED_MAX);
    }

    /// Records frames that were sent at once.
    pub fn on_sent(&mut self, frames: u32, now: Instant) {
        if frames > 0 {
            self.expected = std::mem::take(&mut self.queued).max(self.expected * 3 / 4);
        }
        self.lingers_until = None;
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

    /// When to send a message that was queued during a rest: once its burst is complete and no further message
    /// follows. `None` if the token must go on instead.
    pub fn send_at(&mut self, now: Instant) -> Option<Instant> {
        self.until.filter(|until| now < *until)?;
        self.lingers_until = (self.queued < self.expected).then(|| self.lingers_until.unwrap_or(now.after(LINGER)));
        self.lingers_until.max(Some(now.after(Span(1))))
    }

    /// Whether queued messages wait for the remainder of their burst.
    pub fn lingers(&self) -> bool {
        self.lingers_until.is_some()
    }

    /// How long to wait for the next message after a burst was sent. `None` if the token must go on.
    pub fn resume(&self, now: Instant) -> Option<Instant> {
        self.until.filter(|until| now < *until && now >= self.bulk_until).map(|_| now.after(WAIT))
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
        assert!(rest.send_at(NOW).is_some() && rest.resume(NOW).is_some());
        assert_eq!((rest.send_at(NOW.after(LONGEST)), rest.resume(NOW.after(LONGEST))), (None, None));
    }

    #[test]
    fn only_a_sender_of_bursts_is_waited_for() {
        let mut rest = Rest::default();
        rest.begin(1, true, NOW);
        let mut waits = |messages: usize| {
            let queue = |_| {
                rest.on_message();
                rest.send_at(NOW).expect("a rest").since(NOW) == LINGER
            };
            let waits: Vec<bool> = (0..messages).map(queue).collect();
            rest.on_sent(1, NOW);
            waits
        };
        assert_eq!([3, 3].map(&mut waits), [[false, false, false], [true, true, false]]);
        assert_eq!([1, 1, 1].map(&mut waits), [[true], [true], [false]]);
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
