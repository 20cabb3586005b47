//! The C entry points of `libvotequorum.so.7` (corosync 2.3.4 to 2.4.1). The implementation and the pointer rules are
//! in `ffi/votequorum/shared`.
//!
//! Upstream used two callback ABIs under this soname; see `release.rs`. The signatures here are those of corosync 2.4.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/votequorum/shared")]

// Exports `cs_strerror` and the error code conversions.
extern crate evensong_corosync_common;

pub mod early;
mod release;

use std::ffi::{c_char, c_int, c_uint, c_void};
use std::mem::MaybeUninit;
use std::sync::atomic::Ordering;

use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::votequorum::Request;
use evensong_proto::Status;
use evensong_runtime::arguments::{self, output, to_result};
use evensong_runtime::control::{dispatch, Instance, FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};
use evensong_votequorum::callbacks::votequorum_callbacks_t;
use evensong_votequorum::info::votequorum_info;
use evensong_votequorum::ring::votequorum_ring_id_t;
use evensong_votequorum::types::*;
use evensong_votequorum::{device, execute, info_of, Votequorum};
use release::Kind;

/// The highest flag that `votequorum_dispatch` accepts.
const FLAGS: cs_dispatch_flags_t = cs_dispatch_flags_t::CS_DISPATCH_ONE_NONBLOCKING;

/// Connects to the daemon and stores the new handle. `callbacks` may be NULL.
///
/// Returns `CS_ERR_LIBRARY` if votequorum is not the quorum provider, and `CS_ERR_NOT_SUPPORTED` if
/// `EVENSONG_VOTEQUORUM7_RELEASE` is invalid.
#[no_mangle]
pub unsafe extern "C" fn votequorum_initialize(
    handle: *mut votequorum_handle_t,
    callbacks: *mut votequorum_callbacks_t,
) -> cs_error_t {
    let Some(kind) = release::kind() else { return cs_error_t::CS_ERR_NOT_SUPPORTED };
    // SAFETY: the client passes valid pointers, and the environment variable gives the callback type.
    unsafe { initialize(handle, callbacks, kind) }
}

unsafe fn initialize(
    handle: *mut votequorum_handle_t,
    callbacks: *mut votequorum_callbacks_t,
    kind: Kind,
) -> cs_error_t {
    // SAFETY: `callbacks` is NULL or points to the callback structure that `kind` selects.
    let callbacks = unsafe {
        match kind {
            Kind::Early => {
                callbacks.cast::<early::votequorum_callbacks_t>().as_ref().copied().unwrap_or_default().into()
            }
            Kind::Current => callbacks.as_ref().copied().unwrap_or_default().into(),
        }
    };
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(handle, || Instance::<Votequorum>::initialize(callbacks)) })
}

include!("../../shared/src/entries.rs");
include!("../../shared/src/devices.rs");
include!("../../shared/src/poll.rs");

evensong_types::abi_alias!(votequorum_initialize_2_3 = initialize, Kind::Early);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
