//! The table of holds from all nodes.
//!
//! A *hold* asks the senders of a cpg or evs group to wait, because a receiving client (the *reader*) has too many
//! unread events. It either blocks heavy senders or only paces flooding ones (see `reader`).

use std::collections::BTreeMap;

use evensong_proto::ids::{EvsGroup, GroupName, NodeId};

use super::reader::Pressure;

/// The maximum number of holds of one node. Further ones are ignored.
pub const HOLDS_MAX: usize = 4096;
/// A reader in more evs groups than this places one hold on all evs groups instead.
pub const EVS_GROUPS_MAX: usize = 64;

/// Identifies a group: the 64-bit FNV-1a hash of a letter (`c` for cpg, `e` for evs) followed by the group's name. A
/// collision merely extends backpressure to a second group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupKey(pub u64);

impl GroupKey {
    /// Stands for every evs group.
    pub const ALL_EVS: GroupKey = GroupKey(0);

    /// The key of a process group.
    pub fn cpg(name: &GroupName) -> GroupKey {
        GroupKey::hash(b'c', name.bytes())
    }

    /// The key of an evs group.
    pub fn evs(group: &EvsGroup) -> GroupKey {
        GroupKey::hash(b'e', &group.0)
    }

    fn hash(service: u8, name: &[u8]) -> GroupKey {
        let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        GroupKey([service].iter().chain(name).fold(0xcbf2_9ce4_8422_2325, step))
    }
}

/// One reader's request to the senders of one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Hold {
    /// The group.
    pub group: GroupKey,
    /// What senders must do.
    pub pressure: Pressure,
    /// The reader's process, for the log; 0 in a pacing hold.
    pub pid: u32,
    /// A counter that changes each time the reader starts to block again. It tells senders that the hold was released
    /// in between, which they may not have seen if the release was short. It also changes when senders that ignore
    /// holds keep the backlog from draining (`Reader::is_outrun`). That change lets the waiting senders send a little.
    /// The counter is 0 in a pacing hold.
    pub episode: u32,
}

/// A hold together with its origin, as seen by a sender. The strongest sorts first: blocking holds before pacing ones,
/// and among equals the oldest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Blocker {
    /// What senders must do.
    pub pressure: Pressure,
    /// Numbers the holds in the order in which this node learned of them.
    pub serial: u64,
    /// The group.
    pub group: GroupKey,
    /// The reader's node.
    pub node: NodeId,
    /// The reader's process.
    pub pid: u32,
}

/// All holds.
#[derive(Debug, Default)]
pub struct Holds {
    /// Each hold with its serial number.
    by_node: BTreeMap<NodeId, BTreeMap<Hold, u64>>,
    /// The strongest blocker of each group.
    by_group: BTreeMap<GroupKey, Blocker>,
    /// Bytes sent in spite of a group's strongest blocker, by group and serial number.
    overdrawn: BTreeMap<(GroupKey, u64), u64>,
    serial: u64,
    /// The oldest hold that blocks senders.
    pub oldest_block: Option<Blocker>,
}

