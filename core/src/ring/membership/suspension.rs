//! When a node tells its clients that it is not quorate, whatever the votes of its ring say.

use crate::ring::timer::Timer;
use crate::time::{Instant, Span};

/// The two reasons to suspend quorum. Neither changes the membership.
#[derive(Debug, Default)]
pub struct Suspension {
    /// The lease has expired, and the next ring is late.
    stepped_down: bool,
    /// The installed ring breaks a promise until then.
    owed_until: Option<Instant>,
    /// It runs only once the ring has synchronized, so that all members have the same first verdict.
    timer: Timer,
}

impl Suspension {
    #[inline]
    pub fn is_active(&self) -> bool {
        self.stepped_down || self.owed_until.is_some()
    }

    pub fn step_down(&mut self) {
        self.stepped_down = true;
    }

    /// The lease is valid again, and the ring has not ended.
    pub fn on_renewal(&mut self) {
        self.stepped_down = false;
    }

    /// A ring is installed that `owes` this time.
    pub fn on_install(&mut self, owes: Span, now: Instant) {
        *self = Suspension { owed_until: (owes > Span::ZERO).then(|| now + owes), ..Suspension::default() };
    }

    /// It has its own verdict, which depends on no former member.
    pub fn on_synchronized(&mut self) {
        self.stepped_down = false;
        if let Some(until) = self.owed_until {
            self.timer.set(until);
        }
    }

    pub fn next_timer(&self) -> Timer {
        self.timer
    }

    /// Whether the owed time ends at `due`.
    pub fn expire(&mut self, due: Instant) -> bool {
        let expired = self.timer.expire(due);
        self.owed_until = self.owed_until.filter(|_| !expired);
        expired
    }
}
