//! A type that only `corosync/quorum.h` of corosync 1 has.

/// A node and its state; no function ever used it.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct quorum_node_t {
    /// The node.
    pub nodeid: u32,
    /// Its state.
    pub state: u32,
}
