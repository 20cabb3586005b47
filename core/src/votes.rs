//! Which sets of nodes can be quorate. The quorum provider supplies the votes and thresholds.
//!
//! Fast membership (`ring::membership`) uses this to decide when a node that loses contact must give up quorum, and
//! when a new ring must wait for promises that its members made to absent nodes.

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;

/// The quorum rule. It errs on the safe side: if it lacks information about a set of nodes, `could_be_quorate` is true
/// and `is_majority` is false. With the default rule, every set could be quorate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuorumRule {
    /// The votes of the known nodes.
    pub votes: BTreeMap<NodeId, u32>,
    /// Whether a nodelist makes all nodes known.
    pub is_listed: bool,
    /// The expected total of the nodes' votes, including those of unknown nodes but not those of a quorum device; 0 if
    /// that total is unknown.
    pub total: u32,
    /// The fewest votes that are quorate with the help of a quorum device, a tie-breaker or `two_node`.
    pub with_help: u32,
    /// The fewest votes that are quorate without such help, and so exclude a second quorate ring.
    pub unaided: u32,
    /// The nodes that may be the tie-breaker node, whose side wins a tie. An empty list means that any node could be
    /// the tie-breaker node. `None` means that no tie-breaker is configured.
    pub tie_holders: Option<Vec<NodeId>>,
    /// With a tie-breaker, the members and their votes for each ring that is or may be the latest quorate one. If the
    /// total is odd, only a side with half of that ring's votes can win a tie.
    pub tie_rings: Vec<Vec<(NodeId, u32)>>,
    /// The members of this node's ring if that ring is quorate, and an empty list if it is not. `None` means that there
    /// is no quorum provider.
    pub quorate_members: Option<Vec<NodeId>>,
    /// Whether the provider's count gives this node's ring quorum, even if that is suspended.
    pub has_votes: bool,
    /// The sequence number of the latest ring with this node that was or may have been quorate; 0 if it knows of none.
    pub latest_quorate_seq: u64,
}

impl QuorumRule {
    /// The rule without a quorum provider: a majority of `nodes`, the nodelist, which may be empty.
    pub fn majority_of(nodes: &[NodeId]) -> QuorumRule {
        let total = nodes.len() as u32;
        let votes = nodes.iter().map(|node| (*node, 1)).collect();
        QuorumRule {
            votes,
            is_listed: true,
            total,
            with_help: total / 2 + 1,
            unaided: total / 2 + 1,
            ..QuorumRule::default()
        }
    }

    /// The votes of a node; 0 if the node is unknown.
    pub(crate) fn votes_of(&self, node: NodeId) -> u64 {
        self.votes.get(&node).map_or(0, |votes| u64::from(*votes))
    }

    pub(crate) fn sum(&self, nodes: impl IntoIterator<Item = NodeId>) -> u64 {
        nodes.into_iter().map(|node| self.votes_of(node)).sum()
    }

    pub(crate) fn could_be_quorate(&self, nodes: &[NodeId]) -> bool {
        let has_unknown = nodes.iter().any(|node| !self.votes.contains_key(node));
        has_unknown || self.could_suffice(self.sum(nodes.iter().copied()), |node| nodes.contains(&node))
    }

    /// Whether `votes` could give quorum to the set of nodes for which `has` is true.
    fn could_suffice(&self, votes: u64, has: impl Fn(NodeId) -> bool) -> bool {
        let may_have_holder = |holders: &Vec<NodeId>| holders.is_empty() || holders.iter().any(|node| has(*node));
        votes >= self.unaided.into()
            || votes >= self.with_help.into() && self.tie_holders.as_ref().is_none_or(may_have_holder)
    }

    /// Whether these nodes are certain to be quorate without the help of a device, a tie-breaker or `two_node`.
    pub(crate) fn is_majority(&self, nodes: impl IntoIterator<Item = NodeId>) -> bool {
        self.total > 0 && self.sum(nodes) >= self.unaided.into()
    }

