//! Types of `corosync/evs.h` that other generations do not have, or have otherwise.

use std::ffi::{c_uint, c_ulonglong, c_void};

pub use evensong_evs::types::*;

/// `evs_handle_t` as `corosync/hdb.h` names it; callbacks use that name.
pub type hdb_handle_t = u64;

/// Identity of a ring.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct evs_ring_id {
    /// Its representative.
    pub nodeid: c_uint,
    /// Its number.
    pub seq: c_ulonglong,
}

/// Gets a message; `msg` is valid until the function returns.
pub type evs_deliver_fn_t =
    Option<unsafe extern "C-unwind" fn(handle: hdb_handle_t, nodeid: c_uint, msg: *const c_void, msg_len: usize)>;

/// Gets a configuration: its members, who left, who joined, and the ring (never NULL).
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
    /// For messages.
    pub evs_deliver_fn: evs_deliver_fn_t,
    /// For configurations.
    pub evs_confchg_fn: evs_confchg_fn_t,
}
