//! The memory of quorate rings that a daemon stores for the next daemon on its machine.
//!
//! A tie-breaker and `last_man_standing` grant quorum to less than a majority. That is safe only if the members of a
//! ring know the latest ring in which any of them was quorate, so a node must not forget that ring in a restart.

use evensong_proto::ids::NodeId;

/// What a node remembers. The default is the memory of a node that has never been quorate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct QuorumMemory {
    /// The latest ring in which the node was quorate.
    pub quorate: Option<RememberedRing>,
    /// Later rings that may have become quorate on their other members, oldest first.
    pub interrupted: Vec<RememberedRing>,
    /// The sequence number of the newest such ring for which the list had no room.
    pub dropped: Option<u64>,
    /// The expected votes, if `last_man_standing` has lowered them.
    pub lowered_votes: Option<u32>,
}

/// A ring that was or may have been quorate.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RememberedRing {
    /// Its sequence number.
    pub seq: u64,
    /// Its members and their votes.
    pub members: Vec<(NodeId, u32)>,
}

impl QuorumMemory {
    /// The highest ring sequence number in the memory, or 0 if it has none.
    pub fn last_ring_seq(&self) -> u64 {
        let rings = self.quorate.iter().chain(&self.interrupted);
        rings.map(|ring| ring.seq).chain(self.dropped).max().unwrap_or(0)
    }
}
