//! The C entry points of `libevs.so.3` (corosync 0.95 and the development version of April 2009). The implementation
//! and the pointer rules are in `ffi/evs/shared`.
//!
//! Lengths and counts changed from `int` to `size_t` under this soname. Both forms work: callbacks get `size_t` values
//! that fit an `int`, and only the low 32 bits of a client's counts are used.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/evs/shared")]

use std::ffi::{c_int, c_uint};
// Each generated header replaces these names with the types of its release.
use std::ffi::{c_int as evs_count, c_uint as evs_capacity};
use std::mem::MaybeUninit;

use evensong_evs::early::evs_callbacks_t;
use evensong_evs::openais;
use evensong_evs::types::*;
use evensong_types::openais::length;
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};
use libc::iovec;

type Callbacks = evs_callbacks_t;

/// Connects to the daemon and stores the new handle. `callbacks` and its members may be NULL.
///
/// Returns `CS_ERR_TRY_AGAIN` if the daemon is not running.
#[no_mangle]
pub unsafe extern "C" fn evs_initialize(handle: *mut evs_handle_t, callbacks: *mut evs_callbacks_t) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid callback structure.
    let callbacks = unsafe { callbacks.as_ref() }.copied().unwrap_or_default();
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_evs::initialize(handle, callbacks) })
}

/// Closes the connection and invalidates the handle.
#[no_mangle]
pub extern "C" fn evs_finalize(handle: evs_handle_t) -> cs_error_t {
    cs_error_t::from_status(evensong_evs::finalize::<Callbacks>(handle))
}

/// Gets a descriptor for `poll`, which is readable while events are pending for `evs_dispatch` or
/// the connection is lost. Do not read from it or close it.
#[no_mangle]
pub unsafe extern "C" fn evs_fd_get(handle: evs_handle_t, fd: *mut c_int) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_evs::fd_get::<Callbacks>(handle, fd) })
}

/// Runs the callbacks for pending events in the calling thread. `dispatch_types` selects how many
/// events are delivered and whether the call blocks. A callback may call any function of this
/// library, including `evs_finalize`.
#[no_mangle]
pub extern "C-unwind" fn evs_dispatch(
    handle: evs_handle_t,
    dispatch_types: MaybeUninit<cs_dispatch_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let flag = unsafe { number(dispatch_types) };
    // This version has the dispatch modes of openais, but numbers them from 1 instead of 0.
    let mode = openais::mode(flag.wrapping_sub(1));
    cs_error_t::from_status(evensong_evs::dispatch::<Callbacks>(handle, mode))
}

/// Joins groups, at most 50 per call. A handle can be a member of up to 32766 groups.
#[no_mangle]
pub unsafe extern "C" fn evs_join(handle: evs_handle_t, groups: *const evs_group, group_cnt: evs_count) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_evs::join::<Callbacks>(handle, groups, length(group_cnt)) })
}

/// Leaves groups, stopping at the first one that the handle has not joined.
#[no_mangle]
pub unsafe extern "C" fn evs_leave(handle: evs_handle_t, groups: *const evs_group, group_cnt: evs_count) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_evs::leave::<Callbacks>(handle, groups, length(group_cnt)) })
}

/// Multicasts a message to all joined groups.
///
/// Returns `CS_ERR_TRY_AGAIN` under backpressure; the message was not sent. Returns
/// `CS_ERR_INVALID_PARAM` if it is too large.
#[no_mangle]
pub unsafe extern "C" fn evs_mcast_joined(
    handle: evs_handle_t,
    guarantee: MaybeUninit<evs_guarantee_t>,
    iovec: *const iovec,
    iov_len: c_int,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized, and the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe {
        evensong_evs::mcast_joined::<Callbacks>(handle, number(guarantee), iovec, length(iov_len))
    })
}

/// Multicasts a message to the given groups, which need not be joined.
///
/// Returns `CS_ERR_TRY_AGAIN` under backpressure; the message was not sent. Returns
/// `CS_ERR_INVALID_PARAM` if it is too large.
#[no_mangle]
pub unsafe extern "C" fn evs_mcast_groups(
    handle: evs_handle_t,
    guarantee: MaybeUninit<evs_guarantee_t>,
    groups: *const evs_group,
    group_cnt: evs_count,
    iovec: *const iovec,
    iov_len: c_int,
) -> cs_error_t {
    let (group_cnt, iov_len) = (length(group_cnt), length(iov_len));
    // SAFETY: arguments of a C call are initialized, and the client passes NULL or valid pointers.
    cs_error_t::from_status(unsafe {
        evensong_evs::mcast_groups::<Callbacks>(handle, number(guarantee), groups, group_cnt, iovec, iov_len)
    })
}

/// Gets the local node and the members of the last reported configuration. `member_list_entries`
/// holds the capacity of `member_list` on entry and the number of entries stored on return. The
/// other two outputs may be NULL. The capacity must fit in 32 bits.
#[no_mangle]
pub unsafe extern "C" fn evs_membership_get(
    handle: evs_handle_t,
    local_nodeid: *mut c_uint,
    member_list: *mut c_uint,
    member_list_entries: *mut evs_capacity,
) -> cs_error_t {
    let same = |_: &_, node| node;
    // SAFETY: the client passes NULL or valid pointers.
    cs_error_t::from_status(unsafe {
        evensong_evs::membership::<Callbacks, _, _>(handle, local_nodeid, member_list, member_list_entries, same)
    })
}

evensong_types::abi_alias!(evs_initialize_0_95 = evs_initialize);
evensong_types::abi_alias!(evs_initialize_2009_04 = evs_initialize);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
