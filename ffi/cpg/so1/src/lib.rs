//! The C entry points of `libcpg.so.1` (openais 0.73 to 0.78). The implementation and the pointer rules are in
//! `ffi/cpg/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/cpg/shared")]

use std::ffi::c_int;
use std::mem::MaybeUninit;

use evensong_cpg::openais::{self, cpg_callbacks_t, cpg_dispatch_t, cpg_error_t};
use evensong_cpg::types::*;
use evensong_proto::Status;
use evensong_types::number;
use evensong_types::openais::length;
use libc::iovec;

type Callbacks = cpg_callbacks_t;

/// The error for a handle that has joined no group: `CPG_ERR_ACCESS`.
const NOT_JOINED: Option<Status> = Some(Status::Access);

/// Converts the status of a join or leave. This version reports joining twice, and leaving without a join, as
/// `CPG_ERR_INVALID_PARAM`.
fn join_leave_error(error: Status) -> cpg_error_t {
    match cpg_error_t::from_status(error) {
        cpg_error_t::CPG_ERR_EXIST | cpg_error_t::CPG_ERR_NOT_EXIST => cpg_error_t::CPG_ERR_INVALID_PARAM,
        error => error,
    }
}

/// Connects to the daemon and stores the new handle. `callbacks` and its members may be NULL.
///
/// Returns `CPG_ERR_TRY_AGAIN` if the daemon is not running.
#[no_mangle]
pub unsafe extern "C" fn cpg_initialize(handle: *mut cpg_handle_t, callbacks: *mut cpg_callbacks_t) -> cpg_error_t {
    // SAFETY: the client passes NULL or valid pointers.
    unsafe { openais::initialize(handle, callbacks) }
}

/// Closes the connection and invalidates the handle.
#[no_mangle]
pub extern "C" fn cpg_finalize(handle: cpg_handle_t) -> cpg_error_t {
    cpg_error_t::from_status(evensong_cpg::finalize::<Callbacks>(handle))
}

/// Gets a descriptor for `poll`, which is readable while events are pending for `cpg_dispatch` or
/// the connection is lost. Do not read from it or close it.
#[no_mangle]
pub unsafe extern "C" fn cpg_fd_get(handle: cpg_handle_t, fd: *mut c_int) -> cpg_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cpg_error_t::from_status(unsafe { evensong_cpg::fd_get::<Callbacks>(handle, fd) })
}

/// Runs the callbacks for pending events in the calling thread. `dispatch_types` selects how many
/// events are delivered and whether the call blocks. A callback may call any function of this
/// library, including `cpg_finalize`.
#[no_mangle]
pub extern "C-unwind" fn cpg_dispatch(
    handle: cpg_handle_t,
    dispatch_types: MaybeUninit<cpg_dispatch_t>,
) -> cpg_error_t {
    // SAFETY: arguments of a C call are initialized.
    let mode = openais::mode(unsafe { number(dispatch_types) });
    cpg_error_t::from_status(evensong_cpg::dispatch::<Callbacks>(handle, mode))
}

/// Joins a group. A handle can be a member of one group at a time.
#[no_mangle]
pub unsafe extern "C" fn cpg_join(handle: cpg_handle_t, group: *mut cpg_name) -> cpg_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    join_leave_error(unsafe { evensong_cpg::join::<Callbacks>(handle, group) })
}

/// Leaves a group.
#[no_mangle]
pub unsafe extern "C" fn cpg_leave(handle: cpg_handle_t, group: *mut cpg_name) -> cpg_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    join_leave_error(unsafe { evensong_cpg::leave::<Callbacks>(handle, group) })
}

/// Multicasts a message to all members of the joined group, including the sender.
///
/// Returns `CPG_ERR_TRY_AGAIN` under backpressure; the message was not sent.
#[no_mangle]
pub unsafe extern "C" fn cpg_mcast_joined(
    handle: cpg_handle_t,
    guarantee: MaybeUninit<cpg_guarantee_t>,
    iovec: *mut iovec,
    iov_len: c_int,
) -> cpg_error_t {
    // SAFETY: arguments of a C call are initialized, and the client passes NULL or a valid pointer.
    cpg_error_t::from_status(unsafe {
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
) -> cpg_error_t {
    // SAFETY: the client passes NULL or valid pointers.
    cpg_error_t::from_status(unsafe {
        evensong_cpg::membership::<Callbacks>(handle, groupName, member_list, member_list_entries, NOT_JOINED)
    })
}

evensong_types::abi_alias!(cpg_initialize_so1 = cpg_initialize);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
