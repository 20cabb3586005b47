//! `libsam.so.4`: a process that is watched and started again; entry points only.
//!
//! `sam_register` splits the process: the parent stays inside and watches, the child returns and does
//! the work. What both know of each other is in `state`, what they say in `line`; `watch` is the parent,
//! `health` the child's thread for health checks, `cluster` what the daemon is asked.
//!
//! Rules for pointers: a pointer is NULL or leads to what its type says, readable and, where the
//! function answers through it, writable, for the time of the call.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in the head of this file")]

mod cluster;
mod health;
mod line;
mod state;
pub mod types;
mod watch;

use std::ffi::{c_int, c_uint, c_void};
use std::mem::MaybeUninit;

use evensong_proto::Status;
use evensong_runtime::{guard, guard_quick};
use evensong_types::{cs_error_t, number};

use types::*;

/// Runs the body of an entry point inside the guard.
fn status(body: impl FnOnce() -> Result<(), Status>) -> cs_error_t {
    cs_error_t::from_status(guard(|| body().map_or_else(|error| error, |()| Status::Ok)))
}

/// Sets the recovery policy and the health check interval: the process must send a heartbeat every
/// `time_interval` milliseconds (0: no heartbeats). May be called once per process.
#[no_mangle]
pub extern "C" fn sam_initialize(
    time_interval: c_int,
    recovery_policy: MaybeUninit<sam_recovery_policy_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    status(|| state::initialize(time_interval, unsafe { number(recovery_policy) }))
}

/// Ends supervision. The process keeps running and cannot be supervised again.
#[no_mangle]
pub extern "C" fn sam_finalize() -> cs_error_t {
    status(state::finalize)
}

/// Forks a supervised child. The call returns in that child, and again in each restarted child; the
/// parent exits with the last child. `instance_id`, if not NULL, receives the instance number,
/// starting at 1.
#[no_mangle]
pub unsafe extern "C" fn sam_register(instance_id: *mut c_uint) -> cs_error_t {
    status(|| {
        let instance = watch::register()?;
        if !instance_id.is_null() {
            // SAFETY: not NULL, so writable.
            unsafe { instance_id.write(instance) };
        }
        Ok(())
    })
}

/// Starts health checking. With a quorum policy, waits for quorum first.
#[no_mangle]
pub extern "C" fn sam_start() -> cs_error_t {
    status(state::start)
}

/// Stops health checking.
#[no_mangle]
pub extern "C" fn sam_stop() -> cs_error_t {
    status(state::stop)
}

/// Sends a heartbeat. May be called from a signal handler.
#[no_mangle]
pub extern "C" fn sam_hc_send() -> cs_error_t {
    cs_error_t::from_status(guard_quick(|| state::sign().map_or_else(|error| error, |()| Status::Ok)))
}

/// Makes a library thread send the heartbeats for as long as `cb` returns 0.
#[no_mangle]
pub extern "C" fn sam_hc_callback_register(cb: sam_hc_callback_t) -> cs_error_t {
    status(|| health::register(cb))
}

/// Sets the warning signal that a failed process receives before it is killed. The default is
/// SIGTERM.
#[no_mangle]
pub extern "C" fn sam_warn_signal_set(warn_signal: c_int) -> cs_error_t {
    status(|| state::set_warn_signal(warn_signal))
}

/// Gets the size of the stored data, in bytes.
#[no_mangle]
pub unsafe extern "C" fn sam_data_getsize(size: *mut usize) -> cs_error_t {
    status(|| {
        if size.is_null() {
            return Err(Status::InvalidParam);
        }
        // SAFETY: not NULL, so writable.
        state::with_data(|data| unsafe { size.write(data.len()) })
    })
}

/// Copies the data last stored by this or an earlier instance into `data`, a buffer of `size`
/// bytes.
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
            // SAFETY: there is room for so many bytes; what is stored is the library's own.
            unsafe { std::ptr::copy_nonoverlapping(stored.as_ptr(), data.cast(), stored.len()) };
            Ok(())
        })?
    })
}

/// Stores data for the next instance. NULL clears the stored data.
#[no_mangle]
pub unsafe extern "C" fn sam_data_store(data: *const c_void, size: usize) -> cs_error_t {
    status(|| {
        let data = if data.is_null() || size == 0 {
            &[]
        } else if isize::try_from(size).is_err() {
            return Err(Status::NoMemory);
        } else {
            // SAFETY: not NULL, so so many readable bytes.
            unsafe { std::slice::from_raw_parts(data.cast::<u8>(), size) }
        };
        state::store(data)
    })
}

/// Marks the process as failed and terminates it without a restart. Requires the cmap (corosync 1:
/// confdb) policy flag.
#[no_mangle]
pub extern "C" fn sam_mark_failed() -> cs_error_t {
    status(state::mark_failed)
}

#[cfg(not(any(test, feature = "unversioned")))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
