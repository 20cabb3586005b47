//! The C entry points of `libquorum.so.5` (corosync 2 and 3). The implementation and the pointer rules are in
//! `ffi/quorum/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/quorum/shared")]

// Exports `cs_strerror` and the error code conversions.
extern crate evensong_corosync_common;

use std::ffi::{c_int, c_uint, c_void};
use std::mem::MaybeUninit;
use std::sync::atomic::Ordering;

use evensong_proto::quorum::{Answer, Request};
use evensong_proto::Status;
use evensong_quorum::model::*;
use evensong_quorum::types::*;
use evensong_quorum::{ask, connect, Callbacks, Quorum};
use evensong_runtime::arguments::{self, output, required, store, to_result};
use evensong_runtime::control::{dispatch, Instance, FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};

/// The highest flag that `quorum_dispatch` accepts.
const FLAGS: cs_dispatch_flags_t = cs_dispatch_flags_t::CS_DISPATCH_ONE_NONBLOCKING;

/// Connects to the quorum service.
///
/// Stores a new connection handle in `handle`, and `QUORUM_SET` or `QUORUM_FREE` in `quorum_type`.
/// `callbacks` and `quorum_type` may be NULL.
///
/// Query the state with `quorum_getquorate` or subscribe with `quorum_trackstart`, and close the
/// connection with `quorum_finalize`.
///
/// # Errors
///
/// - `CS_ERR_LIBRARY`: The daemon is not running.
/// - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
/// - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
#[no_mangle]
pub unsafe extern "C" fn quorum_initialize(
    handle: *mut quorum_handle_t,
    callbacks: *mut quorum_callbacks_t,
    quorum_type: *mut u32,
) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid callback structure.
    let call = unsafe { callbacks.as_ref() }.and_then(|callbacks| callbacks.quorum_notify_fn);
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { initialize(handle, Callbacks::V0(call), quorum_type, std::ptr::null_mut()) }
}

/// Connects to the quorum service with extended callbacks.
///
/// Works like `quorum_initialize`, and also sets the pointer that `quorum_context_get` returns to
/// `context`. `model_data` is NULL or points to the structure that `model` selects:
/// `quorum_model_v0_data_t`, or `quorum_model_v1_data_t`, which also reports the nodes that joined
/// and left.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: `model` is unknown.
/// - `CS_ERR_LIBRARY`: The daemon is not running.
/// - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
/// - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
#[no_mangle]
pub unsafe extern "C" fn quorum_model_initialize(
    handle: *mut quorum_handle_t,
    model: MaybeUninit<quorum_model_t>,
    model_data: *mut quorum_model_data_t,
    quorum_type: *mut u32,
    context: *mut c_void,
) -> cs_error_t {
    const V0: u32 = quorum_model_t::QUORUM_MODEL_V0 as u32;
    const V1: u32 = quorum_model_t::QUORUM_MODEL_V1 as u32;
    // SAFETY: arguments of a C call are initialized.
    let callbacks = match unsafe { number(model) } {
        V0 => {
            // SAFETY: the client passes NULL or the structure that this model selects.
            let data = unsafe { model_data.cast::<quorum_model_v0_data_t>().as_ref() };
            Callbacks::V0(data.and_then(|data| data.quorum_notify_fn))
        }
        V1 => {
            // SAFETY: as above.
            let data = unsafe { model_data.cast::<quorum_model_v1_data_t>().as_ref() };
            data.map_or(Callbacks::V1(None, None), |data| Callbacks::V1(data.quorum_notify_fn, data.nodelist_notify_fn))
        }
        _ => return cs_error_t::CS_ERR_INVALID_PARAM,
    };
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { initialize(handle, callbacks, quorum_type, context) }
}

/// # Safety
/// `handle` and `quorum_type` are NULL or writable.
unsafe fn initialize(
    handle: *mut quorum_handle_t,
    callbacks: Callbacks,
    quorum_type: *mut u32,
    context: *mut c_void,
) -> cs_error_t {
    status(|| {
        let out = required(handle)?;
        let (made, provider) = connect(callbacks, context)?;
        // SAFETY: the caller guarantees that the pointers are valid.
        unsafe {
            store(out, made);
            store(quorum_type, provider as u32);
        }
        Ok(())
    })
}

include!("../../shared/src/entries.rs");

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
