//! A node's memory of *primaries*, the rings that were quorate.
//!
//! A tie-breaker and `last_man_standing` grant quorum to less than a majority of the cluster. That is safe only if the
//! new ring is checked against the latest primary, as in dynamic linear voting. Each way in which a ring fails that
//! check is an *objection*.
//!
//! A synchronization that was interrupted here may have completed on other members, so its ring counts as a possible
//! primary until this node is quorate again. The history survives a restart (see `memory`).

use evensong_proto::ids::{NodeId, RingId};

use super::settings::TieBreaker;
use crate::config::{QuorumMemory, RememberedRing};

/// How many interrupted rings are remembered. If an older one is dropped, it is assumed to raise every objection.
const INTERRUPTED_MAX: usize = 32;

/// Orders primaries in time: a later one has a higher epoch. The default precedes all others and means "none".
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Epoch(pub u64);

impl Epoch {
    /// The node remembers no primary.
    pub const START: Epoch = Epoch(1);

    /// The epoch of a ring: its sequence number plus 2, so that it follows the default and `START`.
    pub fn of(ring: RingId) -> Epoch {
        Epoch::of_seq(ring.seq)
    }

    fn of_seq(seq: u64) -> Epoch {
        Epoch(seq.saturating_add(2))
    }

    /// The sequence number of the ring; `None` for the default and for `START`.
    fn seq(self) -> Option<u64> {
        self.0.checked_sub(2)
    }
}

/// For each kind of objection to a new ring, the latest primary that gives rise to it. Here, a majority is more than
/// half of a primary's votes, or exactly half including its tie-breaker node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Objections {
    /// The ring lacks that primary's tie-breaker node.
    pub tie: Epoch,
    /// The ring lacks a majority of that primary.
    pub minority: Epoch,
    /// The nodes outside the ring are a majority of that primary.
    pub rival: Epoch,
}

/// A ring that was or may have been quorate.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Primary {
    /// When it formed.
    pub epoch: Epoch,
    /// Its members and their votes.
    pub members: Vec<(NodeId, u32)>,
}

impl Primary {
    fn from_memory(ring: &RememberedRing) -> Primary {
        Primary { epoch: Epoch::of_seq(ring.seq), members: ring.members.clone() }
    }

    fn to_memory(&self) -> Option<RememberedRing> {
        Some(RememberedRing { seq: self.epoch.seq()?, members: self.members.clone() })
    }

    /// The votes of its members.
    pub fn votes(&self) -> u32 {
        self.members.iter().fold(0, |sum, (_, votes)| sum.saturating_add(*votes))
    }

    /// This primary's tie-breaker node: if the primary splits into equal halves, the half with this node wins. Ids
    /// compare as signed numbers, as in corosync. If the tie-breaker is a list of nodes and none of them is in the
    /// primary, the result is the first node of the list.
    pub fn holder(&self, tie_breaker: Option<&TieBreaker>) -> Option<NodeId> {
        let ids = || self.members.iter().map(|(node, _)| *node);
        match tie_breaker? {
            TieBreaker::Lowest => ids().min_by_key(|node| node.0.cast_signed()),
            TieBreaker::Highest => ids().max_by_key(|node| node.0.cast_signed()),
            TieBreaker::Nodes(list) => list.iter().find(|node| ids().any(|id| id == **node)).or(list.first()).copied(),
        }
    }

    /// Returns true if the selected members have more than half of this primary's votes, or if they have exactly half
    /// and the tie-breaker node `holder` is selected. Returns false if the primary has no members.
    fn is_majority(&self, holder: Option<NodeId>, selected: impl Fn(NodeId) -> bool) -> bool {
        let weight =
            |(node, votes): &(NodeId, u32)| if selected(*node) { i64::from(*votes) } else { -i64::from(*votes) };
        let lead: i64 = self.members.iter().map(weight).sum();
        !self.members.is_empty() && (lead > 0 || lead == 0 && holder.is_some_and(selected))
    }
}

/// The latest primary of this node, and the possible primaries since then.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct History {
    primary: Primary,
    interrupted: Vec<Primary>,
    /// The epoch of the newest ring that was dropped from `interrupted`; the default if there is none.
    dropped: Epoch,
}

impl Default for History {
    fn default() -> History {
        History::starting_at(Primary { epoch: Epoch::START, members: Vec::new() })
    }
}

impl History {
    /// The history of a node that is quorate in `primary`.
    pub fn starting_at(primary: Primary) -> History {
        History { primary, interrupted: Vec::new(), dropped: Epoch::default() }
    }

