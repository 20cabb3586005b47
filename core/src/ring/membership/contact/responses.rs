//! Tracks how one member answers this node's status requests. The failure detector has no other measure of a member's
//! silence or packet loss.
//!
//! A request that gets no reply in time is a *miss*. The time spent waiting on missed requests shows which member
//! causes a stall, and a decaying count of misses estimates its packet loss.

use crate::time::{Instant, Span};

/// The amount that one miss adds to [`Responses::loss`], which is a fixed-point number.
const ONE_MISS: u32 = 1 << 16;
/// The `loss` from which a member counts as evidently faulty. So many recent misses are not accidental,
/// and if the member itself causes them, all other members have noticed its fault too.
const EVIDENT: u32 = 5 * ONE_MISS;

/// The status requests to one member, and their outcome.
#[derive(Clone, Copy, Debug, Default)]
pub struct Responses {
    /// When this node sent the latest frame that the member is known to have received.
    answered: Instant,
    /// When the last request was sent.
    asked: Instant,
    /// When the first request after `answered` was sent.
    first_asked: Instant,
    /// The send time of the oldest open request: one that `judge` has not yet counted as answered or missed.
    awaited: Option<Instant>,
    /// When the last miss was noticed.
    missed_at: Instant,
    loss: u32,
    /// The time spent waiting on missed requests in the current stall, up to the last miss or answer.
    waited: Span,
}

impl Responses {
    pub fn new(now: Instant) -> Responses {
        Responses { answered: now, ..Responses::default() }
    }

    pub fn on_request(&mut self, now: Instant) {
        self.asked = now;
        if self.awaited.is_none() {
            self.awaited = Some(now);
        }
        if self.first_asked <= self.answered {
            self.first_asked = now;
        }
    }

    /// Records that the member has received the frame that this node sent at the time `sent`.
    pub fn on_answer(&mut self, sent: Instant) {
        if self.is_missing() && sent >= self.first_asked {
            self.waited = self.waited(sent);
        }
        self.answered = self.answered.max(sent);
    }

    /// Counts the oldest open request as answered or missed, unless its reply may still arrive within the `allowance`.
    /// `replied` is the send time of the latest request to which the member has replied.
    pub fn judge(&mut self, replied: Instant, allowance: Span, now: Instant) {
        let Some(asked) = self.awaited else { return };
        let is_answered = replied >= asked;
        let is_overdue = now.since(asked) > allowance;
        if !is_answered && !is_overdue {
            return;
        }

        self.awaited = None;
        self.loss -= self.loss.div_ceil(32);
        if is_answered {
            return;
        }

        if self.is_missing() {
            self.waited = self.waited(now);
        } else {
            self.waited = self.waited + now.since(asked);
        }
        self.loss += ONE_MISS;
        self.missed_at = now;
    }

    /// Resets the waiting time, because the delay was not the member's fault or the stall is over.
    pub fn excuse(&mut self, now: Instant) {
        self.waited = Span::ZERO;
        self.awaited = None;
        if self.is_missing() {
            self.missed_at = now;
        }
    }

    pub fn answered(&self) -> Instant {
        self.answered
    }

    pub fn asked(&self) -> Instant {
        self.asked
    }

    /// For how long the member has kept this node waiting in this stall.
    pub fn waited(&self, now: Instant) -> Span {
        if self.is_missing() {
            self.waited + now.since(self.missed_at)
        } else {
            self.waited
        }
    }

    /// Whether the member has missed a request, and has answered neither that nor a later one.
    pub fn is_missing(&self) -> bool {
        self.answered < self.first_asked && self.first_asked < self.missed_at
    }

    pub fn has_missed_within(&self, time: Span, now: Instant) -> bool {
        self.is_missing() || now.since(self.missed_at) < time
    }

    /// A decaying count of recent misses, in units of `ONE_MISS`. Each request, answered or missed, reduces it by 1/32.
    pub fn loss(&self) -> u32 {
        self.loss
    }

    pub fn is_evidently_faulty(&self) -> bool {
        self.loss >= EVIDENT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALLOWANCE: Span = Span::from_millis(50);

    fn at(ms: u64) -> Instant {
        Instant(0) + Span::from_millis(ms)
    }

    /// Sends a request every 200 ms from second 1 on. Those that `pattern` marks with an x are answered.
    fn after(pattern: &str) -> (Responses, Instant) {
        let mut responses = Responses::default();
        let mut now = at(1000);
        let mut replied = at(0);
        for answer in pattern.chars() {
            responses.on_request(now);
            if answer == 'x' {
                replied = now;
                responses.on_answer(now);
            }
            now = now + Span::from_millis(200);
            responses.judge(replied, ALLOWANCE, now);
        }
        (responses, now)
    }

    #[test]
    fn silence_and_loss_both_count_as_waiting() {
        for (pattern, ms) in [("xxxx", 0), ("x...", 600), ("..x.x", 600)] {
            let (responses, now) = after(pattern);
            assert_eq!(responses.waited(now), Span::from_millis(ms), "{pattern}");
        }
    }

    #[test]
    fn a_reply_that_is_still_on_a_long_path_is_no_miss() {
        let mut responses = Responses::default();
        responses.on_request(at(1000));
        responses.judge(at(0), Span::from_millis(500), at(1200));
        responses.judge(at(1000), Span::from_millis(500), at(1400));
        assert_eq!((responses.loss(), responses.waited(at(1400))), (0, Span::ZERO));
    }

    #[test]
    fn six_misses_make_a_member_evidently_faulty_and_answers_erase_the_loss() {
        assert_eq!([".....", "......"].map(|pattern| after(pattern).0.is_evidently_faulty()), [false, true]);
        assert_eq!(after(&["......", &"x".repeat(400)].concat()).0.loss(), 0);
    }
}
