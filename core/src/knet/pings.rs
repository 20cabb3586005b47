//! The pings of one link that have no pong yet. This module matches pongs with them, and finds the lost ones.
//!
//! A network may reorder packets, so a pong counts even if a later one has overtaken it. A ping is lost only if a later
//! one has been answered, and the round trips of the path no longer explain its absence. Each ping is answered at most
//! once, so a replayed pong counts for nothing.

use std::collections::VecDeque;

use crate::time::{Instant, Span};

/// Consecutive lost pings count as at most this many, so that a single outage does not look like a lossy link.
pub(super) const GAP_MAX: u32 = 12;
/// The most pings that are remembered. The pong to an older one is ignored.
const OPEN_MAX: usize = 128;

/// Identifies a ping.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Stamp {
    /// Counts the link's pings from 1.
    pub number: u64,
    pub sent: Instant,
}

/// How a pong relates to the earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pong {
    Newest,
    Overtaken,
    /// It is overtaken, and its ping has already been counted as lost.
    GivenUp,
}

#[derive(Debug, Default)]
pub(super) struct Pings {
    /// The unanswered pings, oldest first.
    open: VecDeque<Stamp>,
    sent: u64,
    /// The newest answered ping.
    answered: Option<Stamp>,
    /// The number of the last ping that was found lost, and how many consecutive ones were.
    lost: (u64, u32),
}

impl Pings {
    pub fn send(&mut self, now: Instant) -> Stamp {
        self.sent += 1;
        let ping = Stamp { number: self.sent, sent: now };
        if self.open.len() == OPEN_MAX {
            self.open.pop_front();
        }
        self.open.push_back(ping);
        ping
    }

    /// When the newest answered ping was sent.
    pub fn answered(&self) -> Option<Instant> {
        self.answered.map(|ping| ping.sent)
    }

    /// Records the pong to `ping`. Returns `None` if that ping was never sent, or already has its pong.
    pub fn answer(&mut self, ping: Stamp) -> Option<Pong> {
        self.open.remove(self.open.iter().rposition(|open| *open == ping)?);
        match self.answered {
            Some(_) if ping.number <= self.lost.0 => return Some(Pong::GivenUp),
            Some(newest) if ping.number < newest.number => return Some(Pong::Overtaken),
            Some(_) => {}
            // Pings before the first pong do not count as lost, because the peer may not have been running.
            None => self.lost.0 = ping.number,
        }
        self.answered = Some(ping);
        Some(Pong::Newest)
    }

    /// Counts the pings that are newly lost: those that are overtaken and older than `limit`. The result is at most
    /// [`GAP_MAX`].
    pub fn take_lost(&mut self, limit: Span, now: Instant) -> u32 {
        let (undecided, mut count) = (self.lost.0 + 1..self.answered.map_or(0, |ping| ping.number), 0);
        for ping in self.open.iter().filter(|ping| undecided.contains(&ping.number) && now.since(ping.sent) > limit) {
            let (previous, series) = self.lost;
            self.lost = (ping.number, if ping.number == previous + 1 { series + 1 } else { 1 });
            count += u32::from(self.lost.1 <= GAP_MAX);
        }
        count.min(GAP_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Pings at the times 0, 10, 20 and so on, of which the first is answered.
    fn sent(count: u64) -> (Pings, Vec<Stamp>) {
        let mut pings = Pings::default();
        let stamps = Vec::from_iter((0..count).map(|at| pings.send(Instant(10 * at))));
        pings.answer(stamps[0]);
        (pings, stamps)
    }

    #[test]
    fn an_overtaken_ping_is_lost_only_after_the_limit() {
        let (mut pings, stamps) = sent(5);
        assert_eq!(pings.answer(stamps[3]), Some(Pong::Newest));
        assert_eq!([60, 61, 62].map(|now| pings.take_lost(Span(50), Instant(now))), [0, 1, 0]);
        assert_eq!([1, 2].map(|at| pings.answer(stamps[at])), [Some(Pong::GivenUp), Some(Pong::Overtaken)]);
        assert_eq!(pings.take_lost(Span(50), Instant(1000)), 0);
    }

    #[test]
    fn replayed_and_forged_pongs_count_for_nothing() {
        let (mut pings, stamps) = sent(4);
        assert_eq!([3, 1, 3, 1, 0].map(|at| pings.answer(stamps[at]).is_some()), [true, true, false, false, false]);
        assert_eq!(pings.answer(Stamp { sent: Instant(30), ..stamps[2] }), None);
        assert_eq!(pings.answer(Stamp { number: 5, ..stamps[2] }), None);
    }

    #[test]
    fn one_outage_is_one_gap_even_if_its_pings_are_given_up_in_parts() {
        let (mut pings, stamps) = sent(100);
        pings.answer(stamps[99]);
        assert_eq!([1000, 2000].map(|now| pings.take_lost(Span(500), Instant(now))), [GAP_MAX, 0]);
    }
}
