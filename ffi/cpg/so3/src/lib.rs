//! The C entry points of `libcpg.so.3` (corosync 0.95 and the development version of April 2009). The implementation
//! and the pointer rules are in `ffi/cpg/shared`.
//!
//! Lengths and counts changed from `int` to `size_t` under this soname. Both forms work: callbacks get `size_t` values
//! that fit an `int`, and only the low 32 bits of a client's counts are used.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/cpg/shared")]

mod callbacks;

use std::ffi::{c_int, c_uint, c_void};
use std::mem::MaybeUninit;

use evensong_cpg::openais;
use evensong_cpg::types::*;
use evensong_proto::Status;
use evensong_types::openais::length;
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};
use libc::iovec;

use callbacks::cpg_callbacks_t;

type Callbacks = cpg_callbacks_t;

/// The error for a handle that has joined no group, as in corosync 0.95.
const NOT_JOINED: Option<Status> = Some(Status::Access);

/// Connects to the daemon and stores the new handle. `callbacks` and its members may be NULL.
///
/// Returns `CS_ERR_TRY_AGAIN` if the daemon is not running.
#[no_mangle]
pub unsafe extern "C" fn cpg_initialize(handle: *mut cpg_handle_t, callbacks: *mut cpg_callbacks_t) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid callback structure.
    let callbacks = unsafe { callbacks.as_ref() }.copied().unwrap_or_default();
    // SAFETY: the client passes NULL or a valid pointer.
    match unsafe { evensong_cpg::initialize(handle, callbacks, 0, 0, std::ptr::null_mut()) } {
        Status::Library => cs_error_t::CS_ERR_TRY_AGAIN,
        status => cs_error_t::from_status(status),
    }
}

/// Closes the connection and invalidates the handle.
#[no_mangle]
pub extern "C" fn cpg_finalize(handle: cpg_handle_t) -> cs_error_t {
    cs_error_t::from_status(evensong_cpg::finalize::<Callbacks>(handle))
}

/// Gets a descriptor for `poll`, which is readable while events are pending for `cpg_dispatch` or
/// the connection is lost. Do not read from it or close it.
#[no_mangle]
pub unsafe extern "C" fn cpg_fd_get(handle: cpg_handle_t, fd: *mut c_int) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::fd_get::<Callbacks>(handle, fd) })
}

/// Gets the handle's context pointer.
#[no_mangle]
pub unsafe extern "C" fn cpg_context_get(handle: cpg_handle_t, context: *mut *mut c_void) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::context_get::<Callbacks>(handle, context) })
}

/// Sets the handle's context pointer. The library never dereferences it.
#[no_mangle]
pub extern "C" fn cpg_context_set(handle: cpg_handle_t, context: *mut c_void) -> cs_error_t {
    cs_error_t::from_status(evensong_cpg::context_set::<Callbacks>(handle, context))
}

/// Runs the callbacks for pending events in the calling thread. `dispatch_types` selects how many
/// events are delivered and whether the call blocks. A callback may call any function of this
/// library, including `cpg_finalize`.
#[no_mangle]
pub extern "C-unwind" fn cpg_dispatch(
    handle: cpg_handle_t,
    dispatch_types: MaybeUninit<cs_dispatch_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let flag = unsafe { number(dispatch_types) };
    // This version has the dispatch modes of openais, but numbers them from 1 instead of 0.
    let mode = openais::mode(flag.wrapping_sub(1));
    cs_error_t::from_status(evensong_cpg::dispatch::<Callbacks>(handle, mode))
}

/// Joins a group. A handle can be a member of one group at a time.
#[no_mangle]
pub unsafe extern "C" fn cpg_join(handle: cpg_handle_t, group: *const cpg_name) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::join::<Callbacks>(handle, group) })
}

/// Leaves a group.
#[no_mangle]
pub unsafe extern "C" fn cpg_leave(handle: cpg_handle_t, group: *const cpg_name) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::leave::<Callbacks>(handle, group) })
}

/// Multicasts a message to all members of the joined group, including the sender.
///
/// Returns `CS_ERR_TRY_AGAIN` under backpressure; the message was not sent.
#[no_mangle]
pub unsafe extern "C" fn cpg_mcast_joined(
    handle: cpg_handle_t,
    guarantee: MaybeUninit<cpg_guarantee_t>,
    iovec: *const iovec,
    iov_len: c_int,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized, and the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe {
        evensong_cpg::mcast_joined::<Callbacks>(handle, number(guarantee), iovec, length(iov_len), NOT_JOINED)
    })
}

/// Gets the members of a group and their number. `member_list` must hold `CPG_MEMBERS_MAX` entries.
#[no_mangle]
#[allow(non_snake_case)]
pub unsafe extern "C" fn cpg_membership_get(
    handle: cpg_handle_t,
    groupName: *mut cpg_name,
    member_list: *mut cpg_address,
    member_list_entries: *mut c_int,
) -> cs_error_t {
    // SAFETY: the client passes NULL or valid pointers.
    cs_error_t::from_status(unsafe {
        evensong_cpg::membership::<Callbacks>(handle, groupName, member_list, member_list_entries, NOT_JOINED)
    })
}

/// Gets the id of the local node.
#[no_mangle]
pub unsafe extern "C" fn cpg_local_get(handle: cpg_handle_t, local_nodeid: *mut c_uint) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::local_get::<Callbacks>(handle, local_nodeid) })
}

/// Gets the flow control state, which is enabled while the handle is under backpressure.
#[no_mangle]
pub unsafe extern "C" fn cpg_flow_control_state_get(
    handle: cpg_handle_t,
    flow_control_enabled: *mut cpg_flow_control_state_t,
) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::flow_control::<Callbacks>(handle, flow_control_enabled) })
}

/// Allocates a page-aligned buffer for `cpg_zcb_mcast_joined`.
#[no_mangle]
pub unsafe extern "C" fn cpg_zcb_alloc(handle: cpg_handle_t, size: usize, buffer: *mut *mut c_void) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::zcb_alloc::<Callbacks>(handle, size, buffer) })
}

/// Frees a buffer from `cpg_zcb_alloc`.
#[no_mangle]
pub extern "C" fn cpg_zcb_free(handle: cpg_handle_t, buffer: *mut c_void) -> cs_error_t {
    cs_error_t::from_status(evensong_cpg::zcb_free::<Callbacks>(handle, buffer))
}

/// Multicasts the first `msg_len` bytes of a buffer from `cpg_zcb_alloc`, like `cpg_mcast_joined`.
/// The buffer may be reused when the call returns.
#[no_mangle]
pub extern "C" fn cpg_zcb_mcast_joined(
    handle: cpg_handle_t,
    guarantee: MaybeUninit<cpg_guarantee_t>,
    msg: *mut c_void,
    msg_len: usize,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let guarantee = unsafe { number(guarantee) };
    cs_error_t::from_status(evensong_cpg::zcb_mcast_joined::<Callbacks>(handle, guarantee, msg, msg_len))
}

evensong_types::abi_alias!(cpg_initialize_so3 = cpg_initialize);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
