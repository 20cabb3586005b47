//! The libvotequorum callbacks of corosync 2.4.0 and later.

use crate::ring::votequorum_ring_id_t;
use crate::types::{votequorum_expectedvotes_notification_fn_t, votequorum_handle_t, votequorum_node_t};

/// Called with the quorum state and all known nodes after service synchronization, and when quorum
/// is gained or lost.
pub type votequorum_quorum_notification_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: votequorum_handle_t,
        context: u64,
        quorate: u32,
        node_list_entries: u32,
        node_list: *mut votequorum_node_t,
    ),
>;

/// Called with the members of a new ring, before quorum is calculated.
pub type votequorum_nodelist_notification_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: votequorum_handle_t,
        context: u64,
        ring_id: votequorum_ring_id_t,
        node_list_entries: u32,
        node_list: *mut u32,
    ),
>;

/// Callbacks of `votequorum_initialize`. Each may be NULL.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct votequorum_callbacks_t {
    /// Quorum callback.
    pub votequorum_quorum_notify_fn: votequorum_quorum_notification_fn_t,
    /// Expected votes callback.
    pub votequorum_expectedvotes_notify_fn: votequorum_expectedvotes_notification_fn_t,
    /// Membership callback.
    pub votequorum_nodelist_notify_fn: votequorum_nodelist_notification_fn_t,
}
