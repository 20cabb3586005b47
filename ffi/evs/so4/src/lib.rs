//! `libevs.so.4`: extended virtual synchrony, entry points only. What they do, and the rules for
//! pointers, is in `ffi/evs/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/evs/shared")]

mod generation;
pub mod types;

use std::ffi::{c_int, c_uint, c_void};
use std::mem::MaybeUninit;

use evensong_evs::{early, Extent};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};
use libc::iovec;

use generation::Callbacks;
use types::*;

/// Connects to the daemon and stores the new handle. `callbacks` and its members may be NULL.
///
/// Returns `CS_ERR_NOT_SUPPORTED` if `EVENSONG_EVS4_RELEASE` is invalid.
#[no_mangle]
pub unsafe extern "C" fn evs_initialize(handle: *mut evs_handle_t, callbacks: *mut evs_callbacks_t) -> cs_error_t {
    let callbacks = match generation::is_early() {
        // SAFETY: NULL or the callbacks.
        Some(false) => Callbacks::Current(unsafe { callbacks.as_ref() }.copied().unwrap_or_default()),
        // SAFETY: the program's pointers; its environment declares the type of the callbacks.
        Some(true) => return unsafe { initialize_early(handle, callbacks.cast()) },
        None => return cs_error_t::CS_ERR_NOT_SUPPORTED,
    };
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe { evensong_evs::initialize(handle, callbacks) })
}

unsafe fn initialize_early(handle: *mut evs_handle_t, callbacks: *mut early::evs_callbacks_t) -> cs_error_t {
    // SAFETY: NULL or the callbacks.
    let callbacks = Callbacks::Early(unsafe { callbacks.as_ref() }.copied().unwrap_or_default());
    // SAFETY: the program's pointer.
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
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe { evensong_evs::fd_get::<Callbacks>(handle, fd) })
}

/// Gets the handle's context pointer.
#[no_mangle]
pub unsafe extern "C" fn evs_context_get(handle: evs_handle_t, context: *mut *mut c_void) -> cs_error_t {
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe { evensong_evs::context_get::<Callbacks>(handle, context) })
}

/// Sets the handle's context pointer. The library never dereferences it.
#[no_mangle]
pub extern "C" fn evs_context_set(handle: evs_handle_t, context: *mut c_void) -> cs_error_t {
    cs_error_t::from_status(evensong_evs::context_set::<Callbacks>(handle, context))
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
    let extent = match unsafe { number(dispatch_types) } {
        1 => Extent::One,
        2 => Extent::All,
        // The original had no flag 4; programs built with today's headers do.
        4 => Extent::OneNonblocking,
        // Any other acts as blocking, as in the original.
        _ => Extent::Blocking,
    };
    cs_error_t::from_status(evensong_evs::dispatch::<Callbacks>(handle, extent))
}

/// Joins groups, at most 50 per call. A handle can be a member of any number of groups.
#[no_mangle]
pub unsafe extern "C" fn evs_join(handle: evs_handle_t, groups: *const evs_group, group_cnt: usize) -> cs_error_t {
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe { evensong_evs::join::<Callbacks>(handle, groups, group_cnt) })
}

/// Leaves groups, stopping at the first one that the handle has not joined.
#[no_mangle]
pub unsafe extern "C" fn evs_leave(handle: evs_handle_t, groups: *const evs_group, group_cnt: usize) -> cs_error_t {
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe { evensong_evs::leave::<Callbacks>(handle, groups, group_cnt) })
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
    iov_len: c_uint,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized; the program's pointer.
    cs_error_t::from_status(unsafe {
        evensong_evs::mcast_joined::<Callbacks>(handle, number(guarantee), iovec, iov_len as usize)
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
    group_cnt: usize,
    iovec: *const iovec,
    iov_len: c_uint,
) -> cs_error_t {
    let iov_len = iov_len as usize;
    // SAFETY: arguments of a C call are initialized; the program's pointers.
    cs_error_t::from_status(unsafe {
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
    member_list_entries: *mut usize,
) -> cs_error_t {
    // SAFETY: the program's pointers.
    cs_error_t::from_status(unsafe {
        evensong_evs::membership::<Callbacks, _, _>(
            handle,
            local_nodeid,
            member_list,
            member_list_entries,
            |_, node| node,
        )
    })
}

evensong_types::abi_alias!(evs_initialize_2009_04 = initialize_early);

#[cfg(not(any(test, feature = "unversioned")))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
