//! The C types of `corosync/evs.h` that are new or different in `libevs.so.4`.

use std::ffi::{c_uint, c_ulonglong, c_void};

pub use evensong_evs::types::*;

/// The name that `corosync/hdb.h` has for the type of `evs_handle_t`. The callbacks are declared with it.
pub type hdb_handle_t = u64;

/// Ring id.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct evs_ring_id {
    /// Node id of the ring's representative.
    pub nodeid: c_uint,
    /// Ring sequence number.
    pub seq: c_ulonglong,
}

/// Called for each delivered message. `msg` is valid until the callback returns.
pub type evs_deliver_fn_t =
    Option<unsafe extern "C-unwind" fn(handle: hdb_handle_t, nodeid: c_uint, msg: *const c_void, msg_len: usize)>;

/// Called for each configuration change, with the members, the nodes that left and joined, and the
/// ring id (never NULL).
pub type evs_confchg_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: hdb_handle_t,
        member_list: *const c_uint,
        member_list_entries: usize,
        left_list: *const c_uint,
        left_list_entries: usize,
        joined_list: *const c_uint,
        joined_list_entries: usize,
        ring_id: *const evs_ring_id,
    ),
>;

/// Callbacks of `evs_initialize`; events without a callback are skipped.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct evs_callbacks_t {
    /// Message delivery callback.
    pub evs_deliver_fn: evs_deliver_fn_t,
    /// Configuration change callback.
    pub evs_confchg_fn: evs_confchg_fn_t,
}
