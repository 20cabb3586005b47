//! The C entry points of `libvotequorum.so.6` (corosync 2.1.0 to 2.3.3). The implementation and the pointer rules are
//! in `ffi/votequorum/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/votequorum/shared")]

// Exports `cs_strerror` and the error code conversions.
extern crate evensong_corosync_common;

use std::ffi::{c_char, c_int, c_uint, c_void};
use std::mem::MaybeUninit;
use std::sync::atomic::Ordering;

use evensong_proto::ids::NodeId;
use evensong_proto::votequorum::Request;
use evensong_proto::Status;
use evensong_runtime::arguments::{self, output, to_result};
use evensong_runtime::control::{dispatch, Instance, FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};
use evensong_votequorum::early::votequorum_callbacks_t;
use evensong_votequorum::info::votequorum_info;
use evensong_votequorum::types::*;
use evensong_votequorum::{device, execute, info_of, Votequorum};

/// The highest flag that `votequorum_dispatch` accepts.
const FLAGS: cs_dispatch_flags_t = cs_dispatch_flags_t::CS_DISPATCH_ONE_NONBLOCKING;

/// Connects to the daemon and stores the new handle. `callbacks` may be NULL.
///
/// Returns `CS_ERR_LIBRARY` if votequorum is not the quorum provider.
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

include!("../../shared/src/entries.rs");
include!("../../shared/src/devices.rs");

/// Sends a quorum device heartbeat, stating whether the device votes for the local partition.
#[no_mangle]
pub unsafe extern "C" fn votequorum_qdevice_poll(
    handle: votequorum_handle_t,
    name: *const c_char,
    cast_vote: c_uint,
) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    status(|| execute(handle, Request::Poll { name: unsafe { device(name) }?, votes: cast_vote != 0, ring: None }))
}

evensong_types::abi_alias!(votequorum_initialize_so6 = votequorum_initialize);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
