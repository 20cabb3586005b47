//! `libvotequorum.so.8` of corosync 2.4.2 and later: votes, and quorum devices; entry points only. What they do, and the
//! rules for pointers, is in `ffi/votequorum/shared`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/votequorum/shared")]

use std::ffi::{c_char, c_int, c_uint, c_void};
use std::mem::MaybeUninit;
use std::sync::atomic::Ordering;

use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::votequorum::Request;
use evensong_proto::Status;
use evensong_runtime::arguments::{self, answer, done};
use evensong_runtime::control::{dispatch, Instance, FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};
use evensong_votequorum::callbacks::votequorum_callbacks_t;
use evensong_votequorum::info::votequorum_info;
use evensong_votequorum::ring::votequorum_ring_id_t;
use evensong_votequorum::types::*;
use evensong_votequorum::{device, info_of, tell, Votequorum};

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
    // SAFETY: NULL or the callbacks.
    let callbacks = unsafe { callbacks.as_ref() }.copied().unwrap_or_default();
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe { answer(handle, || Instance::<Votequorum>::initialize(callbacks.into())) })
}

include!("../../shared/src/entries.rs");
include!("../../shared/src/devices.rs");
include!("../../shared/src/poll.rs");

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
