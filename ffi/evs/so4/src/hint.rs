//! Prints a hint about `EVENSONG_EVS4_RELEASE` when a program crashes in its first callback.
//!
//! Callbacks written for corosync 0.96 to 0.99 have no handle parameter. When they are called with the arguments of
//! later releases, they use an integer as a pointer and crash on their first call. The hint waits for that crash,
//! because the library cannot recognize such callbacks: a warning in advance would also reach correct programs.

use std::ffi::c_int;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::{mem, ptr};

use libc::{sighandler_t, SIGSEGV, SIG_DFL};

const HINT: &str = "libevs: the program crashed in its first callback; \
                    if it was built for corosync 0.96 to 0.99, set EVENSONG_EVS4_RELEASE=0.97\n";

/// Watches the first call of one kind of callback in this process. The flag is true until that call begins.
pub struct FirstCall(AtomicBool);

impl FirstCall {
    pub const fn new() -> FirstCall {
        FirstCall(AtomicBool::new(true))
    }

    /// Runs a callback, which may leave through `longjmp`. During the first call, a `SIGSEGV` prints the hint, unless
    /// `EVENSONG_EVS4_RELEASE` is set or the program has installed its own handler.
    #[inline]
    pub fn run(&self, callback: impl FnOnce()) {
        let is_first = self.0.load(Relaxed) && self.0.swap(false, Relaxed);
        let handler = on_crash as extern "C" fn(c_int) as sighandler_t;
        let is_watched = is_first && crate::generation::release().is_empty() && replace_handler(SIG_DFL, handler);
        callback();
        if is_watched {
            replace_handler(handler, SIG_DFL);
        }
    }
}

/// Replaces the `SIGSEGV` handler with `new` if it is `old`, and returns whether it did. After one signal, the default
/// action applies again.
#[cold]
fn replace_handler(old: sighandler_t, new: sighandler_t) -> bool {
    // SAFETY: zeroes are a valid `sigaction`, the pointers are to it, and `on_crash` is async-signal-safe.
    unsafe {
        let mut action: libc::sigaction = mem::zeroed();
        if libc::sigaction(SIGSEGV, ptr::null(), &raw mut action) != 0 || action.sa_sigaction != old {
            return false;
        }
        action.sa_sigaction = new;
        action.sa_flags = if new == SIG_DFL { 0 } else { libc::SA_RESETHAND };
        libc::sigaction(SIGSEGV, &raw const action, ptr::null_mut()) == 0
    }
}

/// Prints the hint and raises the signal again. The signal is delivered when this handler returns, with its default
/// action and the context of the crash.
extern "C" fn on_crash(signal: c_int) {
    // SAFETY: both functions are async-signal-safe, and the text is static.
    unsafe {
        libc::write(libc::STDERR_FILENO, HINT.as_ptr().cast(), HINT.len());
        libc::raise(signal);
    }
}
