//! The C entry points of `libsam.so.4`, the Simple Availability Manager, which checks the health of a process and
//! restarts it.
//!
//! `sam_register` forks. The parent stays in that call as the supervisor, and the child returns and runs the
//! application.
//!
//! - `state`: the library's state in either process, and the calls that change it.
//! - `channel`: the socket and messages between the child and the supervisor.
//! - `supervisor`: the parent's loop.
//! - `health`: the child's thread for the health check callback.
//! - `cluster`: the supervisor's connections to the daemon.
//!
//! Pointer rules: each pointer argument is NULL or points to a valid value of its type for the duration of the call,
//! and output pointers are writable.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are at the top of this file")]

// Exports `cs_strerror` and the error code conversions.
extern crate evensong_corosync_common;

mod channel;
mod cluster;
mod health;
mod state;
mod supervisor;
pub mod types;

use std::ffi::{c_int, c_uint, c_void};
use std::mem::MaybeUninit;

use evensong_proto::Status;
use evensong_runtime::{catch_panics, guard};
use evensong_types::{cs_error_t, number};

use types::*;

/// Runs the body of an entry point with panics caught and thread cancellation disabled.
fn status(body: impl FnOnce() -> Result<(), Status>) -> cs_error_t {
    cs_error_t::from_status(guard(|| body().map_or_else(|error| error, |()| Status::Ok)))
}

/// Configures supervision of the calling process.
///
/// Call it once, then `sam_register` and `sam_start`. The process must then call `sam_hc_send` at
/// least every `time_interval` milliseconds; 0 disables that check. If it misses the interval, or
/// exits between `sam_start` and `sam_stop` or `sam_finalize`, `recovery_policy` applies.
///
/// Only the quorum and cmap policy flags need a running daemon.
///
/// # Errors
///
/// - `CS_ERR_BAD_HANDLE`: The function has already been called.
/// - `CS_ERR_INVALID_PARAM`: The policy has unknown flags, or not exactly one of quit and restart.
#[no_mangle]
pub extern "C" fn sam_initialize(
    time_interval: c_int,
    recovery_policy: MaybeUninit<sam_recovery_policy_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    status(|| state::initialize(time_interval, unsafe { number(recovery_policy) }))
}

/// Ends supervision.
///
/// Stops health checking like `sam_stop` and frees the stored data. The process keeps running and
/// cannot be supervised again.
///
/// # Errors
///
/// - `CS_ERR_BAD_HANDLE`: The library is not initialized, or already finalized.
#[no_mangle]
pub extern "C" fn sam_finalize() -> cs_error_t {
    status(state::finalize)
}

/// Forks a supervised process.
///
/// The call returns in the child, and again in each restarted child. The parent supervises them and
/// exits when a child has ended and is not to be restarted. Call the function before creating
/// threads, which do not survive the fork. Health checking begins with `sam_start`.
///
/// Unless it is NULL, `instance_id` receives the number of the child, starting at 1.
///
/// # Errors
///
/// - `CS_ERR_BAD_HANDLE`: `sam_initialize` has not been called, or the process has already
///   registered or finalized.
/// - `CS_ERR_LIBRARY`: The fork failed.
#[no_mangle]
pub unsafe extern "C" fn sam_register(instance_id: *mut c_uint) -> cs_error_t {
    status(|| {
        let instance = supervisor::register()?;
        if !instance_id.is_null() {
            // SAFETY: checked for NULL above, and otherwise writable.
            unsafe { instance_id.write(instance) };
        }
        Ok(())
    })
}

/// Starts health checking.
///
/// From now on, the process must send heartbeats with `sam_hc_send`, unless it has called
/// `sam_hc_callback_register`. With a quorum policy, the call blocks until the partition is
/// quorate.
///
/// # Errors
///
/// - `CS_ERR_BAD_HANDLE`: `sam_register` has not been called, health checking is running, or the
///   library is finalized.
#[no_mangle]
pub extern "C" fn sam_start() -> cs_error_t {
    status(state::start)
}

/// Stops health checking.
///
/// Until the next `sam_start`, no heartbeats are required, and the process is not restarted if it
/// exits.
///
/// # Errors
///
/// - `CS_ERR_BAD_HANDLE`: Health checking is not running.
#[no_mangle]
pub extern "C" fn sam_stop() -> cs_error_t {
    status(state::stop)
}

