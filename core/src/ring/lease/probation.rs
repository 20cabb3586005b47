//! How long a removed node must stay in contact before it is admitted again.

use std::collections::BTreeMap;

use evensong_proto::ids::{NodeId, NODES_MAX};

use crate::time::{Instant, Span};
use crate::wire::status::Incarnation;

const FIRST: Span = Span::from_millis(1000);
/// Later probations, in token timeouts. They double from the first to the second.
const TOKENS: (u64, u64) = (4, 32);
/// A node that stays in the ring for this long starts over.
const FORGET_AFTER: Span = Span::from_millis(600_000);

#[derive(Debug)]
struct Record {
    incarnation: Incarnation,
    removals: u32,
    time: Span,
    /// When it was last removed or admitted.
    changed: Instant,
}

/// The removals of each node. A restart erases them.
#[derive(Debug, Default)]
pub struct Probation(BTreeMap<NodeId, Record>);

impl Probation {
    /// Records a removal. An `exhausted` stall budget counts as a repeated one.
    pub fn on_removal(&mut self, node: NodeId, incarnation: Incarnation, exhausted: bool, token: Span, now: Instant) {
        let recent = |record: &Record| now.since(record.changed) < FORGET_AFTER;
        let earlier = self.0.remove(&node).filter(|record| record.incarnation == incarnation && recent(record));
        let removals = (earlier.map_or(0, |record| record.removals) + 1).clamp(1 + u32::from(exhausted), 8);
        let time = match removals {
            1 => FIRST,
            _ => Span(token.0.saturating_mul((TOKENS.0 << (removals - 2)).min(TOKENS.1))).max(FIRST),
        };
        if self.0.len() >= NODES_MAX {
            self.0.pop_first();
        }
        self.0.insert(node, Record { incarnation, removals, time, changed: now });
    }

    pub fn on_admission(&mut self, node: NodeId, now: Instant) {
        if let Some(record) = self.0.get_mut(&node) {
            (record.time, record.changed) = (Span(0), now);
        }
    }

    pub fn of(&self, node: NodeId, incarnation: Incarnation) -> Span {
        self.0.get(&node).filter(|record| record.incarnation == incarnation).map_or(Span(0), |record| record.time)
    }

    pub fn has_restarted(&self, node: NodeId, incarnation: Incarnation) -> bool {
        self.0.get(&node).is_some_and(|record| record.incarnation != incarnation)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId(2);
    const RUN: Incarnation = Incarnation(7);

    /// Removes the node at `seconds`, and admits it again. Returns its probation in seconds.
    fn remove(probation: &mut Probation, seconds: u64, exhausted: bool) -> u64 {
        let now = Instant(seconds * 1_000_000_000);
        probation.on_removal(NODE, RUN, exhausted, Span::from_millis(3000), now);
        let time = probation.of(NODE, RUN);
        assert_eq!(probation.of(NODE, Incarnation(8)), Span(0));
        probation.on_admission(NODE, now.after(time));
        time.0 / 1_000_000_000
    }

    #[test]
    fn probation_grows_to_a_limit_and_is_forgotten() {
        let mut probation = Probation::default();
        let times = [0, 100, 200, 300, 400, 500, 1200].map(|at| remove(&mut probation, at, false));
        assert_eq!(times, [1, 12, 24, 48, 96, 96, 1]);
        assert_eq!(remove(&mut Probation::default(), 0, true), 12);
    }
}
