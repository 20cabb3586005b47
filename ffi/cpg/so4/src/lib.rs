//! `libcpg.so.4`: closed process groups, entry points only. What they do, and the rules for
//! pointers, is in `ffi/cpg/shared`; what only this generation has is here.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/cpg/shared")]

mod generation;
mod iteration;
pub mod types;

use std::ffi::{c_int, c_uint, c_void};
use std::mem::MaybeUninit;

use evensong_cpg::{answer, group_of, Extent};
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

/// Connects to the daemon and stores the new handle. `callbacks` and its members may be NULL.
#[no_mangle]
pub unsafe extern "C" fn cpg_initialize(handle: *mut cpg_handle_t, callbacks: *mut cpg_callbacks_t) -> cs_error_t {
    // SAFETY: NULL or the callbacks.
    let callbacks = unsafe { callbacks.as_ref() }.map_or(Callbacks::default(), |given| Callbacks {
        deliver: given.cpg_deliver_fn,
        confchg: given.cpg_confchg_fn,
        totem_confchg: None,
    });
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::initialize(handle, callbacks, 0, 0, std::ptr::null_mut()) })
}

/// Connects to the daemon, stores the new handle and sets its context pointer. `model_data` is NULL
/// or points to the structure that `model` selects.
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
    // SAFETY: NULL or, for this model, a struct of this type.
    let data = unsafe { model_data.cast::<cpg_model_v1_data_t>().as_ref() };
    let callbacks = data.map_or(Callbacks::default(), |data| Callbacks {
        deliver: data.cpg_deliver_fn,
        confchg: data.cpg_confchg_fn,
        totem_confchg: data.cpg_totem_confchg_fn,
    });
    let flags = data.map_or(0, |data| data.flags);
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe {
        evensong_cpg::initialize(handle, callbacks, flags, CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF, context)
    })
}

/// Closes the connection and invalidates the handle and its iterators.
#[no_mangle]
pub extern "C" fn cpg_finalize(handle: cpg_handle_t) -> cs_error_t {
    cs_error_t::from_status(evensong_cpg::finalize::<Callbacks>(handle))
}

/// Gets a descriptor for `poll`, which is readable while events are pending for `cpg_dispatch` or
/// the connection is lost. Do not read from it or close it.
#[no_mangle]
pub unsafe extern "C" fn cpg_fd_get(handle: cpg_handle_t, fd: *mut c_int) -> cs_error_t {
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::fd_get::<Callbacks>(handle, fd) })
}

/// Gets the size of the largest message that the library sends without fragmenting it, in bytes.
#[no_mangle]
pub unsafe extern "C" fn cpg_max_atomic_msgsize_get(handle: cpg_handle_t, size: *mut u32) -> cs_error_t {
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe {
        evensong_cpg::get::<Callbacks, _>(handle, size, |instance| instance.connection.max_atomic())
    })
}

/// Gets the handle's context pointer.
#[no_mangle]
pub unsafe extern "C" fn cpg_context_get(handle: cpg_handle_t, context: *mut *mut c_void) -> cs_error_t {
    // SAFETY: the program's pointer.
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
    let extent = match unsafe { number(dispatch_types) } {
        1 => Extent::One,
        2 => Extent::All,
        4 => Extent::OneNonblocking,
        // Any other acts as blocking, as in the original.
        _ => Extent::Blocking,
    };
    cs_error_t::from_status(evensong_cpg::dispatch::<Callbacks>(handle, extent))
}

/// Joins a group. A handle can be a member of one group at a time.
#[no_mangle]
pub unsafe extern "C" fn cpg_join(handle: cpg_handle_t, group: *const cpg_name) -> cs_error_t {
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::join::<Callbacks>(handle, group) })
}

/// Leaves a group.
#[no_mangle]
pub unsafe extern "C" fn cpg_leave(handle: cpg_handle_t, group: *const cpg_name) -> cs_error_t {
    // SAFETY: the program's pointer.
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
    iov_len: c_uint,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized; the program's pointer.
    cs_error_t::from_status(unsafe {
        evensong_cpg::mcast_joined::<Callbacks>(handle, number(guarantee), iovec, iov_len as usize, None)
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
    // SAFETY: the program's pointers.
    cs_error_t::from_status(unsafe {
        evensong_cpg::membership::<Callbacks>(handle, groupName, member_list, member_list_entries, None)
    })
}

/// Gets the id of the local node.
#[no_mangle]
pub unsafe extern "C" fn cpg_local_get(handle: cpg_handle_t, local_nodeid: *mut c_uint) -> cs_error_t {
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::local_get::<Callbacks>(handle, local_nodeid) })
}

/// Gets the flow control state, which is enabled while a slow member blocks the group's senders.
#[no_mangle]
pub unsafe extern "C" fn cpg_flow_control_state_get(
    handle: cpg_handle_t,
    flow_control_enabled: *mut cpg_flow_control_state_t,
) -> cs_error_t {
    // SAFETY: the program's pointer.
    cs_error_t::from_status(unsafe { evensong_cpg::flow_control::<Callbacks>(handle, flow_control_enabled) })
}

/// Allocates a page-aligned buffer for `cpg_zcb_mcast_joined`.
#[no_mangle]
pub unsafe extern "C" fn cpg_zcb_alloc(handle: cpg_handle_t, size: usize, buffer: *mut *mut c_void) -> cs_error_t {
    // SAFETY: the program's pointer.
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

/// Starts an iteration over groups or members. `group` is required with `CPG_ITERATION_ONE_GROUP`
/// and must be NULL otherwise.
#[no_mangle]
pub unsafe extern "C" fn cpg_iteration_initialize(
    handle: cpg_handle_t,
    iteration_type: MaybeUninit<cpg_iteration_type_t>,
    group: *const cpg_name,
    cpg_iteration_handle: *mut cpg_iteration_handle_t,
) -> cs_error_t {
    status(|| {
        // SAFETY: NULL or a name.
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
            (Some(kind), None) => match GroupName::new(&[]) {
                Some(none) => iteration::begin(handle, kind, &none),
                None => return Status::Library,
            },
        };
        // SAFETY: checked for NULL above.
        unsafe { answer(cpg_iteration_handle, begun) }
    })
}

/// Gets the next entry of an iteration.
///
/// Returns `CS_ERR_NO_SECTIONS` after the last entry.
#[no_mangle]
pub unsafe extern "C" fn cpg_iteration_next(
    handle: cpg_iteration_handle_t,
    description: *mut cpg_iteration_description_t,
) -> cs_error_t {
    status(|| match description.is_null() {
        true => Status::InvalidParam,
        // SAFETY: checked for NULL.
        false => unsafe { answer(description, iteration::next(handle)) },
    })
}

/// Ends an iteration and invalidates its handle.
#[no_mangle]
pub extern "C" fn cpg_iteration_finalize(handle: cpg_iteration_handle_t) -> cs_error_t {
    status(|| iteration::end(handle))
}

#[cfg(not(any(test, feature = "unversioned")))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
