//! The C entry points of `libcpg.so.4`, the current closed process group library. This package also has the features
//! that only this version offers. The shared implementation and the pointer rules are in `ffi/cpg/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/cpg/shared")]

// Exports `cs_strerror` and the error code conversions.
extern crate evensong_corosync_common;

mod generation;
mod iteration;
pub mod types;

use std::ffi::{c_int, c_uint, c_void};
use std::mem::MaybeUninit;

use evensong_cpg::{group_of, output, Mode};
use evensong_proto::ids::GroupName;
use evensong_proto::{IterationKind, Status};
use evensong_runtime::guard;
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};
use libc::iovec;

use generation::Callbacks;
use types::*;

fn status(body: impl FnOnce() -> Status) -> cs_error_t {
    cs_error_t::from_status(guard(body))
}

/// Connects to the closed process group service.
///
/// Stores a new connection handle in `handle`. Join a group with `cpg_join`, receive its events
/// with `cpg_dispatch`, and close the connection with `cpg_finalize`. Any number of threads may use
/// one handle.
///
/// `callbacks` is copied; it and its members may be NULL. To receive ring membership changes too,
/// use `cpg_model_initialize`.
///
/// # Errors
///
/// - `CS_ERR_LIBRARY`: The daemon is not running.
/// - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
/// - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
#[no_mangle]
pub unsafe extern "C" fn cpg_initialize(handle: *mut cpg_handle_t, callbacks: *mut cpg_callbacks_t) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid callback structure.
    let callbacks = unsafe { callbacks.as_ref() }.map_or(Callbacks::default(), |given| Callbacks {
        deliver: given.cpg_deliver_fn,
        confchg: given.cpg_confchg_fn,
        totem_confchg: None,
    });
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::initialize(handle, callbacks, 0, 0, std::ptr::null_mut()) })
}

/// Connects to the closed process group service with extended callbacks.
///
/// Works like `cpg_initialize`, and also stores `context` for `cpg_context_get`. `model` must be
/// `CPG_MODEL_V1`. `model_data` is NULL or points to a `cpg_model_v1_data_t`, which is copied.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: The model or one of its flags is unknown.
/// - `CS_ERR_LIBRARY`: The daemon is not running.
/// - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
/// - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
#[no_mangle]
pub unsafe extern "C" fn cpg_model_initialize(
    handle: *mut cpg_handle_t,
    model: MaybeUninit<cpg_model_t>,
    model_data: *mut cpg_model_data_t,
    context: *mut c_void,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    if unsafe { number(model) } != cpg_model_t::CPG_MODEL_V1 as u32 {
        return cs_error_t::CS_ERR_INVALID_PARAM;
    }
    // SAFETY: the client passes NULL or the structure that this model selects.
    let data = unsafe { model_data.cast::<cpg_model_v1_data_t>().as_ref() };
    let callbacks = data.map_or(Callbacks::default(), |data| Callbacks {
        deliver: data.cpg_deliver_fn,
        confchg: data.cpg_confchg_fn,
        totem_confchg: data.cpg_totem_confchg_fn,
    });
    let flags = data.map_or(0, |data| data.flags);
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe {
        evensong_cpg::initialize(handle, callbacks, flags, CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF, context)
    })
}

/// Closes a connection to the closed process group service.
///
/// The process leaves the handle's group. The handle, its descriptor, its iterators and its buffers
/// from `cpg_zcb_alloc` become invalid, even if the daemon is unreachable. A `cpg_dispatch` in
/// progress returns `CS_ERR_BAD_HANDLE`.
#[no_mangle]
pub extern "C" fn cpg_finalize(handle: cpg_handle_t) -> cs_error_t {
    cs_error_t::from_status(evensong_cpg::finalize::<Callbacks>(handle))
}

/// Gets a file descriptor to poll for events.
///
/// Stores in `fd` a descriptor for poll(2), which is readable while events are pending for
/// `cpg_dispatch` or the connection is lost. It belongs to the handle: do not read from it or close
/// it.
#[no_mangle]
pub unsafe extern "C" fn cpg_fd_get(handle: cpg_handle_t, fd: *mut c_int) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::fd_get::<Callbacks>(handle, fd) })
}

