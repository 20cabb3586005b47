//! Decides when this replica acknowledges, and whether by a note to the writer or by an ordered message.
//!
//! Every acknowledgement must reach the group's order in the end: a note does so in the writer's news, or else this
//! replica repeats it in order. The choices here affect only speed, because `Ledger::acknowledgeable` and `Notes` keep
//! them safe.

use std::time::Instant;

use super::repair::Repair;
use crate::Member;

/// For how many repair timeouts a replica acknowledges in order after the entries of two members have overlapped. That
/// spans some updates of each writer, so writers that keep overlapping do not change the route with each update.
const OVERLAP_TIMEOUTS: u32 = 4;

/// How an acknowledgement travels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    Ordered,
    Note(Member),
}

/// An acknowledgement that has yet to show up in the order.
#[derive(Clone, Copy, Debug)]
struct Sent {
    index: u64,
    at: Instant,
}

/// The notes that have yet to show up in the order.
#[derive(Clone, Copy, Debug, Default)]
enum Noted {
    #[default]
    Nothing,
    Awaited {
        oldest: Sent,
        latest: Sent,
    },
    /// An ordered acknowledgement must repeat them.
    Overdue,
}

#[derive(Debug, Default)]
pub struct Acknowledger {
    /// The highest index that the order has shown this replica to hold.
    shown: Option<u64>,
    /// One ordered acknowledgement is in flight at a time, so each covers more entries as the load rises.
    in_flight: Option<Sent>,
    noted: Noted,
    /// The author and the index of the last entry.
    writer: Option<(Member, u64)>,
    /// No notes are sent before this time.
    ordered_until: Option<Instant>,
    /// Nor are any before this many further ordered acknowledgements.
    ordered_count: u32,
    repair: Repair,
}

impl Acknowledger {
    /// The group has delivered the entry with this index.
    pub fn on_entry(&mut self, author: Member, index: u64, now: Instant) {
        let Some((previous, last)) = self.writer.replace((author, index)) else { return };
        if previous != author && self.shown < Some(last) {
            self.ordered_until = self.ordered_until.max(Some(now + self.repair.timeout() * OVERLAP_TIMEOUTS));
        }
    }

    /// How to acknowledge the log up to `index` now; `None` if nothing is to be sent.
    pub fn route(&mut self, index: u64, may_note: bool, now: Instant) -> Option<Route> {
        self.expire(now);
        if self.shown >= Some(index) || self.in_flight.is_some_and(|sent| sent.index >= index) {
            return None;
        }
        let is_suspended = self.ordered_count > 0 || self.ordered_until.is_some_and(|until| now < until);
        if may_note && !is_suspended {
            match (self.noted, self.writer) {
                (Noted::Awaited { latest, .. }, _) if latest.index >= index => return None,
                (Noted::Overdue, _) | (_, None) => {}
                (_, Some((writer, _))) => return Some(Route::Note(writer)),
            }
        }
        if self.in_flight.is_some() {
            return None;
        }
        Some(Route::Ordered)
    }

    fn expire(&mut self, now: Instant) {
        if self.deadline().is_none_or(|deadline| now < deadline) {
            return;
        }
        self.noted = Noted::Overdue;
        self.ordered_count = self.repair.on_miss();
    }

    pub fn on_sent(&mut self, route: Route, index: u64, now: Instant) {
        let sent = Sent { index, at: now };
        match (route, &mut self.noted) {
            (Route::Ordered, _) => {
                self.in_flight = Some(sent);
                self.ordered_count = self.ordered_count.saturating_sub(1);
                self.noted = Noted::Nothing;
            }
            (Route::Note(_), Noted::Awaited { latest, .. }) => *latest = sent,
            (Route::Note(_), _) => self.noted = Noted::Awaited { oldest: sent, latest: sent },
        }
    }

    /// The group has delivered this replica's ordered acknowledgement.
    pub fn on_own_ack(&mut self, index: u64, now: Instant) {
        self.shown = self.shown.max(Some(index));
        if let Some(sent) = self.in_flight.take() {
            self.repair.on_delay(now.duration_since(sent.at));
        }
    }

    /// The group has delivered the news that this replica holds the log up to `index`.
    pub fn on_news(&mut self, index: u64, now: Instant) {
        self.shown = self.shown.max(Some(index));
        let Noted::Awaited { oldest, latest } = self.noted else { return };
        if index < oldest.index {
            return;
        }
        self.repair.on_hit(now.duration_since(oldest.at));
        self.noted = if index < latest.index { Noted::Awaited { oldest: latest, latest } } else { Noted::Nothing };
    }

    /// When a note becomes overdue.
    pub fn deadline(&self) -> Option<Instant> {
        let Noted::Awaited { oldest, .. } = self.noted else { return None };
        Some(oldest.at + self.repair.timeout())
    }
}
