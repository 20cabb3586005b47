//! The C entry points of `libcpg.so.2` (openais 0.79 to corosync 0.94). The implementation and the pointer rules are in
//! `ffi/cpg/shared`.
//!
//! Where the releases with this soname differ, the library follows openais 0.80.6.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/cpg/shared")]

use std::ffi::{c_int, c_uint, c_void};
use std::mem::MaybeUninit;

use evensong_cpg::openais::{self, cpg_callbacks_t, cpg_dispatch_t, cpg_error_t};
use evensong_cpg::types::*;
use evensong_proto::Status;
use evensong_runtime::DispatchNumbering;
use evensong_types::number;
use evensong_types::openais::length;
use libc::iovec;

type Callbacks = cpg_callbacks_t;

/// Whether the client numbers its dispatch flags from 0 or, as since corosync 0.93, from 1. The soname is the same for
/// both, so an environment variable names the client's release.
static NUMBERING: DispatchNumbering = DispatchNumbering::new(c"EVENSONG_CPG2_RELEASE");

/// The error for a handle that has joined no group: `CPG_ERR_NOT_EXIST`.
const NOT_JOINED: Option<Status> = Some(Status::NotExist);

/// Connects to the daemon and stores the new handle. `callbacks` and its members may be NULL.
///
/// Returns `CPG_ERR_TRY_AGAIN` if the daemon is not running, and `CPG_ERR_NOT_SUPPORTED` if
/// `EVENSONG_CPG2_RELEASE` is invalid.
#[no_mangle]
pub unsafe extern "C" fn cpg_initialize(handle: *mut cpg_handle_t, callbacks: *mut cpg_callbacks_t) -> cpg_error_t {
    if let Err(status) = NUMBERING.select() {
        return cpg_error_t::from_status(status);
    }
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

/// Gets the handle's context pointer.
#[no_mangle]
pub unsafe extern "C" fn cpg_context_get(handle: cpg_handle_t, context: *mut *mut c_void) -> cpg_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cpg_error_t::from_status(unsafe { evensong_cpg::context_get::<Callbacks>(handle, context) })
}

/// Sets the handle's context pointer. The library never dereferences it.
#[no_mangle]
pub extern "C" fn cpg_context_set(handle: cpg_handle_t, context: *mut c_void) -> cpg_error_t {
    cpg_error_t::from_status(evensong_cpg::context_set::<Callbacks>(handle, context))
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
    let mode = openais::mode(NUMBERING.zero_based(unsafe { number(dispatch_types) }));
    cpg_error_t::from_status(evensong_cpg::dispatch::<Callbacks>(handle, mode))
}

/// Joins a group. A handle can be a member of one group at a time.
#[no_mangle]
pub unsafe extern "C" fn cpg_join(handle: cpg_handle_t, group: *mut cpg_name) -> cpg_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cpg_error_t::from_status(unsafe { evensong_cpg::join::<Callbacks>(handle, group) })
}

/// Leaves a group.
#[no_mangle]
pub unsafe extern "C" fn cpg_leave(handle: cpg_handle_t, group: *mut cpg_name) -> cpg_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cpg_error_t::from_status(unsafe { evensong_cpg::leave::<Callbacks>(handle, group) })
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

/// Gets the id of the local node.
#[no_mangle]
pub unsafe extern "C" fn cpg_local_get(handle: cpg_handle_t, local_nodeid: *mut c_uint) -> cpg_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cpg_error_t::from_status(unsafe { evensong_cpg::local_get::<Callbacks>(handle, local_nodeid) })
}

/// Gets the flow control state, which is enabled while the handle is under backpressure.
#[no_mangle]
pub unsafe extern "C" fn cpg_flow_control_state_get(
    handle: cpg_handle_t,
    flow_control_enabled: *mut cpg_flow_control_state_t,
) -> cpg_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cpg_error_t::from_status(unsafe { evensong_cpg::flow_control::<Callbacks>(handle, flow_control_enabled) })
}

/// Not supported: always returns `CPG_ERR_NOT_SUPPORTED`.
#[no_mangle]
pub extern "C" fn cpg_groups_get(_handle: cpg_handle_t, _num_groups: *mut c_uint) -> cpg_error_t {
    cpg_error_t::CPG_ERR_NOT_SUPPORTED
}

// This library also exports the functions below under the symbol version that `libcpg.so.4` uses. In a process with
// both libraries, a call meant for `libcpg.so.4` can therefore bind to this library, which forwards it.
evensong_runtime::forward! { c"libcpg.so.4":
    cpg_context_get(handle: u64, context);
    cpg_context_set(handle: u64, context);
    cpg_dispatch(handle: u64, flag);
    cpg_fd_get(handle: u64, fd);
    cpg_finalize(handle: u64);
    cpg_initialize(handle: *mut u64, callbacks);
    cpg_join(handle: u64, group);
    cpg_leave(handle: u64, group);
    cpg_mcast_joined(handle: u64, guarantee, iov, iov_len);
    cpg_membership_get(handle: u64, group, members, count);
}

evensong_types::abi_alias!(cpg_initialize_so2 = cpg_initialize);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
