//! A type that only `corosync/quorum.h` of corosync 1 has.

/// A node and its state; not used by any function.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct quorum_node_t {
    /// Node id.
    pub nodeid: u32,
    /// Node state.
    pub state: u32,
}
