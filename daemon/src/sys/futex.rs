//! A futex wait that another thread can cancel, even if the futex is in a file that has since been truncated and so
//! can no longer be woken.
//!
//! Cancelling zeroes the timeout and then signals the thread. The signal interrupts a wait that the kernel has begun,
//! and any later wait returns at once because its timeout is zero, so no cancellation is lost.

use std::io;
use std::os::unix::thread::JoinHandleExt;
use std::sync::atomic::{AtomicIsize, Ordering::SeqCst};
use std::thread::JoinHandle;

use nix::sys::signal::{sigaction, SaFlags, SigAction, SigHandler, SigSet, Signal};

use super::word::Word;

/// The signal that interrupts a wait. A process ignores this signal by default, so installing an empty handler does not
/// change what happens when another process sends it.
const INTERRUPT: Signal = Signal::SIGURG;

/// A `timespec` that can be zeroed while it is in use.
#[derive(Debug)]
#[repr(C)]
pub struct Timeout {
    seconds: AtomicIsize,
    nanoseconds: isize,
}

impl Timeout {
    /// Creates a timeout. It also installs the signal handler, and unblocks the signal in the calling thread and thus
    /// in the threads that it starts afterwards.
    pub fn from_secs(seconds: i32) -> io::Result<Timeout> {
        extern "C" fn ignore(_signal: libc::c_int) {}
        // `SA_RESTART` does not apply to a futex wait with a timeout, so the signal still interrupts that.
        let action = SigAction::new(SigHandler::Handler(ignore), SaFlags::SA_RESTART, SigSet::empty());
        // SAFETY: the handler does nothing.
        unsafe { sigaction(INTERRUPT, &action) }?;
        SigSet::from(INTERRUPT).thread_unblock()?;
        Ok(Timeout { seconds: AtomicIsize::new(seconds as isize), nanoseconds: 0 })
    }

    /// Sleeps if `word` holds `expected`. May return early.
    pub fn wait(&self, word: Word<'_>, expected: u32) {
        // SAFETY: the kernel only reads the word and `self`, which has the layout of its `timespec`.
        unsafe { libc::syscall(libc::SYS_futex, word.as_ptr(), libc::FUTEX_WAIT, expected, std::ptr::from_ref(self)) };
    }

    /// Ends the current wait of `thread`, and makes all later waits that use this `Timeout` return at once.
    pub fn cancel(&self, thread: &JoinHandle<()>) {
        self.seconds.store(0, SeqCst);
        // SAFETY: the borrowed handle keeps the thread id valid.
        unsafe { libc::pthread_kill(thread.as_pthread_t(), INTERRUPT as libc::c_int) };
    }
}
