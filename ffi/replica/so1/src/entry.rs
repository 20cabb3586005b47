//! The checks with which each entry point begins: for a panic, a forked child, and a call that could deadlock.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use evensong_proto::Status;
use evensong_runtime::guard;
use evensong_types::cs_error_t;

use crate::failure::{Failure, Result, PANICKED};
use crate::sanitizer;

/// The number of live `ForkWatch` values.
static WATCHES: AtomicUsize = AtomicUsize::new(0);
static IS_FORKED: AtomicBool = AtomicBool::new(false);

thread_local! {
    static IS_RESTRICTED: Cell<bool> = const { Cell::new(false) };
}

/// Runs the body of an entry point that never waits for a replica.
pub fn immediate(body: impl FnOnce() -> Result<()>) -> cs_error_t {
    run(cs_error_t::CS_ERR_LIBRARY, body)
}

/// Runs the body of an entry point that can wait for a replica's thread or state.
pub fn waiting(body: impl FnOnce() -> Result<()>) -> cs_error_t {
    immediate(|| may_wait().and_then(|()| body()))
}

/// As `waiting`, for an update. After a panic, it is unknown whether the update was sent.
pub fn updating(body: impl FnOnce() -> Result<()>) -> cs_error_t {
    run(cs_error_t::CS_ERR_TIMEOUT, || may_wait().and_then(|()| body()))
}

fn run(after_panic: cs_error_t, body: impl FnOnce() -> Result<()>) -> cs_error_t {
    sanitizer::in_library(|| {
        let mut result = Err(Failure::new(after_panic, PANICKED));
        guard(|| {
            result = is_not_forked().and_then(|()| body());
            Status::Ok
        });
        result.map_or_else(|failure| failure.publish(), |()| cs_error_t::CS_OK)
    })
}

/// The rule covers all handles, because the callbacks of two replicas could otherwise wait for each other.
fn may_wait() -> Result<()> {
    let text = "this call could deadlock, because the callback runs on the library's thread or with the state locked: \
                use a submit function, or call after the callback has returned";
    if IS_RESTRICTED.get() {
        return Err(Failure::new(cs_error_t::CS_ERR_BAD_OPERATION, text));
    }
    Ok(())
}

/// Runs a callback in which the waiting functions must fail.
pub fn restricted<R>(callback: impl FnOnce() -> R) -> R {
    let previous = IS_RESTRICTED.replace(true);
    let result = sanitizer::in_program(callback);
    IS_RESTRICTED.set(previous);
    result
}

pub fn is_not_forked() -> Result<()> {
    let text = "the process was forked while it had a replica, and the child lacks the library's threads: \
                fork before initializing, or exec in the child";
    if IS_FORKED.load(Ordering::Relaxed) {
        return Err(Failure::new(cs_error_t::CS_ERR_BAD_OPERATION, text));
    }
    Ok(())
}

/// While one exists, a fork disables the library in the child. Even a new handle would not be safe there, because the
/// missing threads may have held locks that all handles share.
pub struct ForkWatch(());

impl ForkWatch {
    pub fn new() -> Result<ForkWatch> {
        static IS_REGISTERED: AtomicBool = AtomicBool::new(false);
        extern "C" fn in_child() {
            IS_FORKED.fetch_or(WATCHES.load(Ordering::SeqCst) > 0, Ordering::Relaxed);
        }
        // Racing threads may each register the handler, which is harmless.
        // SAFETY: the handler only accesses atomics, and the C library removes it if this library is unloaded.
        if !IS_REGISTERED.load(Ordering::Acquire) && unsafe { libc::pthread_atfork(None, None, Some(in_child)) } != 0 {
            return Err(Failure::new(cs_error_t::CS_ERR_NO_MEMORY, "there is no memory for a fork handler"));
        }
        IS_REGISTERED.store(true, Ordering::Release);
        WATCHES.fetch_add(1, Ordering::SeqCst);
        Ok(ForkWatch(()))
    }
}

impl Drop for ForkWatch {
    fn drop(&mut self) {
        WATCHES.fetch_sub(1, Ordering::SeqCst);
    }
}
