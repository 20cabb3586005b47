//! Which sets of nodes can be quorate, as far as leases need to know.

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;

/// The quorum rule, simplified so that it errs towards "could be quorate". By default every set could be.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuorumRule {
    /// The votes of the known nodes.
    pub votes: BTreeMap<NodeId, u32>,
    /// The votes of all nodes, known or not, without a quorum device; 0 if that is unknown.
    pub total: u32,
    /// The fewest votes of nodes that are quorate with the help of a device, a tie-breaker or `two_node`.
    pub with_help: u32,
    /// The fewest that are quorate without it, and exclude a second quorate ring.
    pub unaided: u32,
}

impl QuorumRule {
    /// The rule without a quorum provider: a majority of the nodelist, if there is one.
    pub fn majority_of(nodes: &[NodeId]) -> QuorumRule {
        let total = nodes.len() as u32;
        let votes = nodes.iter().map(|node| (*node, 1)).collect();
        QuorumRule { votes, total, with_help: total / 2 + 1, unaided: total / 2 + 1 }
    }

    /// The votes that a node is known to have.
    pub(crate) fn votes_of(&self, node: NodeId) -> u64 {
        self.votes.get(&node).map_or(0, |votes| u64::from(*votes))
    }

    pub(crate) fn could_be_quorate(&self, nodes: impl IntoIterator<Item = NodeId>) -> bool {
        let votes: Option<u64> =
            nodes.into_iter().map(|node| self.votes.get(&node).map(|votes| u64::from(*votes))).sum();
        votes.is_none_or(|votes| votes >= self.with_help.into())
    }

    pub(crate) fn is_majority(&self, nodes: impl IntoIterator<Item = NodeId>) -> bool {
        self.total > 0 && nodes.into_iter().map(|node| self.votes_of(node)).sum::<u64>() >= self.unaided.into()
    }

    /// Whether nodes with these votes cannot be quorate, while all others could.
    pub(crate) fn is_outvoted(&self, votes: u64) -> bool {
        votes < self.with_help.into() && u64::from(self.total).saturating_sub(votes) >= self.with_help.into()
    }
}