    /// The history that an earlier daemon has stored.
    pub fn from_memory(memory: &QuorumMemory) -> History {
        let mut history = History::default();
        if let Some(ring) = &memory.quorate {
            history.primary = Primary::from_memory(ring);
        }
        if let Some(seq) = memory.dropped {
            history.dropped = Epoch::of_seq(seq);
        }
        for ring in &memory.interrupted {
            history.interrupt(Primary::from_memory(ring));
        }
        history
    }

    /// The form in which the history is stored, together with the expected votes if they are lowered.
    pub fn to_memory(&self, lowered_votes: Option<u32>) -> QuorumMemory {
        QuorumMemory {
            quorate: self.primary.to_memory(),
            interrupted: self.interrupted.iter().filter_map(Primary::to_memory).collect(),
            dropped: self.dropped.seq(),
            lowered_votes,
        }
    }

    /// The latest ring in which this node was quorate. Until there is one, it has the epoch `START` and no members.
    pub fn primary(&self) -> &Primary {
        &self.primary
    }

    /// The candidates for the latest primary: the last known one and all possible ones since, oldest first.
    pub fn candidates(&self) -> impl Iterator<Item = &Primary> {
        std::iter::once(&self.primary).chain(&self.interrupted)
    }

    /// The ring sequence number of the newest candidate; 0 if there is none.
    pub fn latest_seq(&self) -> u64 {
        self.candidates().filter_map(|primary| primary.epoch.seq()).max().unwrap_or(0)
    }

    /// Records a ring that may have become quorate on other members.
    pub fn interrupt(&mut self, ring: Primary) {
        self.interrupted.retain(|earlier| earlier.members != ring.members);
        if self.interrupted.len() == INTERRUPTED_MAX {
            self.dropped = self.interrupted.remove(0).epoch;
        }
        self.interrupted.push(ring);
    }

    /// Whether `ring` has the tie-breaker node of at least one candidate.
    pub fn may_break_tie(&self, ring: &[NodeId], tie_breaker: Option<&TieBreaker>) -> bool {
        self.candidates().filter_map(|primary| primary.holder(tie_breaker)).any(|node| ring.contains(&node))
    }

    /// Whether `ring` has a majority of at least one candidate, and so may be the successor of the latest primary.
    pub fn may_be_successor(&self, ring: &[NodeId], tie_breaker: Option<&TieBreaker>) -> bool {
        self.candidates().any(|primary| primary.is_majority(primary.holder(tie_breaker), |node| ring.contains(&node)))
    }

    /// The tie-breaker node of the newest candidate whose tie-breaker node is not in `ring`.
    pub fn absent_holder(&self, ring: &[NodeId], tie_breaker: Option<&TieBreaker>) -> Option<NodeId> {
        let holders = self.candidates().filter_map(|primary| primary.holder(tie_breaker));
        holders.filter(|node| !ring.contains(node)).last()
    }

    /// The objections to a ring with these members.
    pub fn objections(&self, ring: &[NodeId], tie_breaker: Option<&TieBreaker>) -> Objections {
        let mut found = Objections { tie: self.dropped, minority: self.dropped, rival: self.dropped };
        let present = |node: NodeId| ring.contains(&node);
        for primary in self.candidates() {
            let holder = primary.holder(tie_breaker);
            if !holder.is_some_and(present) {
                found.tie = found.tie.max(primary.epoch);
            }
            if !primary.is_majority(holder, present) {
                found.minority = found.minority.max(primary.epoch);
            }
            if primary.is_majority(holder, |node| !present(node)) {
                found.rival = found.rival.max(primary.epoch);
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_bounded_and_a_dropped_ring_still_objects() {
        let ring =
            |other: u32| Primary { epoch: Epoch(other.into()), members: vec![(NodeId(1), 1), (NodeId(other), 1)] };
        let mut history = History::starting_at(ring(2));
        let objection = |history: &History| history.objections(&[NodeId(1)], Some(&TieBreaker::Lowest)).tie;
        (0..100).for_each(|_| history.interrupt(ring(3)));
        assert_eq!((history.interrupted.len(), objection(&history)), (1, Epoch(0)));
        // The last 32 rings (69 to 100) are remembered, so ring 68 is the newest that was dropped.
        (4..=100).for_each(|other| history.interrupt(ring(other)));
        assert_eq!((history.interrupted.len(), objection(&history)), (INTERRUPTED_MAX, Epoch(68)));
    }
}
