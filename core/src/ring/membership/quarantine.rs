//! The stall budget of each node, and how long a removed node must stay in contact before it is admitted again.
//!
//! The budget is a leaky bucket. Each stall that a node causes fills it, also one that ends in its removal or is a failed
//! merge. A node whose bucket is full is removed, and kept out until its contact is steady. A restart empties the bucket.

use std::collections::BTreeMap;

use evensong_proto::ids::{NodeId, NODES_MAX};

use crate::time::{Instant, Span};
use crate::wire::status::Incarnation;

/// The contact that any removed node needs. It keeps out a node whose link works only now and then.
pub const SHORT_WAIT: Span = Span::from_millis(1000);
/// The contact that a node needs after it has used up its budget.
pub const LONG_WAIT: Span = Span::from_millis(10_000);
/// The bucket leaks this part of the time that passes, so a node may stall the ring for a tenth of the time.
const LEAK_DIVISOR: u64 = 10;
/// Two stalls never use up the budget, such as the pauses of a snapshot. The others must take this part of it.
const REST_DIVISOR: u64 = 10;

#[derive(Clone, Copy, Debug, Default)]
struct Record {
    incarnation: Incarnation,
    /// The level of the bucket at the end of the last stall, and the stalls since it was empty.
    level: Span,
    charged_at: Instant,
    stalls: u32,
    /// The two longest of those stalls, and the sum of the others.
    longest: [Span; 2],
    rest: Span,
    is_exhausted: bool,
    /// The contact that it needs, while it is outside.
    wait: Span,
}

impl Record {
    fn level_at(&self, time: Instant) -> Span {
        self.level - time.since(self.charged_at) / LEAK_DIVISOR
    }
}

/// The records of all nodes.
#[derive(Debug, Default)]
pub struct Quarantine(BTreeMap<NodeId, Record>);

impl Quarantine {
    fn entry(&mut self, node: NodeId, incarnation: Incarnation) -> &mut Record {
        let earlier = self.0.remove(&node).filter(|record| record.incarnation == incarnation);
        if self.0.len() >= NODES_MAX {
            self.0.pop_first();
        }
        self.0.entry(node).or_insert(earlier.unwrap_or(Record { incarnation, ..Record::default() }))
    }

    /// Charges a stall that ends `now`. Returns whether that uses up the `budget`.
    pub fn charge(&mut self, node: NodeId, run: Incarnation, stall: Span, budget: Span, now: Instant) -> bool {
        let (record, start) = (self.entry(node, run), now - stall);
        let level = record.level_at(start);
        if level == Span::ZERO {
            (record.stalls, record.longest, record.rest) = Default::default();
        }
        let mut three = [record.longest[0], record.longest[1], stall];
        three.sort_unstable();
        (record.stalls, record.longest, record.rest) =
            (record.stalls + 1, [three[1], three[2]], record.rest + three[0]);
        (record.level, record.charged_at) = ((level + stall).min(budget * 2), now);
        record.is_exhausted = record.level >= budget && record.rest >= budget / REST_DIVISOR;
        record.is_exhausted
    }

    /// A node is outside after its last stall.
    pub fn on_removal(&mut self, node: NodeId, run: Incarnation, is_lenient: bool) {
        let record = self.entry(node, run);
        record.wait = if record.is_exhausted || !is_lenient { LONG_WAIT } else { SHORT_WAIT };
    }

    pub fn on_admission(&mut self, node: NodeId) {
        if let Some(record) = self.0.get_mut(&node) {
            (record.wait, record.is_exhausted) = (Span::ZERO, false);
        }
    }

    /// Forgets a node whose daemon has been replaced, unless it is this `run`. Returns whether there was such a record.
    pub fn forget_unless(&mut self, node: NodeId, run: Option<Incarnation>) -> bool {
        self.0.get(&node).is_some_and(|record| Some(record.incarnation) != run) && self.0.remove(&node).is_some()
    }

    /// The contact that a node needs to be admitted.
    pub fn wait(&self, node: NodeId) -> Span {
        self.0.get(&node).map_or(Span::ZERO, |record| record.wait)
    }

    /// The number of a node's recent stalls, and what is left of them in its bucket.
    pub fn charges(&self, node: NodeId, now: Instant) -> (u32, Span) {
        let charges = self.0.get(&node).map(|record| (record.stalls, record.level_at(now)));
        charges.filter(|(_, level)| *level > Span::ZERO).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId(2);
    const RUN: Incarnation = Incarnation(7);
    const BUDGET: Span = Span::from_millis(20_000);

    /// Charges stalls, each after some calm, in ms. Returns the time at which the budget is used up.
    fn exhausted_at(stalls: &[(u64, u64)]) -> Option<u64> {
        let (mut quarantine, mut now) = (Quarantine::default(), Instant(0));
        let is_last = |(calm, stall): &&(u64, u64)| {
            now = now + Span::from_millis(calm + stall);
            quarantine.charge(NODE, RUN, Span::from_millis(*stall), BUDGET, now)
        };
        stalls.iter().find(is_last).is_some().then(|| now.since(Instant(0)).as_millis())
    }

    #[test]
    fn a_node_that_stalls_the_ring_half_of_the_time_is_out_in_a_minute() {
        for ms in [900, 4000, 7000] {
            assert!((40_000..60_000).contains(&exhausted_at(&[(ms, ms); 100]).expect("it is used up")), "{ms}");
        }
        assert!(exhausted_at(&[(100, 4000); 6]).is_some());
    }

    #[test]
    fn short_stalls_rare_ones_and_any_two_are_free() {
        assert_eq!(exhausted_at(&[(2000, 2500); 7]), None);
        assert_eq!(exhausted_at(&[(41_000, 4000); 100]), None);
        assert_eq!(exhausted_at(&[(1000, 25_000); 2]), None);
    }

    #[test]
    fn case_vm_5_the_short_stalls_that_follow_two_pauses_remove_nobody() {
        assert_eq!(exhausted_at(&[(5000, 17_000), (50, 700), (5000, 17_000), (50, 700)]), None);
    }

    #[test]
    fn the_wait_has_two_lengths_and_ends_with_the_daemon() {
        let mut quarantine = Quarantine::default();
        let waits = [1, 2, 3, 4, 5].map(|cut| {
            quarantine.charge(NODE, RUN, Span::from_millis(8000), BUDGET, Instant(0) + Span::from_millis(cut * 15_000));
            quarantine.on_removal(NODE, RUN, true);
            quarantine.wait(NODE)
        });
        assert_eq!(waits, [SHORT_WAIT, SHORT_WAIT, LONG_WAIT, LONG_WAIT, LONG_WAIT]);
        assert!(!quarantine.forget_unless(NODE, Some(RUN)) && quarantine.forget_unless(NODE, Some(Incarnation(8))));
        assert_eq!(quarantine.wait(NODE), Span::ZERO);
    }
}