    /// Whether these nodes could be quorate, but not by their own votes or a tie-breaker.
    pub(crate) fn depends_on_device(&self, nodes: &[NodeId]) -> bool {
        self.tie_holders.is_none() && self.could_be_quorate(nodes) && !self.is_majority(nodes.iter().copied())
    }

    /// Whether these nodes are a majority, or are certain to win a tie.
    pub(crate) fn is_certain(&self, nodes: &[NodeId]) -> bool {
        self.is_majority(nodes.iter().copied())
            || self.could_be_quorate(nodes) && self.wins_tie(|node| nodes.contains(&node)) == Some(true)
    }

    /// Whether the nodes for which `has` is true are known to win a tie; `None` if no node decides ties.
    fn wins_tie(&self, has: impl Fn(NodeId) -> bool) -> Option<bool> {
        self.tie_holders.as_ref().map(|holders| !holders.is_empty() && holders.iter().copied().all(has))
    }

    /// Whether one side of a split must give up quorum: the other nodes could be quorate, and the configuration does
    /// not give this side an equal claim, as `two_node` or a device would. The side has these `votes`, and consists of
    /// the nodes for which `has` is true.
    pub(crate) fn is_outvoted(&self, votes: u64, has: impl Fn(NodeId) -> bool) -> bool {
        let rest = u64::from(self.total).saturating_sub(votes);
        // A lowered total leaves out nodes with which the rest could still reach the threshold of the full configuration.
        let could_rest_be_quorate = || self.could_suffice(rest, |node| !has(node)) || !self.counts_absent_nodes();
        let Some(has_holder) = self.wins_tie(&has) else {
            let has_claim = votes >= self.unaided.min(self.with_help).into();
            return !has_claim && could_rest_be_quorate();
        };

        // With an odd total, a tie faces a majority, so the count alone decides nothing. Votequorum lets the side win
        // that succeeds the latest quorate ring, and votes from outside that ring make no side its successor.
        if votes >= self.unaided.into() {
            let is_tie = rest == u64::from(self.total / 2);
            let may_be_successor = self.tie_rings.iter().any(|ring| has_half(ring, |node| !has(node)));
            return is_tie && !has_holder && may_be_successor;
        }
        let wins_tie = has_holder && votes >= self.with_help.into();
        if rest >= self.unaided.into() {
            let is_successor = self.has_quorum() && self.tie_rings.iter().all(|ring| has_half(ring, &has));
            return !(wins_tie && is_successor);
        }
        !wins_tie && could_rest_be_quorate()
    }

    /// Whether an outside node could rely on the promises of these sorted `members` that they will not be quorate
    /// without it. The result is false if no node is outside. It is also false if both sides are known to have an equal
    /// claim to quorum, which only `two_node` or a device gives (see `is_outvoted`). If the members have too few votes
    /// under this rule, their promises still matter, because one of them may know of a lower threshold.
    pub(crate) fn may_be_relied_on(&self, members: &[NodeId]) -> bool {
        let is_outside = |node: NodeId| members.binary_search(&node).is_err();
        let rest = u64::from(self.total).saturating_sub(self.sum(members.iter().copied()));
        let has_rest = rest > 0 && !self.is_listed || self.votes.keys().any(|node| is_outside(*node));

        // In both of these cases `rest` can be a majority beside members that could be quorate: the votes of an unknown
        // member count as outside, and two of five votes can win a tie.
        let has_unknown = members.iter().any(|node| !self.votes.contains_key(node));
        if has_unknown || self.tie_holders.is_some() {
            return has_rest;
        }
        has_rest && (self.is_outvoted(rest, is_outside) || !self.could_be_quorate(members))
    }

    /// Whether `two_node` or a device gives these sorted `members` and their `rivals` an equal claim to quorum, so that
    /// the rivals rely on no promise of the members.
    pub(crate) fn have_equal_claim(&self, members: &[NodeId], rivals: &[NodeId]) -> bool {
        self.could_be_quorate(rivals) && !self.is_majority(members.iter().copied()) && !self.may_be_relied_on(members)
    }

