//! `libpload.so.4`, the load generator library of corosync 1. It starts a test in which every node sends messages and
//! logs the throughput.
//!
//! Pointer rules: each pointer argument is NULL or points to a valid value of its type for the duration of the call,
//! and output pointers are writable.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are at the top of this file")]

use std::ffi::{c_int, c_uint};
use std::thread::LocalKey;

use evensong_connection::Service;
use evensong_proto::control::ControlEvent;
use evensong_proto::pload::Request;
use evensong_proto::Status;
use evensong_runtime::arguments::{output, status, to_result};
use evensong_runtime::control::{DispatchState, Instance, Library};
use evensong_runtime::{guard, DispatchSlots, Handles};
use evensong_types::openais;

/// Connection handle from `pload_initialize`. 0 is never valid.
pub type pload_handle_t = u64;

/// Result of a call.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum pload_error_t {
    /// The call succeeded.
    PLOAD_OK = 1,
    /// The connection was lost, or an internal error occurred.
    PLOAD_ERR_LIBRARY = 2,
    /// The operation timed out.
    PLOAD_ERR_TIMEOUT = 5,
    /// Temporary failure; the same call may succeed later.
    PLOAD_ERR_TRY_AGAIN = 6,
    /// An argument is invalid.
    PLOAD_ERR_INVALID_PARAM = 7,
    /// Out of memory.
    PLOAD_ERR_NO_MEMORY = 8,
    /// The handle is unknown or finalized.
    PLOAD_ERR_BAD_HANDLE = 9,
    /// Permission denied.
    PLOAD_ERR_ACCESS = 11,
    /// The object does not exist.
    PLOAD_ERR_NOT_EXIST = 12,
    /// The object already exists.
    PLOAD_ERR_EXIST = 14,
    /// A node in the ring does not support the call.
    PLOAD_ERR_NOT_SUPPORTED = 20,
    /// Refused for security reasons.
    PLOAD_ERR_SECURITY = 29,
    /// More groups than allowed.
    PLOAD_ERR_TOO_MANY_GROUPS = 30,
}

impl pload_error_t {
    /// Converts a status to the closest code in this enum.
    fn from_status(status: Status) -> pload_error_t {
        match openais::error_number(status.code()) {
            1 => pload_error_t::PLOAD_OK,
            5 => pload_error_t::PLOAD_ERR_TIMEOUT,
            6 => pload_error_t::PLOAD_ERR_TRY_AGAIN,
            7 => pload_error_t::PLOAD_ERR_INVALID_PARAM,
            8 => pload_error_t::PLOAD_ERR_NO_MEMORY,
            9 => pload_error_t::PLOAD_ERR_BAD_HANDLE,
            11 => pload_error_t::PLOAD_ERR_ACCESS,
            12 => pload_error_t::PLOAD_ERR_NOT_EXIST,
            14 => pload_error_t::PLOAD_ERR_EXIST,
            20 => pload_error_t::PLOAD_ERR_NOT_SUPPORTED,
            29 => pload_error_t::PLOAD_ERR_SECURITY,
            30 => pload_error_t::PLOAD_ERR_TOO_MANY_GROUPS,
            _ => pload_error_t::PLOAD_ERR_LIBRARY,
        }
    }
}

/// Placeholder: libpload has no callbacks.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct pload_callbacks_t {
    /// Unused.
    pub callback: c_int,
}

struct Pload;

static HANDLES: Handles<Instance<Pload>> = Handles::new();

thread_local! {
    static SLOTS: DispatchSlots<DispatchState<Pload>> = const { DispatchSlots::new() };
}

impl Library for Pload {
    const SERVICE: Service = Service::Pload;
    type State = ();
    type Call = ();
    type Held = ();

    fn handles() -> &'static Handles<Instance<Pload>> {
        &HANDLES
    }

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Pload>>> {
        &SLOTS
    }

    fn call(_: &Instance<Pload>, _: ControlEvent) -> Option<((), Box<()>)> {
        None
    }
}

/// Connects to the daemon and stores the new handle. `callbacks` may be NULL.
///
/// Returns `PLOAD_ERR_TRY_AGAIN` if the daemon is not running.
#[no_mangle]
pub unsafe extern "C" fn pload_initialize(
    handle: *mut pload_handle_t,
    callbacks: *mut pload_callbacks_t,
) -> pload_error_t {
    let _ = callbacks;
    // A connection attempt gives `CS_ERR_LIBRARY` if the daemon is not running.
    let absent = |error| if error == Status::Library { Status::TryAgain } else { error };
    let connect = || Instance::<Pload>::initialize(()).map_err(absent);
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    pload_error_t::from_status(status(|| unsafe { output(handle, connect) }))
}

/// Closes the connection and invalidates the handle. A running test continues.
#[no_mangle]
pub extern "C" fn pload_finalize(handle: pload_handle_t) -> pload_error_t {
    pload_error_t::from_status(guard(|| Instance::<Pload>::finalize(handle)))
}

/// Gets a descriptor for `poll`, which becomes readable when the connection is lost.
#[no_mangle]
pub unsafe extern "C" fn pload_fd_get(handle: pload_handle_t, fd: *mut c_int) -> pload_error_t {
    let descriptor = || Ok(Instance::<Pload>::get(handle)?.connection.fd());
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    pload_error_t::from_status(status(|| unsafe { output(fd, descriptor) }))
}

/// Makes every node send `msg_count` messages of `msg_size` bytes, and returns when the test starts.
/// The largest `msg_size` is 1000000. Each node logs the duration and the throughput. `code` has no
/// effect on the test.
///
/// Returns `PLOAD_ERR_NOT_SUPPORTED` if the ring includes a corosync node, because corosync's
/// daemon would exit after the test.
#[no_mangle]
pub extern "C" fn pload_start(handle: pload_handle_t, code: c_uint, msg_count: c_uint, msg_size: c_uint) -> c_uint {
    let _ = code;
    let start = Request::Start { count: msg_count, size: msg_size };
    pload_error_t::from_status(status(|| to_result(Instance::<Pload>::get(handle)?.execute(start)))) as c_uint
}

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
