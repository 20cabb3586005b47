//! The C entry points of `libquorum.so.4` (corosync 1). The implementation and the pointer rules are in
//! `ffi/quorum/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/quorum/shared")]

pub mod types;

use std::ffi::{c_int, c_uint, c_void};
use std::mem::MaybeUninit;
use std::sync::atomic::Ordering;

use evensong_proto::quorum::{Answer, Request};
use evensong_proto::Status;
use evensong_quorum::types::*;
use evensong_quorum::{ask, connect, Callbacks, Quorum};
use evensong_runtime::arguments::{self, output, to_result};
use evensong_runtime::control::{dispatch, Instance, FINALIZED_1 as FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};

/// The highest flag that `quorum_dispatch` accepts.
const FLAGS: cs_dispatch_flags_t = cs_dispatch_flags_t::CS_DISPATCH_BLOCKING;

/// Connects to the daemon and stores the new handle. `callbacks` may be NULL.
///
/// Returns `CS_ERR_TRY_AGAIN` if the daemon is not running.
#[no_mangle]
pub unsafe extern "C" fn quorum_initialize(
    handle: *mut quorum_handle_t,
    callbacks: *mut quorum_callbacks_t,
) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid callback structure.
    let call = unsafe { callbacks.as_ref() }.and_then(|callbacks| callbacks.quorum_notify_fn);
    let connect = || match connect(Callbacks::V0(call), std::ptr::null_mut()) {
        Ok((handle, _)) => Ok(handle),
        Err(Status::Library) => Err(Status::TryAgain),
        Err(error) => Err(error),
    };
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(handle, connect) })
}

include!("../../shared/src/entries.rs");

evensong_types::abi_alias!(quorum_initialize_so4 = quorum_initialize);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