    /// Whether these nodes could be quorate by what an earlier ring has decided: it has chosen the tie-breaker node, or
    /// lowered the threshold. Without a nodelist, a lowered threshold looks like any other.
    pub(crate) fn depends_on_earlier_ring(&self, nodes: &[NodeId]) -> bool {
        let needs_tie_breaker = self.tie_holders.is_some() && !self.is_majority(nodes.iter().copied());
        let may_be_lowered = !self.is_listed || !self.counts_absent_nodes();
        self.could_be_quorate(nodes) && (needs_tie_breaker || may_be_lowered)
    }

    /// Whether `total` covers the votes of all known nodes, including those outside the ring. This is false after the
    /// quorum threshold has been lowered.
    pub(crate) fn counts_absent_nodes(&self) -> bool {
        self.sum(self.votes.keys().copied()) <= self.total.into()
    }

    /// This rule, for a node that does not know which node decides a tie.
    pub(crate) fn with_any_tie_holder(&self) -> QuorumRule {
        QuorumRule { tie_holders: self.tie_holders.as_ref().map(|_| Vec::new()), ..self.clone() }
    }

    /// Whether a quorum provider tells this node's clients that it is quorate.
    pub(crate) fn has_quorum(&self) -> bool {
        self.quorate_members.as_ref().is_some_and(|ring| !ring.is_empty())
    }

    /// Whether this node's clients have quorum in a ring without `node`.
    pub(crate) fn has_quorum_without(&self, node: NodeId) -> bool {
        self.quorate_members.as_ref().is_some_and(|ring| !ring.is_empty() && !ring.contains(&node))
    }

    /// Whether a quorum provider tells this node's clients that it is not quorate.
    pub(crate) fn lacks_quorum(&self) -> bool {
        self.quorate_members.as_ref().is_some_and(Vec::is_empty)
    }

    /// Whether this node is quorate, and these sorted `members` include all members of its ring.
    pub(crate) fn extends_quorum(&self, members: &[NodeId]) -> bool {
        let is_included = |ring: &Vec<NodeId>| ring.iter().all(|node| members.binary_search(node).is_ok());
        self.quorate_members.as_ref().is_some_and(|ring| !ring.is_empty() && is_included(ring))
    }
}

