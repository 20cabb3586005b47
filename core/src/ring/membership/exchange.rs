//! Stamps and their echoes, which prove two-way contact without a common clock.
//!
//! A stamp is the sender's clock plus a random offset. A status is fresh if it is newer than every fresh one before, and
//! echoes a stamp of its addressee that is recent or whose promise still holds. Only fresh frames are signs of life, so a
//! replayed or forged one is none.

use crate::ring::terms::Terms;
use crate::time::{Instant, Span};
use crate::wire::status::{Incarnation, Status};

/// An echo is accepted for the failure timeout, and at least this long.
const ECHO_AGE_MIN: Span = Span::from_millis(2000);
/// An answer may take this much longer than one and a half round trips.
const JITTER: Span = Span::from_millis(50);
/// The longest round trip for which that allowance is made.
const LONG_PATH: Span = Span::from_millis(1000);

/// What a status proves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Receipt {
    /// Its sender had received what this node sent at this time.
    Fresh(Instant),
    /// Nothing, but the sender needs an answer to make contact.
    Unproven,
    Duplicate,
}

/// The stamp to echo.
#[derive(Clone, Copy, Debug, Default)]
pub struct Echo {
    pub stamp: u64,
    pub incarnation: Incarnation,
    pub arrived: Instant,
}

/// The exchange with one node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Contact {
    /// The incarnation and stamp of the last fresh status, and its arrival.
    incarnation: Incarnation,
    newest: u64,
    pub heard: Option<Instant>,
    pub echo: Echo,
    /// When this node sent the latest stamp that came back.
    pub answered: Instant,
    /// The same for one that came back in a reply, and how long that took.
    pub replied: Instant,
    pub round_trip: Span,
    pub sent: Option<Instant>,
}

impl Contact {
    /// The time that an answer may take.
    pub fn allowance(&self) -> Span {
        self.round_trip.min(LONG_PATH) * 3 / 2 + JITTER
    }

    /// Whether each side still has a stamp of the other that it can echo.
    pub fn is_current(&self, terms: Option<Terms>, now: Instant) -> bool {
        self.heard.is_some() && now.since(self.answered) <= echo_age(terms) / 2
    }
}

fn echo_age(terms: Option<Terms>) -> Span {
    terms.map_or(ECHO_AGE_MIN, |terms| terms.timeout.max(ECHO_AGE_MIN))
}

/// This node's side of all exchanges.
#[derive(Debug, Default)]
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

    /// The stamp of a status.
    pub fn stamp(&mut self, to: &mut Contact, now: Instant) -> u64 {
        to.sent = Some(now);
        self.last_stamp = self.offset.saturating_add(now.0).max(self.last_stamp + 1);
        self.last_stamp
    }

    /// Takes a status under the `terms` of the watched ring.
    pub fn receive(
        &self,
        contact: &mut Contact,
        run: Incarnation,
        status: &Status,
        terms: Option<Terms>,
        now: Instant,
    ) -> Receipt {
        let (max_age, longest_promise) = (echo_age(terms), terms.map_or(Span(0), Terms::longest_promise));
        let sent = (self.offset..=self.last_stamp).contains(&status.echo).then(|| Instant(status.echo - self.offset));
        let same_run = contact.heard.is_some() && contact.incarnation == run;
        if status.stamp == contact.echo.stamp || same_run && status.stamp <= contact.newest {
            return Receipt::Duplicate;
        }
        let echo = Echo { stamp: status.stamp, incarnation: run, arrived: now };
        let age = max_age.max(Span::from_millis(status.promise_ms.into()).min(longest_promise));
        // An earlier run cannot have seen a later stamp than its successor.
        let Some(sent) = sent.filter(|sent| now.since(*sent) <= age && (same_run || *sent > contact.answered)) else {
            if !contact.is_current(terms, now) {
                contact.echo = echo;
            }
            return Receipt::Unproven;
        };
        contact.answered = contact.answered.max(sent);
        // A request has an odd count, and its echo has waited.
        if sent > contact.replied && status.replies.is_multiple_of(2) {
            (contact.replied, contact.round_trip) = (sent, now.since(sent));
        }
        (contact.incarnation, contact.newest, contact.heard) = (run, status.stamp, Some(now));
        contact.echo = echo;
        Receipt::Fresh(sent.min(now))
    }
}