/// Gets the size of the largest unfragmented message.
///
/// Stores the limit, in bytes, in `size`. `cpg_mcast_joined` sends larger messages in fragments,
/// and a process that joins between two fragments does not receive the message. Stay within the
/// limit where all members need identical state.
#[no_mangle]
pub unsafe extern "C" fn cpg_max_atomic_msgsize_get(handle: cpg_handle_t, size: *mut u32) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe {
        evensong_cpg::get::<Callbacks, _>(handle, size, |instance| instance.connection.max_atomic())
    })
}

/// Gets the context pointer of a handle.
///
/// Stores in `context` the pointer last set for the handle, or NULL if there is none; see
/// `cpg_context_set`.
#[no_mangle]
pub unsafe extern "C" fn cpg_context_get(handle: cpg_handle_t, context: *mut *mut c_void) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::context_get::<Callbacks>(handle, context) })
}

/// Sets the context pointer of a handle.
///
/// Associates `context` with the handle, so that callbacks can find the application's state with
/// `cpg_context_get`. The library never dereferences or frees it.
#[no_mangle]
pub extern "C" fn cpg_context_set(handle: cpg_handle_t, context: *mut c_void) -> cs_error_t {
    cs_error_t::from_status(evensong_cpg::context_set::<Callbacks>(handle, context))
}

/// Delivers pending events to their callbacks.
///
/// Runs the callbacks given to `cpg_initialize` in the calling thread. `dispatch_types` selects how
/// many events are delivered and whether the call blocks. In an event loop, poll the descriptor
/// from `cpg_fd_get` and use `CS_DISPATCH_ALL`.
///
/// A callback may call any function of this library, including `cpg_finalize`. Dispatch promptly: a
/// large backlog blocks the senders, and a client that then stops reading is disconnected.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The call was to deliver one event without blocking, and none is pending.
/// - `CS_ERR_LIBRARY`: The connection is lost. Finalize the handle and connect again.
#[no_mangle]
pub extern "C-unwind" fn cpg_dispatch(
    handle: cpg_handle_t,
    dispatch_types: MaybeUninit<cs_dispatch_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let mode = match unsafe { number(dispatch_types) } {
        1 => Mode::One,
        2 => Mode::All,
        4 => Mode::OneNonblocking,
        // Any other value acts as blocking, as in corosync.
        _ => Mode::Blocking,
    };
    cs_error_t::from_status(evensong_cpg::dispatch::<Callbacks>(handle, mode))
}

/// Joins a process group.
///
/// Adds the calling process to `group`, which is created if necessary. Every member, including the
/// new one, receives a configuration change through `cpg_dispatch`, at the same point in the order
/// of messages.
///
/// A handle is a member of at most one group, until `cpg_leave` or `cpg_finalize`.
///
/// # Errors
///
/// - `CS_ERR_EXIST`: The handle is already in a group, or the process is in this group through
///   another handle.
/// - `CS_ERR_TRY_AGAIN`: The daemon is not ready, or an earlier leave of this process has not been
///   delivered yet.
/// - `CS_ERR_NAME_TOO_LONG`: The group name is longer than `CPG_MAX_NAME_LENGTH`.
#[no_mangle]
pub unsafe extern "C" fn cpg_join(handle: cpg_handle_t, group: *const cpg_name) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::join::<Callbacks>(handle, group) })
}

/// Leaves a process group.
///
/// Removes the calling process from `group`. The handle receives the configuration change that
/// reports the leave, and no later event of the group. It can then call `cpg_join` again.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: The handle is not a member of this group.
/// - `CS_ERR_NAME_TOO_LONG`: The group name is longer than `CPG_MAX_NAME_LENGTH`.
#[no_mangle]
pub unsafe extern "C" fn cpg_leave(handle: cpg_handle_t, group: *const cpg_name) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::leave::<Callbacks>(handle, group) })
}

