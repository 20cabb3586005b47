//! The periods in which the ring does not deliver.

use crate::time::{Instant, Span};

/// A ring without progress for this long has stalled. A short failure timeout does not lower it, since a busy host
/// delays the token by more than its ticks.
pub const STALL: Span = Span::from_millis(600);

/// The part of a stall that is charged to nobody. The token may have been held before the fault began, and is
/// retransmitted only some time after it has ended.
pub const UNCHARGED: Span = Span::from_millis(300);

/// One period without progress.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stall {
    start: Instant,
    /// The first progress after it.
    end: Option<Instant>,
    observed: Instant,
    /// The time in which a long visit was still arriving, a quorum device was awaited, or this node did not run.
    excused: Span,
}

impl Stall {
    /// Its end, or the last time at which it was seen to last.
    pub fn end(&self) -> Instant {
        self.end.unwrap_or(self.observed)
    }

    pub fn duration(&self) -> Span {
        self.end().since(self.start) - self.excused
    }

    /// Whether a member can be to blame. The start and the end of a long visit look like a stall.
    pub fn is_chargeable(&self) -> bool {
        self.excused < self.duration()
    }
}

/// The last progress, and the stall that has followed it or that it has ended.
#[derive(Debug, Default)]
pub struct StallClock {
    progress: Instant,
    /// The stall limit counts from here, if that is after the last progress.
    restarted: Instant,
    current: Option<Stall>,
}

impl StallClock {
    pub fn new(now: Instant) -> StallClock {
        StallClock { progress: now, ..StallClock::default() }
    }

    #[inline]
    pub fn on_progress(&mut self, now: Instant) {
        self.progress = now;
        if let Some(stall) = &mut self.current {
            stall.end.get_or_insert(now);
        }
    }

    pub fn progress(&self) -> Instant {
        self.progress
    }

    /// From when the ring needs attention.
    #[inline]
    pub fn due(&self) -> Instant {
        self.current.as_ref().map_or(self.progress + STALL, |stall| stall.start)
    }

    pub fn is_stalled(&self, now: Instant) -> bool {
        now.since(self.progress) >= STALL
    }

    /// For how long nothing has happened that could end the stall.
    pub fn waited(&self, now: Instant) -> Span {
        now.since(self.progress.max(self.restarted))
    }

    pub fn restart_wait(&mut self, now: Instant) {
        self.restarted = now;
    }

    /// Notices a stall, and records whether the time since the last call `is_excused`.
    pub fn observe(&mut self, is_excused: bool, now: Instant) {
        if self.current.is_none() && self.is_stalled(now) {
            self.current = Some(Stall { start: self.progress, observed: self.progress + STALL, ..Stall::default() });
        }
        if let Some(stall) = self.current.as_mut().filter(|stall| stall.end.is_none()) {
            let since = now.since(std::mem::replace(&mut stall.observed, now));
            stall.excused = stall.excused + if is_excused { since } else { Span::ZERO };
        }
    }

    /// The stall that has not been taken yet.
    pub fn current(&self) -> Option<Stall> {
        self.current
    }

    /// Takes it, if it has ended.
    pub fn take_ended(&mut self) -> Option<Stall> {
        self.current.take_if(|stall| stall.end.is_some())
    }
}