impl Holds {
    /// Whether no group is held.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.by_group.is_empty()
    }

    /// The strongest blocker of any of these groups.
    pub fn find(&self, groups: impl IntoIterator<Item = GroupKey>) -> Option<Blocker> {
        groups.into_iter().filter_map(|group| self.by_group.get(&group)).min().copied()
    }

    /// The bytes that all local senders together have sent in spite of a blocker. They are counted together because a
    /// limit per sender would not bound a series of short-lived senders.
    pub fn overdrawn(&self, blocker: &Blocker) -> u64 {
        self.overdrawn.get(&(blocker.group, blocker.serial)).copied().unwrap_or(0)
    }

    /// Adds to [`Holds::overdrawn`], unless the blocker's hold has ended meanwhile.
    pub fn overdraw(&mut self, blocker: &Blocker, bytes: u64) {
        if self.by_group.get(&blocker.group).is_some_and(|first| first.serial == blocker.serial) {
            *self.overdrawn.entry((blocker.group, blocker.serial)).or_default() += bytes;
        }
    }

    /// The holds of a node.
    pub fn of(&self, node: NodeId) -> Vec<Hold> {
        self.by_node.get(&node).map(|holds| holds.keys().copied().collect()).unwrap_or_default()
    }

    /// The node, process and group of each blocking hold.
    pub fn blocking(&self) -> impl Iterator<Item = (NodeId, u32, GroupKey)> + '_ {
        self.by_node.iter().flat_map(|(node, holds)| {
            let blocking = holds.keys().filter(|hold| hold.pressure == Pressure::Block);
            blocking.map(|hold| (*node, hold.pid, hold.group))
        })
    }

    /// Replaces the holds of a node; true if they have changed.
    pub fn replace(&mut self, node: NodeId, holds: &[Hold]) -> bool {
        self.serial += 1;
        let old = self.by_node.remove(&node).unwrap_or_default();
        let numbered = holds.iter().take(HOLDS_MAX).map(|hold| (*hold, *old.get(hold).unwrap_or(&self.serial)));
        let new: BTreeMap<Hold, u64> = numbered.collect();
        let changed = new != old;
        if !new.is_empty() {
            self.by_node.insert(node, new);
        }
        if changed {
            self.index();
        }
        changed
    }

    /// Drops the holds of nodes that `keep` rejects.
    pub fn retain(&mut self, keep: impl Fn(NodeId) -> bool) {
        self.by_node.retain(|node, _| keep(*node));
        self.index();
    }

    /// Asserts that the indexes agree with the holds of each node.
    pub fn check(&self) {
        for (node, holds) in &self.by_node {
            assert!(
                (1..=HOLDS_MAX).contains(&holds.len()),
                "node {} must have 1 to HOLDS_MAX holds, not {}",
                node.0,
                holds.len()
            );
            for (hold, serial) in holds {
                let first = self.by_group[&hold.group];
                assert!(*serial <= self.serial && (first.pressure, first.serial) <= (hold.pressure, *serial));
            }
        }
        for (group, first) in &self.by_group {
            assert!(self.by_node[&first.node]
                .iter()
                .any(|(hold, serial)| (hold.group, *serial) == (*group, first.serial)));
        }
        let blocks = self.by_group.values().filter(|first| first.pressure == Pressure::Block);
        assert_eq!(self.oldest_block.as_ref(), blocks.min());
        assert!(self.overdrawn.keys().all(|(group, serial)| self.by_group[group].serial == *serial));
    }

    fn index(&mut self) {
        self.by_group.clear();
        for (&node, holds) in &self.by_node {
            for (&Hold { group, pressure, pid, .. }, &serial) in holds {
                let blocker = Blocker { pressure, serial, group, node, pid };
                let first = self.by_group.entry(group).or_insert(blocker);
                *first = blocker.min(*first);
            }
        }
        self.oldest_block = self.by_group.values().min().copied().filter(|first| first.pressure == Pressure::Block);
        self.overdrawn
            .retain(|(group, serial), _| self.by_group.get(group).is_some_and(|first| first.serial == *serial));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_block_counts_until_its_node_releases_it_or_leaves() {
        let mut holds = Holds::default();
        let hold = |pressure, episode| [Hold { group: GroupKey(1), pressure, pid: 1, episode }];
        let first = |holds: &Holds| holds.find([GroupKey(1)]).map(|blocker| blocker.node.0);
        for (node, pressure) in [(1, Pressure::Pace), (3, Pressure::Block), (2, Pressure::Block)] {
            assert!(holds.replace(NodeId(node), &hold(pressure, 1)));
        }
        assert!(!holds.replace(NodeId(3), &hold(Pressure::Block, 1)));
        assert_eq!((first(&holds), holds.find([GroupKey(2)])), (Some(3), None));
        holds.replace(NodeId(3), &hold(Pressure::Block, 2));
        assert_eq!(first(&holds), Some(2));
        holds.retain(|node| node == NodeId(1));
        assert_eq!(first(&holds), Some(1));
        holds.replace(NodeId(1), &[]);
        assert!(holds.is_empty());
    }

    /// Keys are sent on the wire, so the hash must not change. The value is the published FNV-1a hash of "c".
    #[test]
    fn the_hash_is_fixed() {
        assert_eq!(GroupKey::cpg(&GroupName::new(b"").expect("short")), GroupKey(0xaf63_de4c_8601_eff2));
    }
}
