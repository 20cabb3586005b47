//! The C types of `corosync/votequorum.h` that are the same in every version of the library.

/// Connection handle from `votequorum_initialize`. 0 is never valid.
pub type votequorum_handle_t = u64;

/// An entry of a node list.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct votequorum_node_t {
    /// Node id.
    pub nodeid: u32,
    /// One of the node state constants.
    pub state: u32,
}

/// Called when the cluster's expected votes change.
pub type votequorum_expectedvotes_notification_fn_t =
    Option<unsafe extern "C-unwind" fn(handle: votequorum_handle_t, context: u64, expected_votes: u32)>;
