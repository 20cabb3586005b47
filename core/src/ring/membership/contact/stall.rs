//! Measures stalls: periods in which the ring makes no progress and so cannot deliver messages.
//!
//! A stall is later charged to the member that caused it (see `budget`). Time that no member is to blame for is
//! *excused*. One example is a *long visit*, in which the token holder's frames take a long time to transmit.

use crate::time::{Instant, Span};

/// A ring without progress for this long has stalled. The interval at which members are polled shrinks with the
/// failure timeout, but this value does not: with a short timeout, a machine that is merely busy can delay the token by
/// more than that interval.
pub const STALL: Span = Span::from_millis(600);

/// The part of each stall that is not charged, because a stall can be longer than the fault that caused it. The token
/// may have been held for a tick before it, and is retransmitted only some time after the fault has ended.
pub const UNCHARGED: Span = Span::from_millis(300);

/// How a part of a stall is accounted for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Elapsed {
    /// A member may be to blame for the time.
    Counted,
    /// No member is to blame for the time.
    Excused,
}

/// One period without progress.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stall {
    start: Instant,
    /// When the ring made progress again.
    end: Option<Instant>,
    observed: Instant,
    /// The time in which a long visit was still arriving, a quorum device was awaited, or this node did not run.
    excused: Span,
    /// What `StallClock::on_local_progress` has deducted.
    served: Span,
}

impl Stall {
    /// The end of the stall or, while it lasts, when it was last observed.
    pub fn end(&self) -> Instant {
        self.end.unwrap_or(self.observed)
    }

    /// The length of the stall without its excused time.
    pub fn duration(&self) -> Span {
        self.end().since(self.start) - self.excused
    }

    /// The time to charge to the member that has caused the stall.
    pub fn cost(&self) -> Span {
        self.duration() - UNCHARGED - self.served
    }

    /// Whether the stall can be charged to a member: less than half of it is excused. Without this rule, the start and
    /// the end of a long visit, which are not excused, would be charged as a stall.
    pub fn is_chargeable(&self) -> bool {
        self.excused < self.duration()
    }
}

/// The time of the ring's last progress, and the current or just finished stall.
#[derive(Debug, Default)]
pub struct StallClock {
    progress: Instant,
    /// From when a lack of progress counts as a stall. That is later than `progress` if the token may be held for long.
    awaited: Instant,
    /// When `restart_wait` was last called. The *stall limit*, the longest that a single stall may last, counts from
    /// this time or from `progress`, whichever is later.
    restarted: Instant,
    current: Option<Stall>,
}

impl StallClock {
    pub fn new(now: Instant) -> StallClock {
        StallClock { progress: now, awaited: now, ..StallClock::default() }
    }

    /// The ring has made progress, and the token may now be held for `held` longer than `UNCHARGED` allows for.
    #[inline]
    pub fn on_progress(&mut self, held: Span, now: Instant) {
        self.progress = now;
        self.awaited = now + held;
        if let Some(stall) = &mut self.current {
            stall.end.get_or_insert(now);
        }
    }

    /// This node can deliver after a `rotation`, although another member still lacks a frame. Its clients then see
    /// several stalls instead of one, and each has its uncharged part.
    pub fn on_local_progress(&mut self, rotation: Span) {
        if let Some(stall) = self.current.as_mut().filter(|stall| stall.end.is_none()) {
            stall.served = stall.served + rotation.min(UNCHARGED);
        }
    }

    pub fn progress(&self) -> Instant {
        self.progress
    }

    /// When the failure detector must check the ring: when a stall would begin, or at once if one is recorded.
    #[inline]
    pub fn due(&self) -> Instant {
        self.current.as_ref().map_or(self.awaited + STALL, |stall| stall.start)
    }

    pub fn is_stalled(&self, now: Instant) -> bool {
        now.since(self.awaited) >= STALL
    }

    /// The time that counts towards the stall limit: since the last progress or `restart_wait`.
    pub fn waited(&self, now: Instant) -> Span {
        now.since(self.progress.max(self.restarted))
    }

    /// Restarts the time that counts towards the stall limit. The monitor calls this when it rejects a member, while a
    /// quorum device is awaited, and when it forms a new ring because the limit was reached. The time also restarts
    /// when a ring has synchronized. The stall itself lasts until a ring delivers, so that rings which form again and
    /// again without delivering still end in a removal.
    pub fn restart_wait(&mut self, now: Instant) {
        self.restarted = now;
    }

    /// Notices a stall, and accounts for the time that has `elapsed` since the last call.
    pub fn observe(&mut self, elapsed: Elapsed, now: Instant) {
        if self.current.is_none() && self.is_stalled(now) {
            self.current = Some(Stall { start: self.awaited, observed: self.awaited + STALL, ..Stall::default() });
        }

        let Some(stall) = self.current.as_mut().filter(|stall| stall.end.is_none()) else { return };
        if elapsed == Elapsed::Excused {
            stall.excused = stall.excused + now.since(stall.observed);
        }
        stall.observed = now;
    }

    /// The recorded stall, which may have ended.
    pub fn current(&self) -> Option<Stall> {
        self.current
    }

    /// Removes and returns the recorded stall, if it has ended.
    pub fn take_ended(&mut self) -> Option<Stall> {
        self.current.take_if(|stall| stall.end.is_some())
    }
}