/// Whether the members of `ring` for which `has` is true have at least half of its votes.
fn has_half(ring: &[(NodeId, u32)], has: impl Fn(NodeId) -> bool) -> bool {
    let all: u64 = ring.iter().map(|(_, votes)| u64::from(*votes)).sum();
    let selected: u64 = ring.iter().filter(|(node, _)| has(*node)).map(|(_, votes)| u64::from(*votes)).sum();
    2 * selected >= all
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Splits four nodes into the halves 1, 2 and 3, 4. Returns for each half whether it could be quorate, and whether
    /// it must give up quorum. Without `tie_holders`, two votes suffice as they would with a quorum device.
    fn halves(tie_holders: Option<&[u32]>) -> [(bool, bool); 2] {
        let tie_holders = tie_holders.map(|ids| ids.iter().copied().map(NodeId).collect());
        let rule = QuorumRule { with_help: 2, tie_holders, ..QuorumRule::majority_of(&[1, 2, 3, 4].map(NodeId)) };
        let evaluate =
            |half: [NodeId; 2]| (rule.could_be_quorate(&half), rule.is_outvoted(2, |node| half.contains(&node)));
        [[1, 2], [3, 4]].map(|half| evaluate(half.map(NodeId)))
    }

    #[test]
    fn the_half_without_the_tie_breaker_gives_up_quorum_and_in_doubt_both_do() {
        assert_eq!(halves(Some(&[1])), [(true, false), (false, true)]);
        assert_eq!(halves(Some(&[1, 3])), [(true, true); 2]);
        assert_eq!(halves(Some(&[])), [(true, true); 2]);
    }

    /// The rule of a quorate node among `total`, with node 1 as the tie-breaker of these possibly latest `rings`.
    fn odd(total: u32, rings: &[&[u32]]) -> QuorumRule {
        let tie_rings = Vec::from_iter(rings.iter().map(|ring| Vec::from_iter(ring.iter().map(|id| (NodeId(*id), 1)))));
        QuorumRule {
            with_help: total / 2,
            tie_holders: Some(vec![NodeId(1)]),
            quorate_members: Some(rings[0].iter().copied().map(NodeId).collect()),
            tie_rings,
            ..QuorumRule::majority_of(&Vec::from_iter((1..=total).map(NodeId)))
        }
    }

    fn is_outvoted(rule: &QuorumRule, side: &[u32]) -> bool {
        rule.is_outvoted(side.len() as u64, |node| side.contains(&node.0))
    }

    #[test]
    fn two_of_five_win_a_tie_only_with_half_of_the_quorate_ring() {
        let rule = odd(5, &[&[1, 2, 3, 4]]);
        assert!(!is_outvoted(&rule, &[1, 2]));
        assert!(is_outvoted(&rule, &[1, 5]));
    }

    #[test]
    fn a_majority_with_outside_votes_yields_to_the_winner_of_an_odd_tie() {
        assert!(is_outvoted(&odd(3, &[&[1, 2]]), &[2, 3]));
        assert!(!is_outvoted(&odd(3, &[&[1, 2, 3]]), &[2, 3]));
        assert!(!is_outvoted(&odd(5, &[&[1, 2]]), &[2, 3, 4, 5]));
    }

    #[test]
    fn a_side_must_win_an_odd_tie_against_every_ring_that_may_be_the_latest() {
        let rule = odd(3, &[&[1, 2], &[1, 2, 3]]);
        assert!(is_outvoted(&rule, &[1]));
        assert!(is_outvoted(&rule, &[2, 3]));
    }

    #[test]
    fn exactly_one_side_of_any_split_of_an_odd_cluster_keeps_quorum() {
        for ring in [&[1, 2][..], &[1, 2, 3], &[1, 2, 3, 4], &[1, 2, 3, 4, 5]] {
            let rule = odd(5, &[ring]);
            for bits in 0..32 {
                let (one, other): (Vec<u32>, Vec<u32>) = (1..=5).partition(|node| bits >> (node - 1) & 1 == 1);
                assert_ne!(is_outvoted(&rule, &one), is_outvoted(&rule, &other), "{one:?} after the ring {ring:?}");
            }
        }
    }

    #[test]
    fn half_of_a_lowered_ring_gives_up_quorum_because_the_other_half_can_find_outside_votes() {
        let lowered = QuorumRule { total: 2, ..QuorumRule::majority_of(&[1, 2, 3].map(NodeId)) };
        assert!(is_outvoted(&lowered, &[1]));
        assert!(!is_outvoted(&lowered, &[1, 2]));
        assert!(!is_outvoted(&QuorumRule::majority_of(&[1, 2].map(NodeId)), &[1]));
    }

    #[test]
    fn promises_bind_the_winners_of_a_tie_but_not_a_side_that_a_device_may_choose() {
        let members = [1, 2].map(NodeId);
        let with_device = QuorumRule { with_help: 2, ..QuorumRule::majority_of(&[1, 2, 3, 4].map(NodeId)) };
        assert!(!with_device.may_be_relied_on(&members));
        for total in [4, 5] {
            let with_tie_breaker = QuorumRule { total, tie_holders: Some(vec![NodeId(1)]), ..with_device.clone() };
            assert!(with_tie_breaker.may_be_relied_on(&members), "of {total} votes");
        }
    }

    #[test]
    fn promises_bind_a_ring_with_a_member_whose_votes_are_unknown() {
        let without_nodelist = QuorumRule {
            votes: BTreeMap::from([(NodeId(1), 1)]),
            is_listed: false,
            ..QuorumRule::majority_of(&[1, 2, 3].map(NodeId))
        };
        assert!(without_nodelist.may_be_relied_on(&[1, 2].map(NodeId)));
    }

    #[test]
    fn with_a_device_neither_half_must_give_up_quorum() {
        assert_eq!(halves(None), [(true, false); 2]);
    }
}
