//! Decides between two members when one has given up the other.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::NodeId;

/// Fewer unanswered status requests say nothing about a node.
const MISSES_MIN: u32 = 4;

/// The nodes to give up so that no conflict remains, each with one of its opponents. The first is the one with the most
/// conflicts, then with the most `misses` of its answers here, then with the highest id. All members that have good
/// links to both nodes of a pair therefore choose alike.
pub fn losers(
    pairs: impl IntoIterator<Item = (NodeId, NodeId)>,
    misses: impl Fn(NodeId) -> u32,
) -> Vec<(NodeId, NodeId)> {
    let mut opponents: BTreeMap<NodeId, BTreeSet<NodeId>> = BTreeMap::new();
    for (one, other) in pairs {
        opponents.entry(one).or_default().insert(other);
        opponents.entry(other).or_default().insert(one);
    }
    let weight = |node: &NodeId| Some(misses(*node)).filter(|misses| *misses >= MISSES_MIN);
    let weights: BTreeMap<NodeId, Option<u32>> = opponents.keys().map(|node| (*node, weight(node))).collect();
    let mut losers = Vec::new();
    while let Some((node, others)) = opponents.iter().max_by_key(|(node, others)| (others.len(), weights[node], **node))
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
        losers(pairs, |node| if node.0 == lossy { misses } else { 0 }).iter().map(|(node, _)| node.0).collect()
    }

    #[test]
    fn conflicts_count_first_then_misses_then_the_id() {
        assert_eq!(loser_ids(&[(1, 2), (3, 1)], 3, 50), [1]);
        assert_eq!(loser_ids(&[(1, 2), (2, 1)], 1, 4), [1]);
        assert_eq!(loser_ids(&[(1, 2)], 1, 3), [2]);
        assert_eq!(loser_ids(&[(1, 2), (3, 4)], 0, 0), [4, 2]);
    }
}
