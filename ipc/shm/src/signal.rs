//! The handshake that prevents lost wake-ups between a client and the daemon. It uses a position word and a flag word.
//!
//! The sleeper sets the flag (it "announces" that it will sleep), and then checks the position once more for work. The
//! waker publishes its work in the position, and then checks the flag. Each puts a full fence between its store and its
//! load, as in Dekker's algorithm, so at least one of them sees the other's store. Either side may swap the flag back
//! to 0, but only the first swap finds it set, so an announcement causes at most one wake-up. `tests/loom.rs`
//! model-checks the handshake.

#[cfg(loom)]
use loom::sync::atomic::{fence, AtomicU32, Ordering};
#[cfg(not(loom))]
use std::sync::atomic::{fence, AtomicU32, Ordering};

/// Waker: makes `value` visible in `position`, then returns whether the sleeper must be woken (true once per
/// announcement).
#[inline]
pub fn publish(position: &AtomicU32, value: u32, flag: &AtomicU32) -> bool {
    position.store(value, Ordering::Release);
    must_wake(flag)
}

/// Waker: whether the sleeper must be woken for work that is already published (true once per announcement).
#[inline]
pub fn must_wake(flag: &AtomicU32) -> bool {
    fence(Ordering::SeqCst);
    flag.load(Ordering::Relaxed) != 0 && flag.swap(0, Ordering::AcqRel) != 0
}

/// Waker: whether the client's socket must be made readable (true once per announcement). Events are published up to
/// position `published`, and the client has read up to `head`.
///
/// A client that has already read all events must not be woken: many clients answer a readable socket with a dispatch
/// call that would block until the next event. For a client that has read everything, this function sets the flag
/// again, so that the next event wakes it.
#[inline]
pub fn must_notify(flag: &AtomicU32, head: &AtomicU32, published: u32) -> bool {
    if !must_wake(flag) {
        return false;
    }
    fence(Ordering::SeqCst);
    if head.load(Ordering::Acquire) != published {
        return true;
    }
    // A swap instead of a store because of loom; see `announce`.
    flag.swap(1, Ordering::Release);
    false
}

/// Sleeper: sets the flag, then returns the current position. If that shows new work, the caller must call [`withdraw`]
/// and not sleep.
pub fn announce(flag: &AtomicU32, position: &AtomicU32) -> u32 {
    // The old value is unused, but a plain store would mislead loom: it assumes that a concurrent swap may overwrite a
    // store without seeing it, and would explore impossible executions.
    flag.swap(1, Ordering::Relaxed);
    fence(Ordering::SeqCst);
    position.load(Ordering::Acquire)
}

/// Sleeper: clears the flag. True if no waker had seen it. False if a waker has, so its wake-up is sent or about to be.
pub fn withdraw(flag: &AtomicU32) -> bool {
    flag.swap(0, Ordering::AcqRel) != 0
}
