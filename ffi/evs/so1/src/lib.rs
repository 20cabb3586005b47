//! The C entry points of `libevs.so.1` (openais, June 2005 to 0.78). The implementation and the pointer rules are in
//! `ffi/evs/shared`.
//!
//! Upstream used three callback ABIs under this soname; see `release.rs`. The signatures here are those of the first,
//! in which a node is an IPv4 address.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/evs/shared")]

mod address;
mod generation;
mod ipv4;
mod nodes;
mod release;

use std::ffi::c_int;
// A count of nodes. The generated headers replace this name with `int`, or `unsigned int` from openais 0.75 on.
use std::ffi::c_int as evs_count;
use std::mem::MaybeUninit;

use evensong_evs::openais::{self, evs_dispatch_t, evs_error_t};
use evensong_evs::types::*;
use evensong_types::number;
use evensong_types::openais::length;
// A node. The generated headers replace this name with `struct in_addr`, `struct evs_address` or `unsigned int`.
use libc::in_addr as evs_node;
use libc::iovec;

use generation::Callbacks;
use ipv4::evs_callbacks_t;
use nodes::{address_of, in_addr_of};
use release::Naming;

/// Connects to the daemon and stores the new handle. `callbacks` and its members may be NULL.
///
/// Returns `EVS_ERR_TRY_AGAIN` if the daemon is not running, and `EVS_ERR_NOT_SUPPORTED` if
/// `EVENSONG_EVS1_RELEASE` is invalid.
#[no_mangle]
pub unsafe extern "C" fn evs_initialize(handle: *mut evs_handle_t, callbacks: *mut evs_callbacks_t) -> evs_error_t {
    let Some(naming) = release::naming() else { return evs_error_t::EVS_ERR_NOT_SUPPORTED };
    // SAFETY: the client passes valid pointers, and `EVENSONG_EVS1_RELEASE` selects the type of `callbacks`.
    unsafe { initialize(handle, callbacks, naming) }
}

unsafe fn initialize(handle: *mut evs_handle_t, callbacks: *mut evs_callbacks_t, naming: Naming) -> evs_error_t {
    // SAFETY: `callbacks` is NULL or points to the callback structure that `naming` selects.
    let callbacks = unsafe {
        match naming {
            Naming::InAddr => Callbacks::InAddr(callbacks.as_ref().copied().unwrap_or_default()),
            Naming::Address => {
                let callbacks = callbacks.cast::<address::evs_callbacks_t>();
                Callbacks::Address(callbacks.as_ref().copied().unwrap_or_default())
            }
            Naming::NodeId => {
                let callbacks = callbacks.cast::<openais::evs_callbacks_t>();
                Callbacks::NodeId(callbacks.as_ref().copied().unwrap_or_default())
            }
        }
    };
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
    let mode = openais::mode(unsafe { number(dispatch_types) });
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
    local_addr: *mut evs_node,
    member_list: *mut evs_node,
    member_list_entries: *mut evs_count,
) -> evs_error_t {
    let (list, entries) = (member_list, member_list_entries);
    // Take the ABI from the handle, because the environment may have changed since `evs_initialize`.
    evs_error_t::from_status(match evensong_evs::callbacks::<Callbacks>(handle) {
        // SAFETY: the client passes NULL or valid pointers, of the types that its ABI has.
        Ok(Callbacks::InAddr(_)) => unsafe {
            evensong_evs::membership::<Callbacks, _, _>(handle, local_addr, list, entries, in_addr_of)
        },
        // SAFETY: as above.
        Ok(Callbacks::Address(_)) => unsafe {
            let (local, list) = (local_addr.cast(), list.cast());
            evensong_evs::membership::<Callbacks, _, _>(handle, local, list, entries, address_of)
        },
        // SAFETY: as above.
        Ok(Callbacks::NodeId(_)) => unsafe {
            let (local, list, entries) = (local_addr.cast(), list.cast(), entries.cast::<std::ffi::c_uint>());
            evensong_evs::membership::<Callbacks, _, _>(handle, local, list, entries, |_, node| node)
        },
        Err(error) => error,
    })
}

evensong_types::abi_alias!(evs_initialize_so1 = evs_initialize);
evensong_types::abi_alias!(evs_initialize_0_74 = initialize, Naming::Address);
evensong_types::abi_alias!(evs_initialize_0_78 = initialize, Naming::NodeId);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
