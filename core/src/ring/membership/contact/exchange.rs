//! Proves two-way contact between two nodes without a common clock, by timestamps that the receiver echoes.
//!
//! Every status frame carries a *stamp*, which is the sender's clock plus a random offset, and echoes the latest stamp
//! received from its addressee. A status is *fresh* if its stamp is newer than that of every earlier fresh status from
//! the same run of the daemon, and it echoes a valid stamp. An echoed stamp is valid if it is recent, or if its age is
//! within the promise in the status. (A promise is a time for which the sender will not be quorate without the
//! addressee.) Only a fresh status shows that its sender is alive, so replayed and forged frames do not count as
//! contact.

use evensong_proto::ids::{NodeId, RingId};

use crate::ring::terms::Terms;
use crate::round_trip::RoundTrip;
use crate::time::{Instant, Span};
use crate::wire::status::{Incarnation, Status};

/// An echoed stamp is recent if it is no older than the failure timeout or this time, whichever is longer.
const ECHO_AGE_MIN: Span = Span::from_millis(2000);
/// An answer may take this much longer than one and a half round trips.
const JITTER: Span = Span::from_millis(50);
/// The longest backoff. With the default timers, that is about the interval at which corosync retransmits a token.
const BACKOFF_TICKS: u64 = 4;
/// The least number of requests in a failure timeout. That is about the rate at which corosync retransmits a token.
const REQUESTS_MIN: u64 = 10;
/// In a stall, an answer lasts for up to this many backoffs before the next request.
const ANSWER_BACKOFFS: u64 = 8;

/// The sender of a status.
#[derive(Clone, Copy, Debug)]
pub struct Source {
    pub node: NodeId,
    /// The run of the node's daemon.
    pub run: Incarnation,
    /// The last ring that the node knows to have formed.
    pub ring: RingId,
}

/// What a status proves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Receipt {
    /// The status is fresh. It echoes the stamp that this node sent at the given time.
    Fresh(Instant),
    /// The status is not fresh, but its sender needs an answer to establish contact.
    Unproven,
    Duplicate,
}

/// The other node's stamp that this node echoes next, and when it arrived.
#[derive(Clone, Copy, Debug, Default)]
pub struct Echo {
    pub stamp: u64,
    pub incarnation: Incarnation,
    pub arrived: Instant,
    pub is_fresh: bool,
}

/// The exchange with one node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Contact {
    /// The incarnation and stamp of the last fresh status.
    incarnation: Incarnation,
    newest: u64,
    /// When that status arrived.
    pub heard: Option<Instant>,
    pub echo: Echo,
    /// When this node sent the latest stamp that was echoed.
    pub answered: Instant,
    /// When this node sent the latest stamp that was echoed in a direct reply.
    pub replied: Instant,
    /// The round trips of such replies.
    pub round_trip: RoundTrip,
    /// When this node last sent a status to the other node.
    pub sent: Option<Instant>,
    /// When this node last sent a request.
    asked: Instant,
    /// The requests since the last reply, and when the first of them was sent.
    unanswered: u32,
    awaited: Instant,
    /// The least time until a request is repeated on a path that loses some of them. The cause may be a limit on the
    /// packet rate, and requests must then leave room for the token.
    pub backoff: Span,
    /// The longer of the backoff and the round trip, up to `longest_spacing`. See `on_sign` for a round trip that is
    /// still open.
    spacing: Span,
    /// Until when the path is known to limit its packet rate.
    limited: Instant,
}

impl Contact {
    /// The time after which a request without an answer counts as missed.
    pub fn allowance(&self) -> Span {
        self.round_trip.latest() * 3 / 2 + JITTER
    }

    /// How much later than on a LAN the next answer may come.
    pub fn delay(&self) -> Span {
        self.round_trip.limit() + self.backoff * 2
    }

    /// Whether the path has lately lost more than a single request.
    pub fn keeps_losing(&self, terms: Terms) -> bool {
        self.backoff > terms.ticks(1)
    }

