//! A one-shot timer. Each part of the ring owns its timers and reports the earliest.

use crate::time::{Instant, Span};

/// A deadline. A stopped timer sorts after all others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timer(Instant);

impl Default for Timer {
    fn default() -> Timer {
        Timer(Instant(u64::MAX))
    }
}

impl Timer {
    pub fn set(&mut self, at: Instant) {
        self.0 = at;
    }

    pub fn stop(&mut self) {
        *self = Timer::default();
    }

    pub fn is_running(self) -> bool {
        self != Timer::default()
    }

    pub fn deadline(self) -> Option<Instant> {
        self.is_running().then_some(self.0)
    }

    /// Makes a running timer expire no later than `at`.
    pub fn hasten(&mut self, at: Instant) {
        if self.is_running() {
            self.0 = self.0.min(at);
        }
    }

    /// If the timer is due at `now`, stops it and returns true.
    pub fn expire(&mut self, now: Instant) -> bool {
        let is_due = self.is_running() && self.0 <= now;
        if is_due {
            self.stop();
        }
        is_due
    }
}

/// Pseudo-random delays for timers (xorshift).
#[derive(Clone, Copy, Debug, Default)]
pub struct Jitter(u64);

impl Jitter {
    pub fn new(seed: u64) -> Jitter {
        Jitter(seed ^ 0x9e37_79b9_7f4a_7c15)
    }

    /// A random delay below `limit`, or zero if `limit` is zero.
    pub fn below(&mut self, limit: Span) -> Span {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        Span(self.0 % limit.0.max(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_running_timer_moves_and_it_expires_once() {
        let mut timer = Timer::default();
        timer.hasten(Instant(4));
        assert_eq!(timer.deadline(), None);
        timer.set(Instant(9));
        [12, 4, 6].into_iter().for_each(|at| timer.hasten(Instant(at)));
        assert_eq!([3, 4, 4].map(|now| timer.expire(Instant(now))), [false, true, false]);
    }
}
