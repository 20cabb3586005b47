//! The decision itself, without any state: how many votes are needed, and whether this
//! partition has them. Follows votequorum(5); the number is that of OpenVMS clusters, more than
//! half of what is expected and more than half of what is there.

use evensong_proto::ids::NodeId;

use super::settings::TieBreaker;

/// The votes in this partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Votes {
    /// All of them.
    pub total: u32,
    /// How many have some: nodes, and the device.
    pub voters: u32,
    /// Most votes that any member expects in the whole cluster.
    pub expected: u32,
}

/// What the number of votes needed depends on besides the votes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bounds {
    /// Expect this many votes instead of what the members do; 0: what they do.
    pub expected: u32,
    /// The number may grow, but not fall below this.
    pub least: u32,
    /// One of two is enough.
    pub two_node: bool,
}

/// Votes that are needed to act.
pub fn needed(votes: Votes, bounds: Bounds) -> u32 {
    if bounds.two_node && votes.voters <= 2 {
        return 1;
    }
    let expected = if bounds.expected > 0 { bounds.expected } else { votes.expected };
    let more_than_half = |all: u32| all / 2 + 1;
    more_than_half(expected).max(more_than_half(votes.total)).max(bounds.least)
}

/// A partition that has half of the votes, and asks whether it is the half that goes on.
#[derive(Clone, Copy, Debug)]
pub struct Half<'a> {
    /// Its votes.
    pub total: u32,
    /// Votes expected in the whole cluster.
    pub expected: u32,
    /// Votes needed without a tie-breaker.
    pub needed: u32,
    /// Members that vote.
    pub voters: &'a [NodeId],
    /// Members of the ring.
    pub members: &'a [NodeId],
    /// Members of the previous ring.
    pub before: &'a [NodeId],
    /// Votes of those who were on it and are gone.
    pub gone: u32,
    /// Members of the last ring before this one that had quorum.
    pub had_quorum: &'a [NodeId],
    /// Lowest and highest id when there was quorum last.
    pub ends: Option<(NodeId, NodeId)>,
    /// Whether a member runs corosync, whose verdict a restarted node has to match.
    pub with_corosync: bool,
}

impl Half<'_> {
    /// Whether the tie-breaker decides for this half.
    pub fn wins(&self, tie_breaker: &TieBreaker) -> bool {
        // Of an odd number, half is one less than the others may have: they could have quorum. (The original
        // counts nodes only.)
        let others = self.before.len().saturating_sub(self.members.len()).max(self.gone as usize);
        self.total == self.expected / 2 && others < self.needed as usize && self.has(tie_breaker)
    }

    fn has(&self, tie_breaker: &TieBreaker) -> bool {
        let votes = |node: NodeId| self.voters.contains(&node);
        match tie_breaker {
            TieBreaker::Lowest => self.ends.is_some_and(|(lowest, _)| votes(lowest)),
            TieBreaker::Highest => self.ends.is_some_and(|(_, highest)| votes(highest)),
            // The first that is here decides, unless one before it may be alive elsewhere.
            TieBreaker::Nodes(nodes) => match nodes.iter().position(|node| self.members.contains(node)) {
                // This node has been started and knows nothing of the others: only the first of all
                // with a true half excludes that they have quorum. (The original does not ask: with a
                // part that was restarted, two could have it.)
                Some(first) if self.ends.is_none() && !self.with_corosync => {
                    first == 0 && self.expected.is_multiple_of(2)
                }
                // Corosync consults the previous ring, quorate or not. A half that it denies must not win here.
                Some(first) => !nodes[..first]
                    .iter()
                    .any(|node| self.had_quorum.contains(node) || self.with_corosync && self.before.contains(node)),
                None => false,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn beside_corosync_an_earlier_listed_node_in_either_remembered_ring_denies_the_tie() {
        let (members, with, without) = (&[1, 2, 3].map(NodeId), &[2, 5].map(NodeId), &[2, 4].map(NodeId));
        for (before, had_quorum, wins) in [(without, without, true), (with, without, false), (without, with, false)] {
            let half = Half {
                total: 3,
                expected: 6,
                needed: 4,
                voters: members,
                members,
                before,
                gone: 1,
                had_quorum,
                ends: None,
                with_corosync: true,
            };
            assert_eq!(half.wins(&TieBreaker::Nodes(vec![NodeId(5), NodeId(2)])), wins, "{half:?}");
        }
    }
}
