//! Sleeping on a word of shared memory, across processes.
//!
//! The results of the calls are ignored. A wait on a valid word fails only for a changed value, a signal or the
//! timeout, and its caller checks its condition in each case. Every wait has a timeout, so even a failed wake-up would
//! only delay the sleeper.

use std::sync::atomic::AtomicU32;
use std::time::Duration;

/// Sleeps until another thread wakes the sleepers on `word`, or until `timeout` has passed. Returns at once if `word`
/// does not hold `expected`. May return early; the caller must recheck its condition. Not a cancellation point.
pub fn futex_wait(word: &AtomicU32, expected: u32, timeout: Duration) {
    let time = libc::timespec {
        tv_sec: timeout.as_secs().min(i32::MAX as u64) as libc::time_t,
        tv_nsec: timeout.subsec_nanos() as libc::c_long,
    };
    // SAFETY: the word outlives the call, FUTEX_WAIT only reads it; `time` lives on this stack.
    unsafe {
        libc::syscall(libc::SYS_futex, word.as_ptr(), libc::FUTEX_WAIT, expected, &raw const time);
    }
}

/// Wakes every sleeper on `word`.
pub fn futex_wake(word: &AtomicU32) {
    wake(word, i32::MAX);
}

/// Wakes one sleeper on `word`.
pub fn futex_wake_one(word: &AtomicU32) {
    wake(word, 1);
}

fn wake(word: &AtomicU32, at_most: i32) {
    // SAFETY: FUTEX_WAKE uses the address as a key only.
    unsafe {
        libc::syscall(libc::SYS_futex, word.as_ptr(), libc::FUTEX_WAKE, at_most);
    }
}
