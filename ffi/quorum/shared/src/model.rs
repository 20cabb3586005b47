//! The C types of `corosync/quorum.h` for callback models, which corosync 3.1 introduced.

use std::ffi::c_int;
use std::mem::MaybeUninit;

use evensong_types::CEnum;

use crate::types::{quorum_handle_t, quorum_notification_fn_t};

/// No quorum provider is configured: every partition is quorate.
pub const QUORUM_FREE: c_int = 0;
/// A quorum provider is configured.
pub const QUORUM_SET: c_int = 1;

/// Callback model.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum quorum_model_t {
    /// One callback for quorum and membership.
    QUORUM_MODEL_V0 = 0,
    /// Separate callbacks for quorum and membership.
    QUORUM_MODEL_V1 = 1,
}

/// Ring id.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct quorum_ring_id {
    /// Node id of the ring's representative.
    pub nodeid: u32,
    /// Ring sequence number.
    pub seq: u64,
}

/// Called with the quorum state and the members whenever the quorum provider reports them.
pub type quorum_v1_quorum_notification_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: quorum_handle_t,
        quorate: u32,
        ring_id: quorum_ring_id,
        member_list_entries: u32,
        member_list: *const u32,
    ),
>;

/// Called for every membership change, even without a quorum provider. A node that left and
/// rejoined is in both the joined and the left list.
pub type quorum_v1_nodelist_notification_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: quorum_handle_t,
        ring_id: quorum_ring_id,
        member_list_entries: u32,
        member_list: *const u32,
        joined_list_entries: u32,
        joined_list: *const u32,
        left_list_entries: u32,
        left_list: *const u32,
    ),
>;

/// Common prefix of all model structures.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct quorum_model_data_t {
    /// The model.
    pub model: MaybeUninit<quorum_model_t>,
}

/// Callbacks of `QUORUM_MODEL_V0`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct quorum_model_v0_data_t {
    /// The model.
    pub model: MaybeUninit<quorum_model_t>,
    /// May be NULL.
    pub quorum_notify_fn: quorum_notification_fn_t,
}

/// Callbacks of `QUORUM_MODEL_V1`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct quorum_model_v1_data_t {
    /// The model.
    pub model: MaybeUninit<quorum_model_t>,
    /// May be NULL.
    pub quorum_notify_fn: quorum_v1_quorum_notification_fn_t,
    /// May be NULL.
    pub nodelist_notify_fn: quorum_v1_nodelist_notification_fn_t,
}

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for quorum_model_t {}
const _: () = {
    assert!(size_of::<quorum_model_t>() == 4);
    assert!(size_of::<quorum_ring_id>() == 16 || size_of::<usize>() == 4);
};
