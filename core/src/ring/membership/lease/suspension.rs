//! Suspension of quorum: when a node tells its clients that it is not quorate, although its ring has enough votes.
//!
//! A node promises each other member that, for a certain time, it will not be quorate without that member (see
//! `promises`). A node suspends quorum if the promises that it holds (its *lease*) have expired, or if its ring would
//! break a promise that a member has made.

use crate::ring::timer::Timer;
use crate::time::{Instant, Span};

/// The reasons to suspend quorum. None changes the membership.
#[derive(Debug, Default)]
pub struct Suspension {
    /// Whether this node's lease has expired, and the next ring has not formed in time.
    stepped_down: bool,
    /// The time until which quorum on the installed ring would break a promise, or leave a former member behind.
    owed_until: Option<Instant>,
    /// Expires at that time. It starts only once the ring has synchronized.
    timer: Timer,
    /// Whether the timer has expired, and this node has yet to announce that to the members.
    is_due: bool,
    /// Whether the ring lacks only the vote of its quorum device, and will then wait for former members.
    awaits_vote: bool,
}

impl Suspension {
    #[inline]
    pub fn is_active(&self) -> bool {
        self.stepped_down || self.owed_until.is_some() || self.awaits_vote
    }

    pub fn owed_until(&self) -> Option<Instant> {
        self.owed_until
    }

    pub fn step_down(&mut self) {
        self.stepped_down = true;
    }

    /// The lease is valid again: the members have renewed it, or a new ring needs no lapsed promise.
    pub fn on_renewal(&mut self) {
        self.stepped_down = false;
    }

    /// A ring was installed that must withhold quorum for the time `owes`.
    pub fn on_install(&mut self, owes: Span, now: Instant) {
        *self = Suspension::default();
        if owes > Span::ZERO {
            self.owed_until = Some(now + owes);
        }
    }

    pub fn awaits_vote(&self) -> bool {
        self.awaits_vote
    }

    pub fn set_awaits_vote(&mut self, awaits_vote: bool) {
        self.awaits_vote = awaits_vote;
    }

    /// Makes a ring that has synchronized withhold quorum at least until this time.
    pub fn withhold_until(&mut self, until: Instant) {
        let until = self.owed_until.unwrap_or_default().max(until);
        self.owed_until = Some(until);
        self.timer.set(until);
    }

    /// Called when the new ring has synchronized. The ring has now computed its own quorum state, which depends on no
    /// former member's promise, so the expired lease no longer suspends quorum.
    pub fn on_synchronized(&mut self) {
        self.stepped_down = false;
        if let Some(until) = self.owed_until {
            self.timer.set(until);
        }
    }

    pub fn next_timer(&self) -> Timer {
        self.timer
    }

    /// Returns true if the timer expires at `due`.
    pub fn expire(&mut self, due: Instant) -> bool {
        let expired = self.timer.expire(due);
        if expired {
            self.is_due = true;
        }
        expired
    }

    #[inline]
    pub fn take_due(&mut self) -> bool {
        std::mem::take(&mut self.is_due)
    }

    pub fn end_withholding(&mut self) {
        self.owed_until = None;
        self.timer.stop();
        self.is_due = false;
    }
}
