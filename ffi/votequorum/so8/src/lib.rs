//! The C entry points of `libvotequorum.so.8` (corosync 2.4.2 and later). The implementation and the pointer rules are
//! in `ffi/votequorum/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/votequorum/shared")]

// Exports `cs_strerror` and the error code conversions.
extern crate evensong_corosync_common;

mod model;

use std::ffi::{c_char, c_int, c_uint, c_void};
use std::mem::MaybeUninit;
use std::sync::atomic::Ordering;

use evensong_proto::control::ControlAnswer;
use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::votequorum::{Answer, Request};
use evensong_proto::Status;
use evensong_runtime::arguments::{self, output, to_result};
use evensong_runtime::control::{dispatch, Instance, FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};
use evensong_votequorum::callbacks::votequorum_callbacks_t;
use evensong_votequorum::info::votequorum_info;
use evensong_votequorum::ring::votequorum_ring_id_t;
use evensong_votequorum::types::*;
use evensong_votequorum::{device, execute, info_of, Callbacks, Votequorum};
pub use model::*;

/// The highest flag that `votequorum_dispatch` accepts.
const FLAGS: cs_dispatch_flags_t = cs_dispatch_flags_t::CS_DISPATCH_ONE_NONBLOCKING;

/// Connects to the votequorum service.
///
/// Stores a new connection handle in `handle`; close it with `votequorum_finalize`. `callbacks` is
/// copied and may be NULL. The callbacks run only after `votequorum_trackstart`.
///
/// # Errors
///
/// - `CS_ERR_LIBRARY`: The daemon is not running, or votequorum is not its quorum provider.
/// - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
/// - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
#[no_mangle]
pub unsafe extern "C" fn votequorum_initialize(
    handle: *mut votequorum_handle_t,
    callbacks: *mut votequorum_callbacks_t,
) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid callback structure.
    let callbacks = unsafe { callbacks.as_ref() }.copied().unwrap_or_default();
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(handle, || Instance::<Votequorum>::initialize(callbacks.into())) })
}

/// Connects to the votequorum service, with a callback for the extra information of quorum devices.
///
/// Works like `votequorum_initialize`. `model` is copied and may be NULL. Set its field `model` to
/// `VOTEQUORUM_MODEL_V1`; as in corosync, the value is not checked.
///
/// # Errors
///
/// - `CS_ERR_LIBRARY`: The daemon is not running, or votequorum is not its quorum provider.
/// - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
/// - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
#[no_mangle]
pub unsafe extern "C" fn votequorum_model_initialize(
    handle: *mut votequorum_handle_t,
    model: *const votequorum_model_v1_data_t,
) -> cs_error_t {
    let callbacks = match model.is_null() {
        true => votequorum_callbacks_t::default().into(),
        // SAFETY: `model` is not NULL, so it points to the structure. As in corosync, its first field is not read, so
        // an invalid enum value there is harmless.
        false => unsafe {
            let common = votequorum_callbacks_t {
                votequorum_quorum_notify_fn: (*model).votequorum_quorum_notify_fn,
                votequorum_expectedvotes_notify_fn: (*model).votequorum_expectedvotes_notify_fn,
                votequorum_nodelist_notify_fn: (*model).votequorum_nodelist_notify_fn,
            };
            Callbacks { extra: (*model).votequorum_qdevice_extra_info_fn, ..common.into() }
        },
    };
    let connect = || {
        let new = Instance::<Votequorum>::initialize(callbacks)?;
        // The daemon sends extra information events only to clients that have requested such information, so make one
        // request now. A refusal serves that purpose too, but a request that may not have arrived does not.
        if let Some(Err(error @ (Status::Library | Status::TryAgain | Status::NoMemory))) =
            callbacks.extra.map(|_| extra_info_of(new, 0))
        {
            Instance::<Votequorum>::finalize(new);
            return Err(error);
        }
        Ok(new)
    };
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(handle, connect) })
}

fn extra_info_of(handle: votequorum_handle_t, node: u32) -> Result<Vec<u8>, Status> {
    match Instance::<Votequorum>::get(handle)?.ask(Request::ExtraInfo { node: NodeId(node) })? {
        Some(ControlAnswer::Votequorum(Answer::ExtraInfo { info }))
            if info.len() <= VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE =>
        {
            Ok(info)
        }
        _ => Err(Status::Library),
    }
}

/// Gets the extra information of a node's quorum device.
///
/// Copies what `nodeid` (0: the local node) has set with `votequorum_set_qdevice_extra_info` to
/// `extra_info`, which must hold `VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE` bytes, and stores its
/// length in `ei_size`. The length is 0 if there is none.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: The node is unknown.
/// - `CS_ERR_ACCESS`: The quorum options do not allow a device.
#[no_mangle]
pub unsafe extern "C" fn votequorum_get_qdevice_extra_info(
    handle: votequorum_handle_t,
    nodeid: c_uint,
    ei_size: *mut u32,
    extra_info: *mut c_void,
) -> cs_error_t {
    let copy = || {
        let target = std::ptr::NonNull::new(extra_info).ok_or(Status::InvalidParam)?;
        let info = extra_info_of(handle, nodeid)?;
        // SAFETY: the client's buffer must hold the maximum size, and `extra_info_of` has checked the length.
        unsafe { target.cast::<u8>().as_ptr().copy_from_nonoverlapping(info.as_ptr(), info.len()) };
        Ok(info.len() as u32)
    };
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(ei_size, copy) })
}

/// Sets the extra information of the local quorum device.
///
/// Sends `ei_size` bytes at `extra_info` to all members, and later to nodes that join. NULL or a
/// size of 0 removes the information, as does `votequorum_qdevice_unregister`. Members that run
/// corosync 3.1 discard it with a warning.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: `ei_size` exceeds `VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE`.
/// - `CS_ERR_NOT_EXIST`: No device is registered on this node.
/// - `CS_ERR_ACCESS`: The quorum options do not allow a device.
#[no_mangle]
pub unsafe extern "C" fn votequorum_set_qdevice_extra_info(
    handle: votequorum_handle_t,
    ei_size: u32,
    extra_info: *const c_void,
) -> cs_error_t {
    status(|| {
        let info = match ei_size as usize {
            _ if extra_info.is_null() => Vec::new(),
            // SAFETY: the client guarantees `len` readable bytes at `extra_info`.
            len @ ..=VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE => unsafe {
                std::slice::from_raw_parts(extra_info.cast::<u8>(), len).to_vec()
            },
            _ => return Err(Status::InvalidParam),
        };
        execute(handle, Request::SetExtraInfo { info })
    })
}

include!("../../shared/src/entries.rs");
include!("../../shared/src/devices.rs");
include!("../../shared/src/poll.rs");

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
