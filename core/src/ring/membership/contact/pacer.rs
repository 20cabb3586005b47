//! The timers of the failure detector (`monitor`): when to poll the members, and when a promise or lease expires.
//!
//! An overdue timer also reveals that this node has been paused, for example with its virtual machine. The other
//! members are not to blame for that silence, so a *grace period* follows in which nothing expires.

use crate::ring::timer::{Jitter, Timer};
use crate::time::{Instant, Span};

/// The timers of the lease protocol.
#[derive(Debug, Default)]
pub struct Pacer {
    /// The next check for a late token. Each visit postpones it.
    check: Timer,
    next_poll: Instant,
    /// The next expiry of a promise or a lease.
    deadline: Timer,
    /// After a pause, nothing expires until the members have had time to answer.
    grace: Option<Instant>,
    /// After a long pause, the grace period can be extended until this time.
    extension: Option<Instant>,
    jitter: Jitter,
}

impl Pacer {
    pub fn new(seed: u64) -> Pacer {
        Pacer { jitter: Jitter::new(seed), ..Pacer::default() }
    }

    /// Stops the timers.
    pub fn stop(&mut self) {
        *self = Pacer { jitter: self.jitter, ..Pacer::default() };
    }

    /// Schedules a check, no earlier than the next round of status requests.
    #[inline]
    pub fn check_at(&mut self, at: Instant) {
        self.check.set(at.max(self.next_poll));
    }

    pub fn set_deadline(&mut self, at: Option<Instant>) {
        self.deadline = Timer::default();
        if let Some(at) = at {
            self.deadline.set(at);
        }
    }

    /// Whether a round of status requests is due. If so, schedules the next at a random time in the last third of
    /// `interval`. With fixed intervals, status frames could alternate with retransmissions of the token. A link that
    /// loses every second packet could then drop all of those retransmissions and no status frame.
    pub fn take_poll(&mut self, interval: Span, now: Instant) -> bool {
        if now < self.next_poll {
            return false;
        }
        let jitter = self.jitter.below(interval / 3);
        self.next_poll = now + (interval - jitter);
        true
    }

    pub fn postpone_poll(&mut self, until: Instant) {
        self.next_poll = until;
    }

    /// By how much a timer is overdue. This node has been paused for at least that long.
    pub fn pause(&self, now: Instant) -> Span {
        now.since(self.next_timer().deadline().unwrap_or(now))
    }

    /// Starts a grace period after a pause. A pause that interrupted a grace period gets no new one, because an
    /// overloaded node must still give up quorum when its lease expires.
    pub fn resume(&mut self, grace: Span, now: Instant) {
        let paused_by = self.next_timer().deadline().unwrap_or(now);
        let has_interrupted_grace = self.grace.is_some_and(|until| until >= paused_by);
        if !has_interrupted_grace {
            self.grace = Some(now.after(grace));
        }
        self.deadline.stop();
        self.check.set(now);
    }

    /// Lets the grace period be extended until this time, unless the pause has got no grace period.
    pub fn allow_extension(&mut self, until: Instant, now: Instant) {
        let has_grace = self.grace.is_some_and(|end| end > now);
        self.extension = if has_grace { Some(until) } else { None };
    }

    /// The token has renewed the lease, so the next pause gets a grace period of its own.
    #[inline]
    pub fn end_grace(&mut self) {
        self.grace = None;
        self.extension = None;
    }

    /// The end of the grace period, while it lasts. If the caller `may_extend` it, the extension follows it.
    pub fn grace(&mut self, may_extend: bool, now: Instant) -> Option<Instant> {
        if self.grace.is_some_and(|until| until <= now) {
            self.grace = None;
        }
        if self.grace.is_none() && may_extend {
            return self.extension.filter(|until| *until > now);
        }
        self.grace
    }

    pub fn next_timer(&self) -> Timer {
        self.check.min(self.deadline)
    }

    /// Stops the timers that have expired by `now`, and returns whether there were any.
    pub fn expire(&mut self, now: Instant) -> bool {
        let has_check_expired = self.check.expire(now);
        let has_deadline_expired = self.deadline.expire(now);
        has_check_expired || has_deadline_expired
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_pause_gets_a_grace_period_unless_it_interrupts_one() {
        let mut pacer = Pacer::default();
        let grace = Span(100);
        let may_extend = true;
        pacer.check_at(Instant(0));
        pacer.resume(grace, Instant(300));
        // The token returned at once, so no check has cleared the expired grace period. The next pause must get a new
        // one anyway.
        pacer.check_at(Instant(900));
        pacer.resume(grace, Instant(7000));
        assert_eq!(pacer.grace(may_extend, Instant(7000)), Some(Instant(7100)));
        pacer.check_at(Instant(7040));
        pacer.resume(grace, Instant(9000));
        assert_eq!(pacer.grace(may_extend, Instant(9000)), None);
    }
}
