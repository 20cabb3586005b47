//! The sets of nodes whose majorities commit entries, and how one set replaces another.
//!
//! A reload can replace the configured nodes by any others, and reaches the nodes at different times. Majorities of two
//! such sets need not overlap. So each log carries the sets under which its entries may have been committed, and the
//! next view is judged by those (see `guarantee`), whatever the configuration says by then.
//!
//! A view with a new set commits its first entry with a majority of the new set and of each of the log's sets, as in
//! Raft's joint consensus. From then on, any half of an old set includes a node that knows the new one, and the log
//! drops the old sets.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::replica::fields::take_u64;

/// The most sets that a log carries. Each view that changes the set and ends before its first commit adds one.
pub const SETS_MAX: usize = 8;

/// The nodes of the cluster during one view.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeSet {
    size: u64,
    /// Only these nodes count towards a majority. Without a nodelist, they are the nodes on which a replica has been
    /// seen, which may be fewer than `size`.
    named: BTreeSet<u32>,
}

/// The sets of one log, with that of its latest view last. An initial or saved state has none.
pub type NodeSets = Arc<[NodeSet]>;

impl NodeSet {
    pub fn new(size: u64, named: BTreeSet<u32>) -> NodeSet {
        NodeSet { size, named }
    }

    pub fn size(&self) -> u64 {
        self.size
    }

    pub fn named(&self) -> &BTreeSet<u32> {
        &self.named
    }

    /// Also names these nodes, unless that would make them more than the set's size.
    pub fn fill(&mut self, nodes: &BTreeSet<u32>) {
        if self.named.union(nodes).count() as u64 <= self.size {
            self.named.extend(nodes);
        }
    }

    /// How many of `nodes` belong to this set.
    pub fn count(&self, nodes: &BTreeSet<u32>) -> u64 {
        self.named.intersection(nodes).count() as u64
    }

    /// How many nodes of this set are not `present`.
    pub fn absent(&self, present: &BTreeSet<u32>) -> u64 {
        self.size.saturating_sub(self.count(present))
    }

    /// How many of the absent nodes can return, because they may still belong to the `configured` set.
    pub fn awaited(&self, present: &BTreeSet<u32>, configured: &NodeSet) -> u64 {
        let named = self.named.intersection(&configured.named).filter(|node| !present.contains(node)).count() as u64;
        let unnamed = configured.size.saturating_sub(configured.named.len() as u64);
        self.absent(present).min(named.saturating_add(unnamed))
    }

    pub fn is_majority(&self, count: u64) -> bool {
        count > self.size / 2
    }

    /// Whether that many nodes overlap every majority.
    pub fn is_half(&self, count: u64) -> bool {
        count >= self.size.div_ceil(2)
    }

    /// The highest index that a majority of this set has acknowledged, given the acknowledgement of each node.
    pub fn committed(&self, acks: &BTreeMap<u32, Option<u64>>) -> Option<u64> {
        let mut held = Vec::from_iter(acks.iter().filter(|(node, _)| self.named.contains(node)).map(|(_, ack)| *ack));
        held.sort_unstable();
        // The nodes with the highest indexes are a majority from the first one after half of the set.
        let half = usize::try_from(self.size / 2).ok()?;
        *held.iter().rev().nth(half)?
    }

    /// The size, and the named nodes.
    pub fn fields(&self) -> impl Iterator<Item = u64> + '_ {
        [self.size].into_iter().chain(id_fields(&self.named))
    }

    /// Decodes the output of `fields`.
    pub fn take(bytes: &mut &[u8]) -> Option<NodeSet> {
        Some(NodeSet { size: take_u64(bytes)?, named: take_ids(bytes)? })
    }
}

/// The number of node ids, and the ids.
pub fn id_fields(ids: &BTreeSet<u32>) -> impl Iterator<Item = u64> + '_ {
    [ids.len() as u64].into_iter().chain(ids.iter().copied().map(u64::from))
}

/// Decodes the output of `id_fields`. It stops at the end of the bytes, so a false count allocates nothing.
pub fn take_ids(bytes: &mut &[u8]) -> Option<BTreeSet<u32>> {
    (0..take_u64(bytes)?).map(|_| u32::try_from(take_u64(bytes)?).ok()).collect()
}

/// The number of sets, and the fields of each.
pub fn set_fields(sets: &NodeSets) -> impl Iterator<Item = u64> + '_ {
    [sets.len() as u64].into_iter().chain(sets.iter().flat_map(NodeSet::fields))
}

/// Decodes the output of `set_fields`.
pub fn take_sets(bytes: &mut &[u8]) -> Option<NodeSets> {
    let count = take_u64(bytes)?;
    if count > SETS_MAX as u64 {
        return None;
    }
    (0..count).map(|_| NodeSet::take(bytes)).collect()
}
