//! Types that `corosync/quorum.h` has since corosync 3.1, as they lie in the memory of C programs.

use std::ffi::c_int;
use std::mem::MaybeUninit;

use evensong_types::CEnum;

use crate::types::{quorum_handle_t, quorum_notification_fn_t};

/// There is no quorum provider: every partition may act.
pub const QUORUM_FREE: c_int = 0;
/// A provider decides about quorum.
pub const QUORUM_SET: c_int = 1;

/// Kinds of callbacks.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum quorum_model_t {
    /// One function for everything.
    QUORUM_MODEL_V0 = 0,
    /// One function for quorum, another one for members.
    QUORUM_MODEL_V1 = 1,
}

/// Identity of a ring.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct quorum_ring_id {
    /// The node that formed it.
    pub nodeid: u32,
    /// Its number.
    pub seq: u64,
}

/// Gets quorum and members whenever the quorum provider has decided.
pub type quorum_v1_quorum_notification_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: quorum_handle_t,
        quorate: u32,
        ring_id: quorum_ring_id,
        member_list_entries: u32,
        member_list: *const u32,
    ),
>;

/// Gets every change of members, also without a provider. A node that was away in between is in
/// both lists.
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

/// What the structs of all models begin with.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct quorum_model_data_t {
    /// The model.
    pub model: MaybeUninit<quorum_model_t>,
}

/// For `QUORUM_MODEL_V0`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct quorum_model_v0_data_t {
    /// The model.
    pub model: MaybeUninit<quorum_model_t>,
    /// May be NULL.
    pub quorum_notify_fn: quorum_notification_fn_t,
}

/// For `QUORUM_MODEL_V1`.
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
