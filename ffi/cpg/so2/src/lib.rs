//! `libcpg.so.2` of openais 0.79 to 0.80.6: entry points only. What they do, and the rules for
//! pointers, is in `ffi/cpg/shared`. Where releases of this soname differ, the last one counts.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/cpg/shared")]

use std::ffi::{c_int, c_uint, c_void};
use std::mem::MaybeUninit;

use evensong_cpg::openais::{self, cpg_callbacks_t, cpg_dispatch_t, cpg_error_t};
use evensong_cpg::types::*;
use evensong_proto::Status;
use evensong_types::number;
use evensong_types::openais::length;
use libc::iovec;

type Callbacks = cpg_callbacks_t;

/// What a handle outside of a group is told: `CPG_ERR_NOT_EXIST`.
const OUTSIDE: Option<Status> = Some(Status::NotExist);

/// Connects to the daemon. `callbacks` may be NULL, and so may its functions. `CPG_ERR_TRY_AGAIN`:
/// there is no daemon yet.
#[no_mangle]
pub unsafe extern "C" fn cpg_initialize(handle: *mut cpg_handle_t, callbacks: *mut cpg_callbacks_t) -> cpg_error_t {
    // SAFETY: the program's pointers.
    unsafe { openais::initialize(handle, callbacks) }
}

/// Closes the connection; the handle is bad from now on.
#[no_mangle]
pub extern "C" fn cpg_finalize(handle: cpg_handle_t) -> cpg_error_t {
    cpg_error_t::from_status(evensong_cpg::finalize::<Callbacks>(handle))
}

/// A descriptor to poll: readable while `cpg_dispatch` has something to do. Not to be read from,
/// not to be closed.
#[no_mangle]
pub unsafe extern "C" fn cpg_fd_get(handle: cpg_handle_t, fd: *mut c_int) -> cpg_error_t {
    // SAFETY: the program's pointer.
    cpg_error_t::from_status(unsafe { evensong_cpg::fd_get::<Callbacks>(handle, fd) })
}

/// The pointer that the program keeps with the handle.
#[no_mangle]
pub unsafe extern "C" fn cpg_context_get(handle: cpg_handle_t, context: *mut *mut c_void) -> cpg_error_t {
    // SAFETY: the program's pointer.
    cpg_error_t::from_status(unsafe { evensong_cpg::context_get::<Callbacks>(handle, context) })
}

/// Sets the pointer that the program keeps with the handle.
#[no_mangle]
pub extern "C" fn cpg_context_set(handle: cpg_handle_t, context: *mut c_void) -> cpg_error_t {
    cpg_error_t::from_status(evensong_cpg::context_set::<Callbacks>(handle, context))
}

/// Calls the program's functions for what is due, and waits if `dispatch_types` says so. A
/// function may call anything of this library, `cpg_finalize` too.
#[no_mangle]
pub extern "C-unwind" fn cpg_dispatch(
    handle: cpg_handle_t,
    dispatch_types: MaybeUninit<cpg_dispatch_t>,
) -> cpg_error_t {
    // SAFETY: arguments of a C call are initialized.
    let extent = openais::extent(unsafe { number(dispatch_types) });
    cpg_error_t::from_status(evensong_cpg::dispatch::<Callbacks>(handle, extent))
}

/// Joins a group. A handle is in one group at a time.
#[no_mangle]
pub unsafe extern "C" fn cpg_join(handle: cpg_handle_t, group: *mut cpg_name) -> cpg_error_t {
    // SAFETY: the program's pointer.
    cpg_error_t::from_status(unsafe { evensong_cpg::join::<Callbacks>(handle, group) })
}

/// Leaves a group.
#[no_mangle]
pub unsafe extern "C" fn cpg_leave(handle: cpg_handle_t, group: *mut cpg_name) -> cpg_error_t {
    // SAFETY: the program's pointer.
    cpg_error_t::from_status(unsafe { evensong_cpg::leave::<Callbacks>(handle, group) })
}

/// Sends a message to the group that the handle is in, the sender included. `CPG_ERR_TRY_AGAIN`:
/// nothing was sent, there is no room just now.
#[no_mangle]
pub unsafe extern "C" fn cpg_mcast_joined(
    handle: cpg_handle_t,
    guarantee: MaybeUninit<cpg_guarantee_t>,
    iovec: *mut iovec,
    iov_len: c_int,
) -> cpg_error_t {
    // SAFETY: arguments of a C call are initialized; the program's pointer.
    cpg_error_t::from_status(unsafe {
        evensong_cpg::mcast_joined::<Callbacks>(handle, number(guarantee), iovec, length(iov_len), OUTSIDE)
    })
}

/// Members of a group. `member_list` has room for `CPG_MEMBERS_MAX` entries.
#[no_mangle]
#[allow(non_snake_case)]
pub unsafe extern "C" fn cpg_membership_get(
    handle: cpg_handle_t,
    groupName: *mut cpg_name,
    member_list: *mut cpg_address,
    member_list_entries: *mut c_int,
) -> cpg_error_t {
    // SAFETY: the program's pointers.
    cpg_error_t::from_status(unsafe {
        evensong_cpg::membership::<Callbacks>(handle, groupName, member_list, member_list_entries, OUTSIDE)
    })
}

/// Node id of the local node.
#[no_mangle]
pub unsafe extern "C" fn cpg_local_get(handle: cpg_handle_t, local_nodeid: *mut c_uint) -> cpg_error_t {
    // SAFETY: the program's pointer.
    cpg_error_t::from_status(unsafe { evensong_cpg::local_get::<Callbacks>(handle, local_nodeid) })
}

/// Whether messages should be held back for a member that lags behind.
#[no_mangle]
pub unsafe extern "C" fn cpg_flow_control_state_get(
    handle: cpg_handle_t,
    flow_control_enabled: *mut cpg_flow_control_state_t,
) -> cpg_error_t {
    // SAFETY: the program's pointer.
    cpg_error_t::from_status(unsafe { evensong_cpg::flow_control::<Callbacks>(handle, flow_control_enabled) })
}

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
