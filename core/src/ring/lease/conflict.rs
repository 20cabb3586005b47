//! Decides between two members when one has given up the other.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::NodeId;

/// The rounds of status requests that a member has not answered before the next, in 65536ths. Each round takes 1/32 off.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unanswered(u32);

impl Unanswered {
    const ONE: u32 = 1 << 16;

    pub fn record(&mut self, missed: bool) {
        self.0 = self.0 - self.0.div_ceil(32) + if missed { Unanswered::ONE } else { 0 };
    }

    /// Whether a fault of the member itself would have shown at every other member too.
    pub fn is_evident(self) -> bool {
        self.0 >= 5 * Unanswered::ONE
    }
}

/// The nodes to give up so that no conflict remains, each with one of its opponents. The first is the one with the most
/// conflicts, then with the most `unanswered` requests of this node, then with the highest id.
pub fn losers(
    pairs: impl IntoIterator<Item = (NodeId, NodeId)>,
    unanswered: impl Fn(NodeId) -> Unanswered,
) -> Vec<(NodeId, NodeId)> {
    let mut opponents: BTreeMap<NodeId, BTreeSet<NodeId>> = BTreeMap::new();
    for (one, other) in pairs {
        opponents.entry(one).or_default().insert(other);
        opponents.entry(other).or_default().insert(one);
    }
    let mut losers = Vec::new();
    while let Some((node, others)) =
        opponents.iter().max_by_key(|(node, others)| (others.len(), unanswered(**node), **node))
    {
        let (node, Some(opponent)) = (*node, others.first().copied()) else { break };
        losers.push((node, opponent));
        opponents.remove(&node);
        opponents.values_mut().for_each(|others| _ = others.remove(&node));
    }
    losers
}

#[cfg(test)]
mod tests {
    use super::*;

    fn loser_ids(pairs: &[(u32, u32)], lossy: u32, misses: u32) -> Vec<u32> {
        let pairs = pairs.iter().map(|(one, other)| (NodeId(*one), NodeId(*other)));
        losers(pairs, |node| Unanswered(if node.0 == lossy { misses } else { 0 }))
            .iter()
            .map(|(node, _)| node.0)
            .collect()
    }

    #[test]
    fn conflicts_count_first_then_misses_then_the_id() {
        assert_eq!(loser_ids(&[(1, 2), (3, 1)], 3, 50), [1]);
        assert_eq!(loser_ids(&[(1, 2), (2, 1)], 1, 1), [1]);
        assert_eq!(loser_ids(&[(1, 2)], 1, 0), [2]);
        assert_eq!(loser_ids(&[(1, 2), (3, 4)], 0, 0), [4, 2]);
    }

    #[test]
    fn six_misses_are_evident_and_answers_erase_them() {
        let mut unanswered = Unanswered::default();
        let evident = [true; 6].map(|missed| {
            unanswered.record(missed);
            unanswered.is_evident()
        });
        assert_eq!(evident, [false, false, false, false, false, true]);
        (0..400).for_each(|_| unanswered.record(false));
        assert_eq!(unanswered, Unanswered::default());
    }
}