    /// Whether the next request must wait, because the last one is unanswered. It waits for the backoff, and for one
    /// round trip, since further requests would only lengthen a queue on the path.
    pub fn is_busy(&self, now: Instant) -> bool {
        self.replied < self.asked && now.since(self.asked) < self.spacing
    }

    pub fn spacing(&self) -> Span {
        self.spacing
    }

    /// The round trip if it was measured after `since` and statuses keep arriving, and otherwise zero.
    pub fn current_round_trip(&self, since: Instant, now: Instant) -> Span {
        let round_trip = self.round_trip.latest().min(self.spacing);
        let is_recent = self.heard.is_some_and(|heard| now.since(heard) <= round_trip * 3);
        if is_recent && self.replied + self.round_trip.latest() >= since {
            round_trip
        } else {
            Span::ZERO
        }
    }

    /// Whether the next request to a member can wait, although the last one may have been answered. A promise between
    /// the two nodes ends at `deadline`. An answer from before the ring's last `progress` does not count, because only
    /// requests can show which member causes the new stall.
    pub fn is_backing_off(&self, progress: Instant, deadline: Instant, now: Instant) -> bool {
        if self.has_just_sent(now) {
            return true;
        }
        let is_answer_from_this_stall = self.answered > progress;
        is_answer_from_this_stall && self.has_lasting_answer(deadline, now)
    }

    /// Whether any status has left within the spacing. A reply renews the promises as well as a request does, so it
    /// may replace every other request.
    fn has_just_sent(&self, now: Instant) -> bool {
        let has_sent = self.sent.is_some_and(|sent| now.since(sent) < self.spacing);
        let has_asked = now.since(self.asked) < self.spacing * 2;
        has_sent && has_asked
    }

    /// Whether the last request has an answer that still lasts. A path that loses requests may limit its packet rate,
    /// and the requests of all members would then take the room that the ring needs to end its stall. Promises get
    /// shorter in a stall, and half of each must be left for repeating a lost request.
    fn has_lasting_answer(&self, deadline: Instant, now: Instant) -> bool {
        let lasts = (self.backoff * ANSWER_BACKOFFS).min(deadline.since(self.answered) / 2);
        self.unanswered == 0 && now.since(self.answered) < lasts
    }

    /// Sets the longest backoff, because the path limits its packet rate.
    pub fn slow_down(&mut self, terms: Terms, now: Instant) {
        self.backoff = terms.ticks(BACKOFF_TICKS);
        self.spacing = self.spacing.max(self.backoff);
        self.limited = now + terms.round();
    }

    /// Records a request. A healthy ring sends none, so trouble that has ended a failure timeout ago is forgotten here.
    pub fn on_request(&mut self, terms: Option<Terms>, now: Instant) {
        let is_limited = now < self.limited;
        let has_been_calm = terms.is_none_or(|terms| now.since(self.asked) > terms.timeout);
        if !is_limited && has_been_calm {
            self.backoff = Span::ZERO;
            self.spacing = Span::ZERO;
            self.unanswered = 0;
            self.round_trip.forget_peak();
        }

        if self.unanswered == 0 {
            self.awaited = now;
        }
        self.asked = now;
        self.unanswered = self.unanswered.saturating_add(1);
    }

    /// Records that a new status has arrived. The path is not cut, so unanswered requests may be waiting in a queue.
    /// Their age then stands for the round trip, which only a reply can measure.
    fn on_sign(&mut self, terms: Option<Terms>, now: Instant) {
        let Some(terms) = terms else { return };
        if self.unanswered > 0 {
            let open_round_trip = now.since(self.awaited).min(terms.ticks(BACKOFF_TICKS));
            self.spacing = self.spacing.max(open_round_trip);
        }
    }