/// Multicasts a message to the joined group.
///
/// Concatenates the `iov_len` buffers of `iovec` into one message, which may be empty, and queues
/// it for all members of the group, including the sender. They receive it through `cpg_dispatch`,
/// in the order that `guarantee` selects. The buffers may be reused when the call returns.
///
/// A message above the limit of `cpg_max_atomic_msgsize_get` is fragmented and reassembled by the
/// library. Without a preceding `cpg_join`, an unfragmented message is dropped and the call
/// succeeds, as in corosync.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The sender is under backpressure and the message was not sent. Dispatch
///   pending events and retry.
/// - `CS_ERR_INTERRUPT`: The group's membership changed between two fragments, or the daemon
///   discarded the earlier fragments. Send the message again.
/// - `CS_ERR_TOO_BIG`: The message is 2 GiB or larger, or exceeds the daemon's reassembly limit.
/// - `CS_ERR_NOT_EXIST`: The message needs fragmentation and the handle is not in a group.
#[no_mangle]
pub unsafe extern "C" fn cpg_mcast_joined(
    handle: cpg_handle_t,
    guarantee: MaybeUninit<cpg_guarantee_t>,
    iovec: *const iovec,
    iov_len: c_uint,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized, and the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe {
        evensong_cpg::mcast_joined::<Callbacks>(handle, number(guarantee), iovec, iov_len as usize, None)
    })
}

/// Gets the members of a process group.
///
/// Stores the members of `groupName` in `member_list` and their number in `member_list_entries`.
/// The caller need not be a member, and an unknown group has no members.
///
/// `member_list` must hold `CPG_MEMBERS_MAX` entries, whatever the initial value of
/// `member_list_entries`. To list a larger group completely, use `cpg_iteration_initialize`.
///
/// # Errors
///
/// - `CS_ERR_NAME_TOO_LONG`: The group name is longer than `CPG_MAX_NAME_LENGTH`.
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
        evensong_cpg::membership::<Callbacks>(handle, groupName, member_list, member_list_entries, None)
    })
}

/// Gets the id of the local node.
///
/// Stores the id in `local_nodeid`. Together with the process id, it identifies the caller's own
/// messages and membership entries in the callbacks of `cpg_dispatch`.
#[no_mangle]
pub unsafe extern "C" fn cpg_local_get(handle: cpg_handle_t, local_nodeid: *mut c_uint) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::local_get::<Callbacks>(handle, local_nodeid) })
}

/// Gets the flow control state of a connection.
///
/// Stores `CPG_FLOW_CONTROL_ENABLED` in `flow_control_enabled` while the handle is under
/// backpressure, for example because a member of its group reads slowly. The state is only a hint:
/// always handle `CS_ERR_TRY_AGAIN` from `cpg_mcast_joined`.
#[no_mangle]
pub unsafe extern "C" fn cpg_flow_control_state_get(
    handle: cpg_handle_t,
    flow_control_enabled: *mut cpg_flow_control_state_t,
) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::flow_control::<Callbacks>(handle, flow_control_enabled) })
}

/// Allocates a zero-copy buffer.
///
/// Stores the address of `size` bytes of page-aligned memory in `buffer`. Send its contents with
/// `cpg_zcb_mcast_joined` on the same handle, any number of times, and release it with
/// `cpg_zcb_free`.
///
/// # Errors
///
/// - `CS_ERR_NO_MEMORY`: The memory could not be allocated.
#[no_mangle]
pub unsafe extern "C" fn cpg_zcb_alloc(handle: cpg_handle_t, size: usize, buffer: *mut *mut c_void) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::zcb_alloc::<Callbacks>(handle, size, buffer) })
}

