//! The stalls that are charged to a node, and how long it is kept out after a removal.
//!
//! A *stall* is a period in which the ring cannot deliver. The account is a leaky bucket. Each stall that a node causes
//! adds its duration to the node's bucket, even if it ends in the node's removal. A failed merge counts as a stall too.
//! A restart of the node's daemon empties its bucket.
//!
//! By default the account only tells the operator which node stalls the ring. With `evensong.stall_budget_ms`, a node
//! is removed when its bucket reaches that size, unless the ring needs it for a majority.

use crate::time::{Instant, Span};

/// The probation of a removed node that has not used up its budget. It keeps out a node whose link works only
/// intermittently.
pub const SHORT_WAIT: Span = Span::from_millis(1000);
/// The probation of a node that has used up its budget.
pub const LONG_WAIT: Span = Span::from_millis(10_000);
/// Between stalls, the level of the bucket falls by 1 s every 10 s. A node can therefore stall the ring for about 1/11
/// of all time without filling its bucket.
const LEAK_DIVISOR: u64 = 10;
/// Two stalls alone, such as the two pauses of a VM snapshot, never use up the budget: the stalls other than the two
/// longest must add up to a tenth of the budget.
const REST_DIVISOR: u64 = 10;
/// For how long a removal counts against a node.
const REMEMBERED: Span = Span::from_millis(300_000);
/// What the bucket holds without a budget. It is then empty at most ten minutes after the last stall.
const REPORTED_MAX: Span = Span::from_millis(60_000);

/// How the probation of a removed node is chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probation {
    /// The probation is long only if the node has used up its budget.
    ByBudget,
    /// The simulator has disabled the short probation.
    AlwaysLong,
}

/// The stalls charged to one run of another node's daemon.
#[derive(Debug, Default)]
pub struct Budget {
    /// The level of the bucket after the last stall.
    level: Span,
    /// When the last stall ended.
    charged_at: Instant,
    /// The number of stalls since the bucket was last empty.
    stalls: u32,
    /// The two longest of those stalls.
    longest: [Span; 2],
    /// The sum of the other stalls.
    rest: Span,
    is_exhausted: bool,
    /// The node's probation; zero while it is a member.
    wait: Span,
    /// When the node was last removed.
    removed: Option<Instant>,
    /// How many of its returns in a row have lasted only briefly.
    brief_returns: u32,
    /// The probation of a node that flaps; zero for any other node.
    damping: Span,
    /// Until when that probation applies in full.
    damped_until: Instant,
}

impl Budget {
    /// The level of the bucket at a `time` after the last stall.
    pub fn level_at(&self, time: Instant) -> Span {
        self.level - time.since(self.charged_at) / LEAK_DIVISOR
    }

    /// Charges a stall that ends `now`. Returns whether that uses up a budget of this `size`.
    pub fn charge(&mut self, stall: Span, size: Option<Span>, now: Instant) -> bool {
        let level = self.level_at(now - stall);
        if level == Span::ZERO {
            self.stalls = 0;
            self.longest = [Span::ZERO; 2];
            self.rest = Span::ZERO;
        }

        let mut three = [self.longest[0], self.longest[1], stall];
        three.sort_unstable();
        let [shortest, middle, longest] = three;
        self.stalls += 1;
        self.longest = [middle, longest];
        self.rest = self.rest + shortest;

        let capacity = size.map_or(REPORTED_MAX, |size| size * 2);
        self.level = (level + stall).min(capacity);
        self.charged_at = now;

        self.is_exhausted = size.is_some_and(|size| self.level >= size && self.rest >= size / REST_DIVISOR);
        self.is_exhausted
    }

    /// Sets the probation of a node that was removed or has failed to merge.
    pub fn on_removal(&mut self, probation: Probation) {
        let is_long = self.is_exhausted || probation == Probation::AlwaysLong;
        self.wait = if is_long { LONG_WAIT } else { SHORT_WAIT };
    }

