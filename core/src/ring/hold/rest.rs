//! The resting token: a node that sends alone keeps the token for its clients' next messages.
//!
//! A client that waits for the delivery of its messages can then send the next ones without waiting for a rotation. And
//! while a bulk sender pauses, the token does not rotate with nothing to send. Any other node can end a rest by sending
//! a hold cancel.
//!
//! A *burst* is a few messages that a client sends together before it waits for them. The node learns the usual length
//! of a burst, and *lingers*: it delays the first messages briefly, so that the whole burst shares its frames.

use super::burst::BurstLength;
use crate::time::{Instant, Span};

/// How long the token waits for the next message. A client that sends in response to a delivery needs less time than
/// this.
const WAIT: Span = Span(200_000);
/// How long the token waits after a bulk transfer, whose clients may be waiting for a CPU.
const WAIT_BULK: Span = Span(500_000);
/// The time that a client needs to read one delivery. Each further message of a burst extends [`WAIT`] by this much.
const WAIT_PER_MESSAGE: Span = Span(15_000);
/// An incomplete burst is sent after this long without a message. The node waits at all because a client can pause
/// within a burst: it may have lost its CPU to this daemon, or be waiting for a reply.
const LINGER: Span = Span(100_000);
/// The longest that a rest may last without extensions. Extensions raise this limit only gradually, because other nodes
/// retransmit the token if it stays away much longer than in recent rotations.
const LONGEST: Span = Span::from_millis(1);
/// Each rest that lasts to its limit extends the next by a quarter of [`LONGEST`], up to this many times.
const EXTENSIONS_MAX: u64 = 8;
/// The most frames sent at once that still count as a burst. For larger amounts, a rotating token batches better.
const BURST: u32 = 16;
/// How long a node counts as a bulk sender after it exceeded [`BURST`].
const BULK_FOR: Span = Span::from_millis(10);

/// Decides when the token rests with this node.
#[derive(Debug, Default)]
pub(super) struct Rest {
    /// When the current rest ends at the latest.
    until: Option<Instant>,
    extensions: u64,
    bulk_until: Instant,
    burst: BurstLength,
    /// Until when the queued messages wait for more.
    lingers_until: Option<Instant>,
    /// Whether another node has sent a hold cancel since the token last left this node.
    wanted: bool,
}

impl Rest {
    /// Counts a queued message.
    #[inline]
    pub fn on_message(&mut self) {
        self.burst.on_message();
    }

    /// Records frames that were sent at once.
    pub fn on_sent(&mut self, frames: u32, now: Instant) {
        if frames > 0 {
            self.burst.on_sent(self.lingers());
        }
        self.lingers_until = None;
        if frames > BURST {
            self.bulk_until = now.after(BULK_FOR);
        }
    }

    /// Starts a rest if one is useful after a visit that sent this number of `frames`, and returns until when to wait
    /// for a message. `undisturbed` is true if no other node has sent lately, this node has not used up its share of
    /// the window, the ring is not idle, and all members know that the token may rest after any visit. A visit of
    /// exactly one frame always starts a rest, even if another node has sent lately or has asked for the token.
    pub fn begin(&mut self, frames: u32, undisturbed: bool, now: Instant) -> Option<Instant> {
        let bulk = now < self.bulk_until;
        let wait = match frames {
            1 if self.wanted => {
                self.extensions = 0;
                WAIT
            }
            1 => self.wait(),
            _ if self.wanted || !undisturbed => return None,
            0 if bulk => WAIT_BULK,
            2..=BURST if !bulk => self.wait(),
            _ => return None,
        };
        self.until = Some(now.after(Span(LONGEST.0 + self.extensions * LONGEST.0 / 4)));
        Some(now.after(wait))
    }

    /// When to send a message that was queued during a rest. If its burst is incomplete, that is after `LINGER`, or at
    /// the end of the rest if that is sooner. Otherwise it is at the next tick, so that further messages can still be
    /// queued first. `None` if the token must go on instead.
    pub fn send_at(&mut self, now: Instant) -> Option<Instant> {
        let until = self.until.filter(|until| now < *until)?;
        self.lingers_until = (!self.burst.is_complete()).then(|| now.after(LINGER).min(until));
        self.lingers_until.max(Some(now.after(Span(1))))
    }

    /// Whether queued messages wait for the remainder of their burst.
    pub fn lingers(&self) -> bool {
        self.lingers_until.is_some()
    }

    /// Until when to wait for the next message after a burst was sent. `None` if the token must go on.
    pub fn resume(&self, now: Instant) -> Option<Instant> {
        self.until.filter(|until| now < *until && now >= self.bulk_until).map(|_| now.after(self.wait()))
    }

    fn wait(&self) -> Span {
        Span(WAIT.0 + WAIT_PER_MESSAGE.0 * u64::from(self.burst.expected().saturating_sub(1)))
    }

    /// Another node asks for the token.
    pub fn on_request(&mut self) {
        self.wanted = true;
    }

    /// The token leaves this node.
    pub fn end(&mut self, now: Instant) {
        if let Some(until) = self.until {
            self.extensions = if now >= until { EXTENSIONS_MAX.min(self.extensions + 1) } else { self.extensions / 2 };
        }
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
    fn rests_grow_gradually_while_they_are_used_up() {
        let mut rest = Rest::default();
        let mut limit_us = |lasts_ms: u64| {
            rest.begin(1, true, NOW);
            let limit = rest.until.expect("a rest").since(NOW);
            rest.end(NOW.after(Span::from_millis(lasts_ms)));
            limit.0 / 1000
        };
        assert_eq!([3; 10].map(&mut limit_us), [1000, 1250, 1500, 1750, 2000, 2250, 2500, 2750, 3000, 3000]);
        assert_eq!([0; 5].map(&mut limit_us), [3000, 2000, 1500, 1250, 1000]);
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
        assert_eq!([1; 4].map(&mut waits), [[true], [true], [true], [false]]);
    }

    #[test]
    fn a_bulk_sender_keeps_the_token_after_an_empty_visit_but_not_after_a_burst() {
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
        rest.end(NOW);
        assert_eq!(rest.begin(2, false, NOW), None);
        assert!(rest.begin(2, true, NOW).is_some());
    }
}