    /// Records the reply to the frame that this node `sent`. The backoff grows if that frame was the last request, and
    /// an earlier one got no reply. An outage is no sign of a limited rate, and ends the backoff.
    fn on_reply(&mut self, sent: Instant, terms: Option<Terms>, now: Instant) {
        let has_loss = self.unanswered > 1 && sent >= self.asked;
        self.unanswered = 0;

        let is_limited = now < self.limited;
        if !is_limited {
            let since_last_reply = sent.since(self.replied);
            self.backoff = match terms {
                None => Span::ZERO,
                Some(terms) if since_last_reply >= terms.round() => Span::ZERO,
                Some(terms) if has_loss => (self.backoff + terms.ticks(1)).min(terms.ticks(BACKOFF_TICKS)),
                Some(terms) => self.backoff - terms.ticks(1) / 4,
            };
        }

        let round_trip = now.since(sent);
        let longest = terms.map_or(Span::ZERO, longest_spacing);
        self.replied = sent;
        self.round_trip.record(round_trip);
        self.spacing = self.backoff.max(round_trip).min(longest);
    }

    /// Whether each side still has a stamp of the other that is recent enough to echo.
    pub fn is_current(&self, terms: Option<Terms>, now: Instant) -> bool {
        self.heard.is_some() && now.since(self.answered) <= echo_age(terms) / 2
    }
}

/// The longest time between two requests, however slow the path is.
fn longest_spacing(terms: Terms) -> Span {
    terms.ticks(BACKOFF_TICKS).max(terms.timeout / REQUESTS_MIN)
}

fn echo_age(terms: Option<Terms>) -> Span {
    terms.map_or(ECHO_AGE_MIN, |terms| terms.timeout.max(ECHO_AGE_MIN))
}

/// This node's side of all exchanges.
#[derive(Clone, Copy, Debug, Default)]
pub struct Exchange {
    pub incarnation: Incarnation,
    offset: u64,
    last_stamp: u64,
}

impl Exchange {
    /// `seed` must differ between runs of the daemon.
    pub fn new(seed: u64) -> Exchange {
        let offset = (seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 2) + 1;
        Exchange { incarnation: Incarnation((seed ^ seed >> 32) as u32), offset, last_stamp: 0 }
    }

    /// Returns the stamp for an outgoing status. Stamps increase strictly.
    pub fn stamp(&mut self, now: Instant) -> u64 {
        self.last_stamp = self.offset.saturating_add(now.0).max(self.last_stamp + 1);
        self.last_stamp
    }

    pub fn last_stamp(&self) -> u64 {
        self.last_stamp
    }

    /// Classifies a status from the daemon incarnation `run`, and updates `contact`. `terms` are the timeouts of the
    /// current leased ring, if any.
    pub fn receive(
        &self,
        contact: &mut Contact,
        run: Incarnation,
        status: &Status,
        terms: Option<Terms>,
        now: Instant,
    ) -> Receipt {
        let same_incarnation = contact.heard.is_some() && contact.incarnation == run;
        let is_repeated = status.stamp == contact.echo.stamp;
        let is_overtaken = same_incarnation && status.stamp <= contact.newest;
        if is_repeated || is_overtaken {
            return Receipt::Duplicate;
        }

        // Accept a status from another incarnation only if it echoes a later stamp than any fresh status so far. That
        // excludes an earlier run of the peer's daemon, which cannot have seen a later stamp than its successor.
        let is_from_latest_run = |sent: &Instant| same_incarnation || *sent > contact.answered;
        let proven = self.valid_echo(status, terms, now).filter(is_from_latest_run);
        let echo = Echo { stamp: status.stamp, incarnation: run, arrived: now, is_fresh: false };
        let Some(sent) = proven else {
            if !contact.is_current(terms, now) {
                contact.echo = echo;
                contact.on_sign(terms, now);
            }
            return Receipt::Unproven;
        };

        // Late answers may have been the fault of the previous daemon, and not of the path.
        if !same_incarnation {
            contact.round_trip = RoundTrip::default();
        }
        contact.answered = contact.answered.max(sent);

        // Only a reply measures the round trip. A request, which has an odd `replies` count, echoes a stamp that
        // arrived some time ago.
        let is_reply = status.replies.is_multiple_of(2);
        if is_reply && sent > contact.replied {
            contact.on_reply(sent, terms, now);
        }
        // No round trip is longer than the age of an echo. A reply that has waited out a pause thus delays the next
        // request only until a newer stamp comes back, even if the reply to that stamp is lost or overtaken.
        let longest = contact.backoff.max(now.since(sent));
        contact.spacing = contact.spacing.min(longest);

        contact.incarnation = run;
        contact.newest = status.stamp;
        contact.heard = Some(now);
        contact.echo = Echo { is_fresh: true, ..echo };
        contact.on_sign(terms, now);
        Receipt::Fresh(sent.min(now))
    }

