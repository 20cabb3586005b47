//! The C entry points of `libevs.so.2` (openais 0.79 to corosync 0.94). The implementation and the pointer rules are in
//! `ffi/evs/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/evs/shared")]

use std::ffi::{c_int, c_uint};
use std::mem::MaybeUninit;

use evensong_evs::openais::{self, evs_callbacks_t, evs_dispatch_t, evs_error_t};
use evensong_evs::types::*;
use evensong_runtime::DispatchNumbering;
use evensong_types::number;
use evensong_types::openais::length;
use libc::iovec;

type Callbacks = evs_callbacks_t;

/// The dispatch flags are numbered from 0 or from 1, depending on the release that the program was built for. This
/// environment variable names that release.
static NUMBERING: DispatchNumbering = DispatchNumbering::new(c"EVENSONG_EVS2_RELEASE");

/// Connects to the daemon and stores the new handle. `callbacks` and its members may be NULL.
///
/// Returns `EVS_ERR_TRY_AGAIN` if the daemon is not running, and `EVS_ERR_NOT_SUPPORTED` if
/// `EVENSONG_EVS2_RELEASE` is invalid.
#[no_mangle]
pub unsafe extern "C" fn evs_initialize(handle: *mut evs_handle_t, callbacks: *mut evs_callbacks_t) -> evs_error_t {
    if let Err(status) = NUMBERING.select() {
        return evs_error_t::from_status(status);
    }
    // SAFETY: the client passes NULL or a valid callback structure.
    let callbacks = unsafe { callbacks.as_ref() }.copied().unwrap_or_default();
    // SAFETY: the client passes NULL or a valid pointer.
    evs_error_t::from_status(unsafe { evensong_evs::initialize(handle, callbacks) })
}

/// Closes the connection and invalidates the handle.
#[no_mangle]
pub extern "C" fn evs_finalize(handle: evs_handle_t) -> evs_error_t {
    evs_error_t::from_status(evensong_evs::finalize::<Callbacks>(handle))
}

/// Gets a descriptor for `poll`, which is readable while events are pending for `evs_dispatch` or
/// the connection is lost. Do not read from it or close it.
#[no_mangle]
pub unsafe extern "C" fn evs_fd_get(handle: evs_handle_t, fd: *mut c_int) -> evs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    evs_error_t::from_status(unsafe { evensong_evs::fd_get::<Callbacks>(handle, fd) })
}

/// Runs the callbacks for pending events in the calling thread. `dispatch_types` selects how many
/// events are delivered and whether the call blocks. A callback may call any function of this
/// library, including `evs_finalize`.
#[no_mangle]
pub extern "C-unwind" fn evs_dispatch(
    handle: evs_handle_t,
    dispatch_types: MaybeUninit<evs_dispatch_t>,
) -> evs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let mode = openais::mode(NUMBERING.zero_based(unsafe { number(dispatch_types) }));
    evs_error_t::from_status(evensong_evs::dispatch::<Callbacks>(handle, mode))
}

/// Joins groups, at most 50 per call. A handle can be a member of up to 32766 groups.
#[no_mangle]
pub unsafe extern "C" fn evs_join(handle: evs_handle_t, groups: *mut evs_group, group_cnt: c_int) -> evs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    evs_error_t::from_status(unsafe { evensong_evs::join::<Callbacks>(handle, groups, length(group_cnt)) })
}

/// Leaves groups, stopping at the first one that the handle has not joined.
#[no_mangle]
pub unsafe extern "C" fn evs_leave(handle: evs_handle_t, groups: *mut evs_group, group_cnt: c_int) -> evs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    evs_error_t::from_status(unsafe { evensong_evs::leave::<Callbacks>(handle, groups, length(group_cnt)) })
}

/// Multicasts a message to all joined groups.
///
/// Returns `EVS_ERR_TRY_AGAIN` under backpressure; the message was not sent. Returns
/// `EVS_ERR_INVALID_PARAM` if it is too large.
#[no_mangle]
pub unsafe extern "C" fn evs_mcast_joined(
    handle: evs_handle_t,
    guarantee: MaybeUninit<evs_guarantee_t>,
    iovec: *mut iovec,
    iov_len: c_int,
) -> evs_error_t {
    // SAFETY: arguments of a C call are initialized, and the client passes NULL or a valid pointer.
    evs_error_t::from_status(unsafe {
        evensong_evs::mcast_joined::<Callbacks>(handle, number(guarantee), iovec, length(iov_len))
    })
}

/// Multicasts a message to the given groups, which need not be joined.
///
/// Returns `EVS_ERR_TRY_AGAIN` under backpressure; the message was not sent. Returns
/// `EVS_ERR_INVALID_PARAM` if it is too large.
#[no_mangle]
pub unsafe extern "C" fn evs_mcast_groups(
    handle: evs_handle_t,
    guarantee: MaybeUninit<evs_guarantee_t>,
    groups: *mut evs_group,
    group_cnt: c_int,
    iovec: *mut iovec,
    iov_len: c_int,
) -> evs_error_t {
    let (group_cnt, iov_len) = (length(group_cnt), length(iov_len));
    // SAFETY: arguments of a C call are initialized, and the client passes NULL or valid pointers.
    evs_error_t::from_status(unsafe {
        evensong_evs::mcast_groups::<Callbacks>(handle, number(guarantee), groups, group_cnt, iovec, iov_len)
    })
}

/// Gets the local node and the members of the last reported configuration. `member_list_entries`
/// holds the capacity of `member_list` on entry and the number of entries stored on return. The
/// other two outputs may be NULL.
#[no_mangle]
pub unsafe extern "C" fn evs_membership_get(
    handle: evs_handle_t,
    local_nodeid: *mut c_uint,
    member_list: *mut c_uint,
    member_list_entries: *mut c_uint,
) -> evs_error_t {
    let same = |_: &_, node| node;
    // SAFETY: the client passes NULL or valid pointers.
    evs_error_t::from_status(unsafe {
        evensong_evs::membership::<Callbacks, _, _>(handle, local_nodeid, member_list, member_list_entries, same)
    })
}

// `libevs.so.4` uses a symbol version that this library also has, so calls meant for it can arrive here.
evensong_runtime::forward! { c"libevs.so.4":
    evs_dispatch(handle: u64, flag);
    evs_fd_get(handle: u64, fd);
    evs_finalize(handle: u64);
    evs_initialize(handle: *mut u64, callbacks);
    evs_join(handle: u64, groups, count);
    evs_leave(handle: u64, groups, count);
    evs_mcast_groups(handle: u64, guarantee, groups, count, iov, iov_len);
    evs_mcast_joined(handle: u64, guarantee, iov, iov_len);
    evs_membership_get(handle: u64, local, members, count);
}

evensong_types::abi_alias!(evs_initialize_so2 = evs_initialize);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
