//! The C entry points of `libvotequorum.so.5` (corosync 2.0). The implementation and the pointer rules are in
//! `ffi/votequorum/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/votequorum/shared")]

// Exports `cs_strerror` and the error code conversions.
extern crate evensong_corosync_common;

pub mod types;

use std::ffi::{c_int, c_uint, c_void};
use std::mem::MaybeUninit;
use std::sync::atomic::Ordering;

use evensong_proto::ids::NodeId;
use evensong_proto::votequorum::Request;
use evensong_proto::Status;
use evensong_runtime::arguments::{self, output, to_result};
use evensong_runtime::control::{dispatch, Instance, FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};
use evensong_votequorum::early::votequorum_callbacks_t;
use evensong_votequorum::types::*;
use evensong_votequorum::{execute, info_of, Votequorum};
use types::votequorum_info;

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

/// Gets vote and quorum information for a node (0: the local node).
#[no_mangle]
pub unsafe extern "C" fn votequorum_getinfo(
    handle: votequorum_handle_t,
    nodeid: c_uint,
    info: *mut votequorum_info,
) -> cs_error_t {
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(info, || info_of(handle, nodeid).map(votequorum_info::from)) })
}

/// Sets the votes of a node; 0 is the quorum device.
#[no_mangle]
pub extern "C" fn votequorum_setvotes(handle: votequorum_handle_t, nodeid: c_uint, votes: c_uint) -> cs_error_t {
    status(|| execute(handle, Request::SetVotes { node: NodeId(nodeid), votes }))
}

evensong_types::abi_alias!(votequorum_initialize_so5 = votequorum_initialize);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
