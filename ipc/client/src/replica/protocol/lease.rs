//! The lease of a candidate in an election, which makes a hung candidate depart.
//!
//! An election deposes a leader only when that leader is missing from a view's member list. So a lease sends no message
//! of its own. A hang has two forms:
//!
//! - The application stops renewing, while its replica's thread still runs. The replica then takes a new incarnation
//!   and starts a view, in which its previous id has departed. It keeps its state.
//! - The whole process stops, so its replica acknowledges nothing. The others then start a view, which forms without it
//!   (see `forming`).

use std::time::{Duration, Instant};

#[derive(Debug)]
pub struct Lease {
    duration: Duration,
    /// When this replica's own lease ends; `None` while it has none.
    ends: Option<Instant>,
    /// A log index that some participant of the current view has yet to acknowledge, and since when.
    awaited: Option<(u64, Instant)>,
}

/// What the application does with its lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaseRequest {
    Renew,
    End,
}

impl Lease {
    pub fn new(duration: Duration) -> Lease {
        Lease { duration, ends: None, awaited: None }
    }

    pub fn on_request(&mut self, request: LeaseRequest, now: Instant) {
        self.ends = match request {
            // A lease that is too long for the clock never ends.
            LeaseRequest::Renew => now.checked_add(self.duration),
            LeaseRequest::End => Some(now),
        };
    }

    /// Returns true once, when this replica's own lease has ended.
    pub fn take_end(&mut self, now: Instant) -> bool {
        let has_ended = self.ends.is_some_and(|ends| ends <= now);
        if has_ended {
            self.ends = None;
        }
        has_ended
    }

    /// Forgets the acknowledgements of the previous view.
    pub fn on_view(&mut self) {
        self.awaited = None;
    }

    /// Returns true once for each period of a lease in which a participant has not acknowledged an entry. The log ends
    /// at index `end`, and all participants have acknowledged it up to `held`.
    pub fn finds_silence(&mut self, held: Option<u64>, end: u64, now: Instant) -> bool {
        if self.awaited.is_some_and(|(index, _)| held >= Some(index)) {
            self.awaited = None;
        }
        if self.awaited.is_none() && held < Some(end) {
            self.awaited = Some((end, now));
        }
        let is_overdue = self.awaited.is_some_and(|(_, since)| now.duration_since(since) >= self.duration);
        if is_overdue {
            self.awaited = None;
        }
        is_overdue
    }
}