/// Frees a zero-copy buffer.
///
/// Releases `buffer`. Messages already sent from it with `cpg_zcb_mcast_joined` are not affected.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: `buffer` was not returned by `cpg_zcb_alloc` for this handle, or was
///   already freed.
#[no_mangle]
pub extern "C" fn cpg_zcb_free(handle: cpg_handle_t, buffer: *mut c_void) -> cs_error_t {
    cs_error_t::from_status(evensong_cpg::zcb_free::<Callbacks>(handle, buffer))
}

/// Multicasts a message from a zero-copy buffer.
///
/// Sends the first `msg_len` bytes of `msg` like `cpg_mcast_joined`. The buffer may be reused when
/// the call returns.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The sender is under backpressure and the message was not sent. Dispatch
///   pending events and retry.
/// - `CS_ERR_INVALID_PARAM`: `msg` was not returned by `cpg_zcb_alloc` for this handle, or is
///   shorter than `msg_len`.
/// - `CS_ERR_TOO_BIG`: `msg_len` exceeds 1 MiB.
/// - `CS_ERR_NOT_EXIST`: The handle is not in a group.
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

/// Starts an iteration over process groups or their members.
///
/// Takes a snapshot of the entries that `iteration_type` selects, from all nodes, and stores an
/// iterator in `cpg_iteration_handle`. Read it with `cpg_iteration_next` and release it with
/// `cpg_iteration_finalize`.
///
/// `group` is required with `CPG_ITERATION_ONE_GROUP` and must be NULL otherwise. An unknown group
/// gives an empty iteration.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: `iteration_type` is unknown or does not match `group`.
/// - `CS_ERR_NO_RESOURCES`: The connection already has 32 iterators.
/// - `CS_ERR_NAME_TOO_LONG`: The group name is longer than `CPG_MAX_NAME_LENGTH`.
#[no_mangle]
pub unsafe extern "C" fn cpg_iteration_initialize(
    handle: cpg_handle_t,
    iteration_type: MaybeUninit<cpg_iteration_type_t>,
    group: *const cpg_name,
    cpg_iteration_handle: *mut cpg_iteration_handle_t,
) -> cs_error_t {
    status(|| {
        // SAFETY: the client passes NULL or a valid group name.
        let name = match unsafe { group_of(group) } {
            Err(Status::NameTooLong) => return Status::NameTooLong,
            other => other.ok(),
        };
        // SAFETY: arguments of a C call are initialized.
        let kind = iteration::kind(unsafe { number(iteration_type) });
        let begun = match (kind, name) {
            _ if cpg_iteration_handle.is_null() => return Status::InvalidParam,
            (Some(IterationKind::OneGroup), Some(name)) => iteration::begin(handle, IterationKind::OneGroup, &name),
            (None | Some(IterationKind::OneGroup), _) | (_, Some(_)) => return Status::InvalidParam,
            // The request always has a group name, so the kinds that take no group send an empty one.
            (Some(kind), None) => match GroupName::new(&[]) {
                Some(none) => iteration::begin(handle, kind, &none),
                None => return Status::Library,
            },
        };
        // SAFETY: checked for NULL above.
        unsafe { output(cpg_iteration_handle, begun) }
    })
}

/// Gets the next group or member of an iteration.
///
/// Stores the entry in `description` and advances `handle`, an iterator from
/// `cpg_iteration_initialize`.
///
/// # Errors
///
/// - `CS_ERR_NO_SECTIONS`: There are no more entries.
#[no_mangle]
pub unsafe extern "C" fn cpg_iteration_next(
    handle: cpg_iteration_handle_t,
    description: *mut cpg_iteration_description_t,
) -> cs_error_t {
    status(|| match description.is_null() {
        true => Status::InvalidParam,
        // SAFETY: checked for NULL.
        false => unsafe { output(description, iteration::next(handle)) },
    })
}

/// Ends an iteration over process groups.
///
/// Releases `handle`, an iterator from `cpg_iteration_initialize`. It need not have reached its
/// end.
#[no_mangle]
pub extern "C" fn cpg_iteration_finalize(handle: cpg_iteration_handle_t) -> cs_error_t {
    status(|| iteration::end(handle))
}

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
