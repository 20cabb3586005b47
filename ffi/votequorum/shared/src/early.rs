//! The libvotequorum callbacks of corosync up to 2.3.3.

use crate::types::{votequorum_expectedvotes_notification_fn_t, votequorum_handle_t, votequorum_node_t};

/// Called with the quorum state and all known nodes after service synchronization, and when quorum
/// is gained or lost.
pub type votequorum_notification_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: votequorum_handle_t,
        context: u64,
        quorate: u32,
        node_list_entries: u32,
        node_list: *mut votequorum_node_t,
    ),
>;

/// Callbacks of `votequorum_initialize`. Each may be NULL.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct votequorum_callbacks_t {
    /// Quorum callback.
    pub votequorum_notify_fn: votequorum_notification_fn_t,
    /// Expected votes callback.
    pub votequorum_expectedvotes_notify_fn: votequorum_expectedvotes_notification_fn_t,
}
