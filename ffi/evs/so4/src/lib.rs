//! The C entry points of `libevs.so.4`, the extended virtual synchrony library of corosync 1. The implementation and
//! the pointer rules are in `ffi/evs/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/evs/shared")]

mod generation;
mod hint;
pub mod types;

use std::ffi::{c_int, c_uint, c_void};
use std::mem::MaybeUninit;

use evensong_evs::{early, Mode};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};
use libc::iovec;

use generation::Callbacks;
use types::*;

/// Connects to the extended virtual synchrony service.
///
/// Stores a new connection handle in `handle`. Join groups with `evs_join`, receive messages and
/// ring configuration changes with `evs_dispatch`, and close the connection with `evs_finalize`.
/// `callbacks` is copied; it and its members may be NULL.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The daemon is not running.
/// - `CS_ERR_NOT_SUPPORTED`: The environment variable `EVENSONG_EVS4_RELEASE` is invalid.
/// - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
/// - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
#[no_mangle]
pub unsafe extern "C" fn evs_initialize(handle: *mut evs_handle_t, callbacks: *mut evs_callbacks_t) -> cs_error_t {
    let callbacks = match generation::is_early() {
        // SAFETY: the client passes NULL or a valid callback structure.
        Some(false) => Callbacks::Current(unsafe { callbacks.as_ref() }.copied().unwrap_or_default()),
        // SAFETY: the client passes valid pointers, and the environment variable gives the callback type.
        Some(true) => return unsafe { initialize_early(handle, callbacks.cast()) },
        None => return cs_error_t::CS_ERR_NOT_SUPPORTED,
    };
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_evs::initialize(handle, callbacks) })
}

unsafe fn initialize_early(handle: *mut evs_handle_t, callbacks: *mut early::evs_callbacks_t) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid callback structure.
    let callbacks = Callbacks::Early(unsafe { callbacks.as_ref() }.copied().unwrap_or_default());
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_evs::initialize(handle, callbacks) })
}

/// Closes a connection to the extended virtual synchrony service.
///
/// Leaves all groups and invalidates the handle and its descriptor. An `evs_dispatch` in progress
/// returns `CS_OK` if the handle is finalized during a callback, and `CS_ERR_LIBRARY` if another
/// thread finalizes it while the call waits for an event.
#[no_mangle]
pub extern "C" fn evs_finalize(handle: evs_handle_t) -> cs_error_t {
    cs_error_t::from_status(evensong_evs::finalize::<Callbacks>(handle))
}

/// Gets a file descriptor to poll for events.
///
/// Stores in `fd` a descriptor for poll(2), which is readable while events are pending for
/// `evs_dispatch` or the connection is lost. It belongs to the handle: do not read from it or close
/// it.
#[no_mangle]
pub unsafe extern "C" fn evs_fd_get(handle: evs_handle_t, fd: *mut c_int) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_evs::fd_get::<Callbacks>(handle, fd) })
}

/// Gets the context pointer of a handle.
///
/// Stores in `context` the pointer last set for the handle, or NULL if there is none; see
/// `evs_context_set`.
#[no_mangle]
pub unsafe extern "C" fn evs_context_get(handle: evs_handle_t, context: *mut *mut c_void) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_evs::context_get::<Callbacks>(handle, context) })
}

/// Sets the context pointer of a handle.
///
/// Associates `context` with the handle, so that callbacks can find the application's state with
/// `evs_context_get`. The library never dereferences or frees it.
#[no_mangle]
pub extern "C" fn evs_context_set(handle: evs_handle_t, context: *mut c_void) -> cs_error_t {
    cs_error_t::from_status(evensong_evs::context_set::<Callbacks>(handle, context))
}