    /// When this node sent the stamp that `status` echoes; `None` if that is no stamp of this daemon, or is too old.
    fn valid_echo(&self, status: &Status, terms: Option<Terms>, now: Instant) -> Option<Instant> {
        let own_stamps = self.offset..=self.last_stamp;
        if !own_stamps.contains(&status.echo) {
            return None;
        }
        let sent = Instant(status.echo - self.offset);

        let longest_promise = terms.map_or(Span::ZERO, Terms::longest_promise);
        let promise = Span::from_millis(status.promise_ms.into()).min(longest_promise);
        let max_age = echo_age(terms).max(promise);
        if now.since(sent) > max_age {
            return None;
        }
        Some(sent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Span = Span::from_millis(8000);
    const TERMS: Terms = Terms { timeout: TIMEOUT, stall_limit: TIMEOUT };

    fn at(ms: u64) -> Instant {
        Instant(0) + Span::from_millis(ms)
    }

    #[test]
    fn loss_slows_the_requests_down_until_the_ring_has_been_calm_for_a_timeout() {
        let mut contact = Contact::default();
        let terms = Some(TERMS);
        for second in 1..=6 {
            for ms in [0, 800] {
                contact.on_request(terms, at(1000 * second + ms));
            }
            contact.on_reply(contact.asked, terms, contact.asked);
        }
        let waits = [7000, 16_000].map(|ms| {
            contact.on_request(terms, at(ms));
            [799, 800].map(|later| contact.is_busy(at(ms + later)))
        });
        assert_eq!(waits, [[true, false], [false, false]]);
    }

    #[test]
    fn on_a_lossy_path_an_answer_lasts_for_half_of_its_promise_but_not_into_the_next_stall() {
        let mut contact = Contact::default();
        let terms = Some(TERMS);
        for ms in [800, 1000] {
            contact.on_request(terms, at(ms));
        }
        contact.on_reply(at(1000), terms, at(1000));
        contact.answered = at(1000);
        let waits = |progress, now| contact.is_backing_off(at(progress), at(3000), at(now));
        assert_eq!([waits(0, 1999), waits(0, 2000), waits(1100, 1999)], [true, false, false]);
    }

    #[test]
    fn a_stamp_is_echoed_as_fresh_only_if_its_status_has_proved_contact() {
        let mut exchange = Exchange::new(1);
        let mut contact = Contact::default();
        let now = Instant(1000);
        let own = exchange.stamp(now);
        let echoes = [(50, 0), (51, own)].map(|(stamp, echo)| {
            exchange.receive(&mut contact, Incarnation(7), &Status { stamp, echo, ..Status::default() }, None, now);
            (contact.echo.stamp, contact.echo.is_fresh)
        });
        assert_eq!(echoes, [(50, false), (51, true)]);
    }

    #[test]
    fn unanswered_requests_slow_down_only_if_the_node_is_still_heard() {
        let mut contact = Contact::default();
        let terms = Some(TERMS);
        for ms in [1000, 1200, 1400] {
            contact.on_request(terms, at(ms));
        }
        assert!(!contact.is_busy(at(1401)));
        contact.on_sign(terms, at(1500));
        assert_eq!([1899, 1900].map(|ms| contact.is_busy(at(ms))), [true, false]);
    }
}
