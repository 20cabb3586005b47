//! The child's thread that looks after its health: it gives a sign four times in an interval, and
//! asks the program each fourth time. Once the program says that it is not well, no more signs
//! come, and the parent does the rest.

use std::sync::{Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use evensong_proto::Status;

use crate::state::{self, Phase};
use crate::types::sam_hc_callback_t;

/// Signs in an interval.
const SIGNS: u32 = 4;
/// Stack of the thread; the program's function runs on it.
const STACK: usize = 256 * 1024;

/// The program's function; the thread exists once there was one.
static CALLBACK: Mutex<(sam_hc_callback_t, bool)> = Mutex::new((None, false));
/// Rung when there may be something to do.
static BELL: Condvar = Condvar::new();

/// `sam_hc_callback_register`.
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
        let pause = Duration::from_millis(u64::from(interval / SIGNS).max(1));
        let thread = std::thread::Builder::new().name("sam".to_owned()).stack_size(STACK);
        thread.spawn(move || look_after(pause)).map_err(|_| Status::Library)?;
    }
    *current = (callback, true);
    Ok(())
}

/// Signs are due again.
pub fn wake() {
    // Under the lock: the thread cannot be between its look and its sleep.
    let _current = CALLBACK.lock().unwrap_or_else(PoisonError::into_inner);
    BELL.notify_all();
}

fn look_after(pause: Duration) {
    let mut signs = 0;
    loop {
        let callback = wait(pause);
        if state::sign().is_ok() {
            signs += 1;
        }
        if signs >= SIGNS {
            signs = 0;
            // SAFETY: the program's function, which takes nothing.
            if unsafe { callback() } != 0 {
                return;
            }
        }
    }
}

/// Waits until a pause has passed in which signs were due; returns whom to ask.
fn wait(pause: Duration) -> unsafe extern "C-unwind" fn() -> std::ffi::c_int {
    let mut current = CALLBACK.lock().unwrap_or_else(PoisonError::into_inner);
    let mut since = Instant::now();
    loop {
        let due = current.0.filter(|_| state::phase() == Phase::Started);
        let left = pause.saturating_sub(since.elapsed());
        match due {
            Some(callback) if left.is_zero() => return callback,
            Some(_) => current = BELL.wait_timeout(current, left).unwrap_or_else(PoisonError::into_inner).0,
            None => {
                current = BELL.wait(current).unwrap_or_else(PoisonError::into_inner);
                since = Instant::now();
            }
        }
    }
}
