//! Types that `corosync/votequorum.h` has in every generation, as they lie in the memory of C programs.

/// Handle of a connection, from `votequorum_initialize`. 0 is never valid.
pub type votequorum_handle_t = u64;

/// A node in a list.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct votequorum_node_t {
    /// The node.
    pub nodeid: u32,
    /// Its state, one of the constants for that.
    pub state: u32,
}

/// Gets the votes expected in the whole cluster when they change.
pub type votequorum_expectedvotes_notification_fn_t =
    Option<unsafe extern "C-unwind" fn(handle: votequorum_handle_t, context: u64, expected_votes: u32)>;