/// Sends a heartbeat to the supervisor.
///
/// Restarts the interval given to `sam_initialize`. The function may be called from a signal
/// handler.
///
/// # Errors
///
/// - `CS_ERR_BAD_HANDLE`: Health checking is not running; see `sam_start`.
#[no_mangle]
pub extern "C" fn sam_hc_send() -> cs_error_t {
    cs_error_t::from_status(catch_panics(|| state::heartbeat().map_or_else(|error| error, |()| Status::Ok)))
}

/// Registers a health check callback.
///
/// While health checking runs, a library thread calls `sam_hc_send` four times per interval and
/// `cb` once. If `cb` returns nonzero or blocks, the heartbeats stop and the recovery policy
/// applies. NULL removes the callback.
///
/// # Errors
///
/// - `CS_ERR_BAD_HANDLE`: `sam_register` has not been called, health checking is running, or the
///   library is finalized.
/// - `CS_ERR_INVALID_PARAM`: The interval is 0, or `cb` is NULL and no callback was ever
///   registered.
#[no_mangle]
pub extern "C" fn sam_hc_callback_register(cb: sam_hc_callback_t) -> cs_error_t {
    status(|| health::register(cb))
}

/// Sets the signal for a process that misses its heartbeat.
///
/// The supervisor sends `warn_signal` when the process first misses an interval, and SIGKILL when
/// it misses another. With a quorum policy, a loss of quorum counts like a missed interval. The
/// default signal is SIGTERM.
///
/// # Errors
///
/// - `CS_ERR_BAD_HANDLE`: The library is not initialized, or already finalized.
#[no_mangle]
pub extern "C" fn sam_warn_signal_set(warn_signal: c_int) -> cs_error_t {
    status(|| state::set_warn_signal(warn_signal))
}

/// Gets the size of the stored data.
///
/// Stores in `size` the number of bytes that `sam_data_restore` would copy: 0 if nothing is stored.
///
/// # Errors
///
/// - `CS_ERR_BAD_HANDLE`: The library is not initialized, or already finalized.
#[no_mangle]
pub unsafe extern "C" fn sam_data_getsize(size: *mut usize) -> cs_error_t {
    status(|| {
        if size.is_null() {
            return Err(Status::InvalidParam);
        }
        // SAFETY: checked for NULL above, and otherwise writable.
        state::with_data(|data| unsafe { size.write(data.len()) })
    })
}

/// Retrieves the stored data.
///
/// Copies the data that this or an earlier instance last gave to `sam_data_store` into `data`, a
/// buffer of `size` bytes.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: The buffer is smaller than `sam_data_getsize` reports.
/// - `CS_ERR_BAD_HANDLE`: The library is not initialized, or already finalized.
#[no_mangle]
pub unsafe extern "C" fn sam_data_restore(data: *mut c_void, size: usize) -> cs_error_t {
    status(|| {
        if data.is_null() {
            return Err(Status::InvalidParam);
        }
        state::with_data(|stored| {
            if size < stored.len() {
                return Err(Status::InvalidParam);
            }
            // SAFETY: the client's buffer is large enough, as checked above, and cannot overlap the library's copy.
            unsafe { std::ptr::copy_nonoverlapping(stored.as_ptr(), data.cast(), stored.len()) };
            Ok(())
        })?
    })
}

/// Stores data that survives a restart.
///
/// Replaces the stored data with `size` bytes from `data`; NULL clears it. The supervisor keeps it
/// in memory, and later instances read it with `sam_data_restore`.
///
/// # Errors
///
/// - `CS_ERR_NO_MEMORY`: The data could not be copied.
/// - `CS_ERR_BAD_HANDLE`: The library is not initialized, or already finalized.
#[no_mangle]
pub unsafe extern "C" fn sam_data_store(data: *const c_void, size: usize) -> cs_error_t {
    status(|| {
        let data = if data.is_null() || size == 0 {
            &[]
        } else if isize::try_from(size).is_err() {
            return Err(Status::NoMemory);
        } else {
            // SAFETY: the pointer is not NULL, so the client guarantees `size` readable bytes.
            unsafe { std::slice::from_raw_parts(data.cast::<u8>(), size) }
        };
        state::store(data)
    })
}

/// Marks the process as failed.
///
/// The supervisor kills the process without restarting it, and sets its state under
/// `resources.process` to `failed`, which the daemon's watchdog service acts on.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: The recovery policy lacks the cmap (corosync 1: confdb) flag.
/// - `CS_ERR_BAD_HANDLE`: The process has not called `sam_register`, or has called `sam_finalize`.
#[no_mangle]
pub extern "C" fn sam_mark_failed() -> cs_error_t {
    status(state::mark_failed)
}

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
