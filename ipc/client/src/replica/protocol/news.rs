//! Decides when a writer tells the group what it has learnt from notes.
//!
//! Only the writer gets the notes, so the other members commit when they get its *news*. The news costs no packet if it
//! is a part of the next entry. It leaves alone if no such entry is to be expected.

use std::time::{Duration, Instant};

/// How long the news waits for an entry after the last call has ended. The time covers the wake-ups of a caller that
/// makes its next update at once, so it depends on no path.
pub const PAUSE: Duration = Duration::from_millis(1);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum News {
    /// The group has been sent all that this replica knows.
    #[default]
    Told,
    /// The news waits for the next entry, or for the end of the calls in progress.
    Waiting,
    /// No call is in progress, and the news leaves alone at this time.
    DueAt(Instant),
}

impl News {
    /// A note has been counted.
    pub fn on_note(&mut self) {
        if *self == News::Told {
            *self = News::Waiting;
        }
    }

    /// Returns whether the news must leave alone now.
    pub fn poll(&mut self, has_calls: bool, now: Instant) -> bool {
        match *self {
            News::Told => {}
            _ if has_calls => *self = News::Waiting,
            News::Waiting => *self = News::DueAt(now + PAUSE),
            News::DueAt(due) => return due <= now,
        }
        false
    }

    pub fn deadline(self) -> Option<Instant> {
        let News::DueAt(due) = self else { return None };
        Some(due)
    }
}
