//! The C types of `corosync/cpg.h` that are new or different in `libcpg.so.4`.

use std::ffi::{c_uint, c_void};
use std::mem::MaybeUninit;

pub use evensong_cpg::types::*;
use evensong_types::CEnum;

/// Iterator handle from `cpg_iteration_initialize`.
pub type cpg_iteration_handle_t = u64;

/// Scope of an iteration.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cpg_iteration_type_t {
    /// Names of all groups.
    CPG_ITERATION_NAME_ONLY = 1,
    /// Members of one group.
    CPG_ITERATION_ONE_GROUP = 2,
    /// Members of all groups.
    CPG_ITERATION_ALL = 3,
}

/// Version of the structure passed to `cpg_model_initialize`.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cpg_model_t {
    /// `cpg_model_v1_data_t`.
    CPG_MODEL_V1 = 1,
}

/// One entry of an iteration.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct cpg_iteration_description_t {
    /// The group.
    pub group: cpg_name,
    /// Node id of the member; 0 with `CPG_ITERATION_NAME_ONLY`.
    pub nodeid: u32,
    /// Process id of the member; 0 with `CPG_ITERATION_NAME_ONLY`.
    pub pid: u32,
}

/// Ring id.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct cpg_ring_id {
    /// Node id of the ring's representative.
    pub nodeid: u32,
    /// Ring sequence number.
    pub seq: u64,
}

/// Called for each delivered message. `msg` is writable, and valid until the callback returns.
pub type cpg_deliver_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: cpg_handle_t,
        group_name: *const cpg_name,
        nodeid: u32,
        pid: u32,
        msg: *mut c_void,
        msg_len: usize,
    ),
>;

/// Called when the group's membership changes, with the new membership and the processes that left
/// and joined.
pub type cpg_confchg_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: cpg_handle_t,
        group_name: *const cpg_name,
        member_list: *const cpg_address,
        member_list_entries: usize,
        left_list: *const cpg_address,
        left_list_entries: usize,
        joined_list: *const cpg_address,
        joined_list_entries: usize,
    ),
>;

/// Called when the ring membership changes.
pub type cpg_totem_confchg_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: cpg_handle_t,
        ring_id: cpg_ring_id,
        member_list_entries: u32,
        member_list: *const u32,
    ),
>;

/// Callbacks of `cpg_initialize`; events without a callback are skipped.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct cpg_callbacks_t {
    /// Message delivery callback.
    pub cpg_deliver_fn: cpg_deliver_fn_t,
    /// Group membership callback.
    pub cpg_confchg_fn: cpg_confchg_fn_t,
}

/// Common prefix of all model structures.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct cpg_model_data_t {
    /// The model.
    pub model: MaybeUninit<cpg_model_t>,
}

/// Model 1 flag: deliver the current ring membership when the handle first joins a group.
pub const CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF: c_uint = 1;

/// Callbacks and flags of model 1.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct cpg_model_v1_data_t {
    /// Ignored; the argument of `cpg_model_initialize` selects the model.
    pub model: MaybeUninit<cpg_model_t>,
    /// Message delivery callback.
    pub cpg_deliver_fn: cpg_deliver_fn_t,
    /// Group membership callback.
    pub cpg_confchg_fn: cpg_confchg_fn_t,
    /// Ring membership callback.
    pub cpg_totem_confchg_fn: cpg_totem_confchg_fn_t,
    /// `CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF` or 0.
    pub flags: c_uint,
}

// SAFETY: `repr(C)` enums of four bytes, checked below.
unsafe impl CEnum for cpg_iteration_type_t {}
// SAFETY: as above.
unsafe impl CEnum for cpg_model_t {}
const _: () = {
    assert!(size_of::<cpg_iteration_type_t>() == 4);
    assert!(size_of::<cpg_model_t>() == 4);
    assert!(size_of::<cpg_iteration_description_t>() == 140);
};
