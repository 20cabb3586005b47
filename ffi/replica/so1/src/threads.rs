//! Starts the library's threads, with the stack and the signal mask that suit a C program's callbacks.

use std::io;
use std::thread::JoinHandle;

use nix::sys::signal::{SigSet, SigmaskHow, Signal};

use crate::sanitizer;

/// The stack that C code expects: the usual default of a POSIX thread, and four times that of a Rust thread.
const STACK_BYTES: usize = 8 << 20;

/// The signals that a thread causes itself. If one of them is blocked, the kernel kills the process without running
/// the handler of the program, or of a sanitizer.
const FAULTS: [Signal; 6] =
    [Signal::SIGSEGV, Signal::SIGBUS, Signal::SIGFPE, Signal::SIGILL, Signal::SIGTRAP, Signal::SIGSYS];

/// Starts a thread that blocks all other signals from its first instruction on, so that the program's threads get them.
pub fn spawn(name: &str, run: Box<dyn FnOnce() + Send>) -> io::Result<JoinHandle<()>> {
    let mut blocked = SigSet::all();
    for signal in FAULTS {
        blocked.remove(signal);
    }
    let builder = std::thread::Builder::new().name(name.to_owned()).stack_size(STACK_BYTES);

    // A new thread inherits the mask of its creator.
    let previous = blocked.thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
    let thread = builder.spawn(move || sanitizer::in_library(run));
    // The call fails only for an invalid operation, and the same operation has succeeded above.
    let _ = previous.thread_set_mask();
    thread
}
