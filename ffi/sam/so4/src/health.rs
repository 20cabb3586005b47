//! The health check thread that `sam_hc_callback_register` starts in the supervised process.
//!
//! It sends four heartbeats in each interval that the client passed to `sam_initialize`, and runs the client's callback
//! after every fourth heartbeat. If the callback reports a failure, the thread exits. The heartbeats then stop, and the
//! supervisor applies the recovery policy.

use std::sync::{Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use evensong_proto::Status;

use crate::state::{self, Phase};
use crate::types::sam_hc_callback_t;

/// Heartbeats per interval.
const HEARTBEATS: u32 = 4;
/// The stack size of the thread, which runs the client's callback.
const STACK: usize = 256 * 1024;

/// The client's callback, and whether the thread has been started.
static CALLBACK: Mutex<(sam_hc_callback_t, bool)> = Mutex::new((None, false));
/// Notified when health checking starts.
static WAKEUP: Condvar = Condvar::new();

/// Implements `sam_hc_callback_register`.
pub fn register(callback: sam_hc_callback_t) -> Result<(), Status> {
    let interval = state::lock().interval;
    if state::phase() != Phase::Registered {
        return Err(Status::BadHandle);
    }
    let mut current = CALLBACK.lock().unwrap_or_else(PoisonError::into_inner);
    if interval == 0 || !current.1 && callback.is_none() {
        return Err(Status::InvalidParam);
    }
    if !current.1 {
        let pause = Duration::from_millis(u64::from(interval / HEARTBEATS).max(1));
        let thread = std::thread::Builder::new().name("sam".to_owned()).stack_size(STACK);
        thread.spawn(move || run_checks(pause)).map_err(|_| Status::Library)?;
    }
    *current = (callback, true);
    Ok(())
}

/// Wakes the thread after health checking has started.
pub fn wake() {
    // Take the lock, so that the notification cannot fall between the thread's check of the phase and its wait.
    let _current = CALLBACK.lock().unwrap_or_else(PoisonError::into_inner);
    WAKEUP.notify_all();
}

fn run_checks(pause: Duration) {
    let mut heartbeats = 0;
    loop {
        let callback = wait(pause);
        if state::heartbeat().is_ok() {
            heartbeats += 1;
        }
        if heartbeats >= HEARTBEATS {
            heartbeats = 0;
            // SAFETY: the client supplied the callback, which takes no arguments.
            if unsafe { callback() } != 0 {
                return;
            }
        }
    }
}

/// Sleeps until health checking has run for `pause` with a callback registered, and returns the callback.
fn wait(pause: Duration) -> unsafe extern "C-unwind" fn() -> std::ffi::c_int {
    let mut current = CALLBACK.lock().unwrap_or_else(PoisonError::into_inner);
    let mut since = Instant::now();
    loop {
        let due = current.0.filter(|_| state::phase() == Phase::Started);
        let left = pause.saturating_sub(since.elapsed());
        match due {
            Some(callback) if left.is_zero() => return callback,
            Some(_) => current = WAKEUP.wait_timeout(current, left).unwrap_or_else(PoisonError::into_inner).0,
            None => {
                current = WAKEUP.wait(current).unwrap_or_else(PoisonError::into_inner);
                since = Instant::now();
            }
        }
    }
}