/// Delivers pending events to their callbacks.
///
/// Runs the callbacks given to `evs_initialize` in the calling thread. `dispatch_types` selects how
/// many events are delivered and whether the call blocks. In an event loop, poll the descriptor
/// from `evs_fd_get` and use `CS_DISPATCH_ALL`.
///
/// A callback may call any function of this library, including `evs_finalize`. Dispatch promptly: a
/// large backlog blocks the senders, and a client that then stops reading is disconnected.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The call was to deliver one event without blocking, and none is pending.
/// - `CS_ERR_LIBRARY`: The connection is lost. Finalize the handle and connect again.
#[no_mangle]
pub extern "C-unwind" fn evs_dispatch(
    handle: evs_handle_t,
    dispatch_types: MaybeUninit<cs_dispatch_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let mode = match unsafe { number(dispatch_types) } {
        1 => Mode::One,
        2 => Mode::All,
        // Corosync's libevs had no CS_DISPATCH_ONE_NONBLOCKING, but clients built with the current headers can pass it.
        4 => Mode::OneNonblocking,
        // Any other value acts as blocking, as in corosync.
        _ => Mode::Blocking,
    };
    cs_error_t::from_status(evensong_evs::dispatch::<Callbacks>(handle, mode))
}

/// Joins message groups.
///
/// Subscribes the handle to the `group_cnt` entries of `groups`. `evs_dispatch` then delivers their
/// messages, and `evs_mcast_joined` sends to them. Other clients are not notified: configuration
/// changes report nodes, not processes.
///
/// # Errors
///
/// - `CS_ERR_TOO_MANY_GROUPS`: `group_cnt` exceeds 50.
/// - `CS_ERR_NO_RESOURCES`: The handle would be in more than 32766 groups.
#[no_mangle]
pub unsafe extern "C" fn evs_join(handle: evs_handle_t, groups: *const evs_group, group_cnt: usize) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_evs::join::<Callbacks>(handle, groups, group_cnt) })
}

/// Leaves message groups.
///
/// Reverses `evs_join` for the `group_cnt` entries of `groups`, in order.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: The handle is not in one of the groups. It has left those before that
///   entry, and none after it.
#[no_mangle]
pub unsafe extern "C" fn evs_leave(handle: evs_handle_t, groups: *const evs_group, group_cnt: usize) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_evs::leave::<Callbacks>(handle, groups, group_cnt) })
}

/// Multicasts a message to all joined groups.
///
/// Concatenates the `iov_len` buffers of `iovec` into one message and queues it for the groups
/// given to `evs_join`. Their members, including the sender, receive it in the order that
/// `guarantee` selects. The buffers may be reused when the call returns.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The sender is under backpressure and the message was not sent. Dispatch
///   pending events and retry.
/// - `CS_ERR_INVALID_PARAM`: The message exceeds 1 MiB minus 1024 bytes, or exceeds 1 MiB together
///   with a 48-byte header and 32 bytes per group.
#[no_mangle]
pub unsafe extern "C" fn evs_mcast_joined(
    handle: evs_handle_t,
    guarantee: MaybeUninit<evs_guarantee_t>,
    iovec: *const iovec,
    iov_len: c_uint,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized, and the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe {
        evensong_evs::mcast_joined::<Callbacks>(handle, number(guarantee), iovec, iov_len as usize)
    })
}

/// Multicasts a message to the given groups.
///
/// Works like `evs_mcast_joined`, but sends to the `group_cnt` entries of `groups`. The sender need
/// not have joined them, and receives the message only if it has.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The sender is under backpressure and the message was not sent. Dispatch
///   pending events and retry.
/// - `CS_ERR_INVALID_PARAM`: The message exceeds 1 MiB minus 1024 bytes, or exceeds 1 MiB together
///   with a 48-byte header and 32 bytes per group.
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
    // SAFETY: arguments of a C call are initialized, and the client passes NULL or valid pointers.
    cs_error_t::from_status(unsafe {
        evensong_evs::mcast_groups::<Callbacks>(handle, number(guarantee), groups, group_cnt, iovec, iov_len)
    })
}

/// Gets the local node id and the members of the ring.
///
/// Stores the local node's id in `local_nodeid`, and the node ids of the last reported
/// configuration in `member_list`. Either may be NULL. `member_list_entries` holds the capacity of
/// the list on entry, and the number of ids stored on return.
#[no_mangle]
pub unsafe extern "C" fn evs_membership_get(
    handle: evs_handle_t,
    local_nodeid: *mut c_uint,
    member_list: *mut c_uint,
    member_list_entries: *mut usize,
) -> cs_error_t {
    // SAFETY: the client passes NULL or valid pointers.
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

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