    /// Records that the node was removed after it had been a working member for the time `stayed`.
    ///
    /// Each return of a node that flaps costs the others a gap. If its link works for less than libknet's `link_up`
    /// time, corosync would rarely take it back. After two such returns, its probation is therefore that time too. It
    /// later falls by a third, to the least that libknet can take, so that the node returns if it ever would there.
    pub fn on_loss(&mut self, stayed: Span, link_up: Span, now: Instant) {
        let has_returned = self.removed.is_some_and(|at| now.since(at) < REMEMBERED);
        self.removed = Some(now);

        if has_returned && stayed < link_up {
            self.brief_returns += 1;
        } else {
            self.brief_returns = 0;
        }

        if self.brief_returns >= 2 {
            self.damping = link_up;
            self.damped_until = now + link_up * 5;
        } else {
            self.end_damping();
        }
    }

    pub fn on_admission(&mut self) {
        self.wait = Span::ZERO;
        self.is_exhausted = false;
        self.end_damping();
    }

    fn end_damping(&mut self) {
        self.damping = Span::ZERO;
        self.damped_until = Instant(0);
    }

    /// The node's probation.
    pub fn wait(&self, now: Instant) -> Span {
        let is_recent = self.removed.is_some_and(|at| now.since(at) < REMEMBERED / 2);
        if !is_recent {
            return self.wait;
        }
        let damping = if now < self.damped_until { self.damping } else { self.damping * 2 / 3 };
        self.wait.max(damping)
    }

    /// The number of the node's recent stalls, and the current level of the bucket.
    pub fn charges(&self, now: Instant) -> (u32, Span) {
        let level = self.level_at(now);
        if level == Span::ZERO {
            return (0, Span::ZERO);
        }
        (self.stalls, level)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BUDGET: Option<Span> = Some(Span::from_millis(20_000));

    /// Charges stalls, given as (ms since the previous stall, ms of the stall). Returns the time in ms at which the
    /// budget is used up, if it is.
    fn exhausted_at(stalls: &[(u64, u64)]) -> Option<u64> {
        let mut budget = Budget::default();
        let mut now = Instant(0);
        for &(calm, stall) in stalls {
            now = now + Span::from_millis(calm + stall);
            let is_exhausted = budget.charge(Span::from_millis(stall), BUDGET, now);
            if is_exhausted {
                return Some(now.since(Instant(0)).as_millis());
            }
        }
        None
    }

    #[test]
    fn a_node_that_stalls_the_ring_half_of_the_time_is_out_in_a_minute() {
        for ms in [900, 4000, 7000] {
            assert!((40_000..60_000).contains(&exhausted_at(&[(ms, ms); 100]).expect("budget not used up")), "{ms}");
        }
        assert!(exhausted_at(&[(100, 4000); 6]).is_some());
    }

    #[test]
    fn a_few_short_stalls_rare_stalls_and_any_two_stalls_stay_within_the_budget() {
        assert_eq!(exhausted_at(&[(2000, 2500); 7]), None);
        assert_eq!(exhausted_at(&[(41_000, 4000); 100]), None);
        assert_eq!(exhausted_at(&[(1000, 25_000); 2]), None);
    }

    /// Two pauses must not count as three stalls.
    #[test]
    fn the_short_stalls_that_follow_two_pauses_remove_nobody() {
        assert_eq!(exhausted_at(&[(5000, 17_000), (50, 700), (5000, 17_000), (50, 700)]), None);
    }

    #[test]
    fn a_node_waits_as_long_as_libknet_after_two_brief_returns() {
        let mut budget = Budget::default();
        let ms = Span::from_millis;
        let waits = [(10, 500), (20, 500), (30, 500), (40, 4000)].map(|(second, stayed)| {
            let now = Instant(0) + ms(second * 1000);
            budget.on_loss(ms(stayed), ms(3000), now);
            budget.on_removal(Probation::ByBudget);
            [0, 20_000, 200_000].map(|later| budget.wait(now + ms(later)).as_millis())
        });
        assert_eq!(waits, [[1000; 3], [1000; 3], [3000, 2000, 1000], [1000; 3]]);
    }

    #[test]
    fn the_probation_becomes_long_once_the_budget_is_used_up() {
        let mut budget = Budget::default();
        let waits = [1, 2, 3, 4, 5].map(|cut| {
            budget.charge(Span::from_millis(8000), BUDGET, Instant(0) + Span::from_millis(cut * 15_000));
            budget.on_removal(Probation::ByBudget);
            budget.wait(Instant(0))
        });
        assert_eq!(waits, [SHORT_WAIT, SHORT_WAIT, LONG_WAIT, LONG_WAIT, LONG_WAIT]);
    }
}
