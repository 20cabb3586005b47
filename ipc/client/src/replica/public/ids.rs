//! The names of a replica, and of a position in the order of updates.

use std::fmt;

use crate::Member;

/// Identifies a replica from its join to its end, even if a later process has the same pid.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReplicaId {
    /// The `nodeid` of its node.
    pub node: u32,
    /// Its process id.
    pub pid: u32,
    /// A random number.
    pub incarnation: u64,
}

impl fmt::Display for ReplicaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Member { node: self.node, pid: self.pid }.fmt(f)
    }
}

/// A position in the order of updates and membership changes. Later stamps are greater, so it can be a fencing token.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Stamp {
    /// Grows whenever the replicas may have [lost updates](crate::Loss). If no replica remembers the previous value,
    /// the new one comes from the latest start time among the replicas, each measured by its own node's system clock.
    /// It is then certain to be greater only if the nodes' clocks differ by less than the time between the starts of
    /// the earlier replicas and of the current ones.
    pub history: u64,
    /// Grows with each update, read and change of the group.
    pub position: u64,
}

impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.history, self.position)
    }
}
