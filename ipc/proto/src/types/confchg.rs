//! Configuration changes of a process group and of the ring, as clients receive them.

use crate::ids::{GroupName, NodeId, RingId};

/// One process of a group. It has the layout of `struct cpg_address`, which the IPC records use too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(C)]
pub struct CpgMember {
    /// Its node.
    pub node: NodeId,
    /// Its process id.
    pub pid: u32,
    /// Why it is in a list of joined or left processes (`cpg_reason_t`): 0 undefined, 1 join, 2 leave, 3 nodedown,
    /// 4 nodeup, 5 procdown.
    pub reason: u32,
}

/// A change of a process group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CpgConfchg {
    /// The group.
    pub group: GroupName,
    /// Members after the change, sorted by node and pid.
    pub members: Vec<CpgMember>,
    /// The processes that left.
    pub left: Vec<CpgMember>,
    /// The processes that joined.
    pub joined: Vec<CpgMember>,
}

/// A change of the ring's configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TotemConfchg {
    /// True for a transitional configuration, false for a regular one.
    pub transitional: bool,
    /// The ring.
    pub ring: RingId,
    /// The members of the configuration, sorted.
    pub members: Vec<NodeId>,
    /// The nodes that left (transitional only).
    pub left: Vec<NodeId>,
    /// The nodes that joined (regular only).
    pub joined: Vec<NodeId>,
}
