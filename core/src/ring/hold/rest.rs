//! The resting token: a node keeps the token if its clients' next message is expected soon.
//!
//! A message that finds the token gone waits for up to a rotation. Most clients send in response to a delivery, so the
//! node measures how long after a delivery their next message comes. The token rests if such a pause is likely to end
//! within the *limit*, which bounds what the rest costs the other members:
//!
//! - While this node sends alone, the limit is the time that a visit's load may add to a rotation. A slow writer would
//!   pay for a rotation after every second or third message, so the first pauses of a rest each have the whole limit.
//!   Another member ends the rest sooner with a hold cancel, and then has the token within one rotation.
//! - While other members send too, the limit is one hop of the token. Waiting longer for a message would cost more than
//!   passing the token to a member that has one. All such rests together last at most one rotation.

use super::pauses::{Pauses, ENDLESS};
use crate::time::{Instant, Span};

/// The delivery that starts a pause. A client that reacts to one kind need not react to the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cue {
    /// This node has sent, as for a client that waits for its own message.
    Own,
    /// Only other members have sent, as for a client that answers requests.
    Other,
}

/// How long a rest may last.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Limit {
    pub time: Span,
    /// This many pauses may each take `time`. A rest with more pauses may take it only once, in total.
    pub pauses: u32,
}

/// The current rest.
#[derive(Clone, Copy, Debug)]
struct Period {
    began: Instant,
    /// The number of pauses so far.
    pauses: u32,
    /// When the first pause would have reached the limit.
    first_end: Instant,
    /// When the current pause does.
    end: Instant,
}

/// Decides whether the token rests at this node, and for how long.
#[derive(Debug, Default)]
pub(super) struct Rest {
    /// For each [`Cue`], the times from that cue to the next message of a local client.
    pauses: [Pauses; 2],
    /// The cue and the start of the current pause.
    pause: Option<(Cue, Instant)>,
    period: Option<Period>,
}

impl Rest {
    /// Starts a pause.
    pub fn on_cue(&mut self, cue: Cue, now: Instant) {
        if let Some((unanswered, _)) = self.pause.replace((cue, now)) {
            self.pauses[unanswered as usize].record(ENDLESS);
        }
    }

    /// A local client has queued a message, which ends the pause.
    #[inline]
    pub fn on_message(&mut self, now: Instant) {
        if let Some((cue, since)) = self.pause.take() {
            self.pauses[cue as usize].record(now.since(since));
        }
    }

    /// A visit has emptied a full queue, and may send more because the window has grown. The clients were only waiting
    /// for space, so their pauses so far say nothing.
    pub fn on_unblocked(&mut self) {
        self.pauses[Cue::Own as usize] = Pauses::of(Span::ZERO);
    }

    /// Begins or continues a rest after a cue. Returns until when to wait for the next message, or `None` if the token
    /// must go on.
    ///
    /// The wait allows for twice the expected pause, and for one more `rotation`, which is what a late message would
    /// otherwise lose.
    pub fn wait(&mut self, limit: Limit, rotation: Span, now: Instant) -> Option<Instant> {
        let (cue, since) = self.pause?;
        if since != now {
            return None;
        }
        let end = now + limit.time;
        let mut period = self.period.unwrap_or(Period { began: now, pauses: 0, first_end: end, end });
        period.end = if period.pauses < limit.pauses { end } else { period.first_end };
        period.pauses += 1;
        if now >= period.end {
            return None;
        }
        let pause = self.pauses[cue as usize].expected_within(period.end.since(now))?;
        self.period = Some(period);
        Some(period.end.min(now + pause * 2 + rotation))
    }

    /// When the current rest reaches its limit.
    #[inline]
    pub fn latest_end(&self) -> Option<Instant> {
        self.period.map(|period| period.end)
    }

    /// The token leaves this node. Returns for how long it has rested.
    pub fn end(&mut self, now: Instant) -> Span {
        self.period.take().map_or(Span::ZERO, |period| now.since(period.began))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROTATION: Span = Span(30);

    /// A node whose client has sent its recent messages `pause` after a `cue`.
    fn after_pauses(cue: Cue, pause: u64) -> Rest {
        let mut rest = Rest::default();
        for _ in 0..4 {
            rest.on_cue(cue, Instant(0));
            rest.on_message(Instant(pause));
        }
        rest
    }

    fn wait(rest: &mut Rest, cue: Cue, limit: u64, now: u64) -> Option<u64> {
        rest.on_cue(cue, Instant(now));
        rest.wait(Limit { time: Span(limit), pauses: 1 }, ROTATION, Instant(now)).map(|until| until.0)
    }

    #[test]
    fn the_token_rests_only_for_a_pause_that_ends_within_the_limit() {
        let waits = [10, 60, 101].map(|pause| wait(&mut after_pauses(Cue::Own, pause), Cue::Own, 100, 1000));
        assert_eq!(waits, [Some(1050), Some(1100), None]);
    }

    #[test]
    fn further_messages_do_not_extend_the_limit() {
        let mut rest = after_pauses(Cue::Own, 30);
        let waits = [1000, 1030, 1060, 1090].map(|now| {
            rest.on_message(Instant(now));
            wait(&mut rest, Cue::Own, 100, now)
        });
        assert_eq!((waits, rest.end(Instant(1090))), ([Some(1090), Some(1100), Some(1100), None], Span(90)));
    }

    #[test]
    fn the_first_pauses_each_have_the_whole_limit() {
        let mut rest = after_pauses(Cue::Own, 60);
        let waits = [1000, 1060, 1120, 1180].map(|now| {
            rest.on_message(Instant(now));
            rest.on_cue(Cue::Own, Instant(now));
            rest.wait(Limit { time: Span(100), pauses: 3 }, ROTATION, Instant(now)).map(|until| until.0)
        });
        assert_eq!(waits, [Some(1100), Some(1160), Some(1220), None]);
    }

    #[test]
    fn a_client_that_answers_others_is_not_awaited_after_its_own_message() {
        let mut rest = after_pauses(Cue::Other, 10);
        assert_eq!([Cue::Own, Cue::Other].map(|cue| wait(&mut rest, cue, 20, 1000)), [None, Some(1020)]);
    }

    #[test]
    fn the_token_stops_resting_for_a_client_that_has_stopped_answering() {
        let mut rest = after_pauses(Cue::Other, 10);
        let rests = [1000, 2000, 3000, 4000].map(|now| {
            rest.end(Instant(now));
            wait(&mut rest, Cue::Other, 20, now).is_some()
        });
        assert_eq!(rests, [true, true, true, false]);
    }
}
