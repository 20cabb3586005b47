//! The signals that the sandbox's process handles.

use std::io::{self, Read};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::Arc;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::poll::{poll, PollFd, PollFlags, PollTimeout};
use nix::sys::signal::{SigSet, Signal};
use signal_hook::flag;
use signal_hook::low_level::pipe;

/// The signals that have arrived. SIGTERM and SIGHUP stop the sandbox. So does SIGINT, until a command runs: that may
/// be a debugger or a program that shuts down in order, and then still needs the daemons.
#[derive(Clone)]
pub struct Signals {
    /// The number of the last SIGTERM or SIGHUP, or 0.
    stop: Arc<AtomicUsize>,
    interrupt: Arc<AtomicBool>,
    child_exit: Arc<AtomicBool>,
    has_command: Arc<AtomicBool>,
    /// Each signal makes this socket readable, so that none can arrive unnoticed just before `wait`.
    wakeup: Arc<UnixStream>,
}

impl Signals {
    pub fn watch() -> Result<Signals, String> {
        Signals::register().map_err(|error| format!("Cannot handle signals: {error}"))
    }

    /// A signal that the caller has set to be ignored, as `nohup` does, gets no handler. It therefore stays ignored, in
    /// the command too.
    fn register() -> io::Result<Signals> {
        let (wakeup, waker) = UnixStream::pair()?;
        wakeup.set_nonblocking(true)?;
        let signals = Signals {
            stop: Arc::default(),
            interrupt: Arc::default(),
            child_exit: Arc::default(),
            has_command: Arc::default(),
            wakeup: Arc::new(wakeup),
        };
        // Handlers run in the order of their registration, so a signal's flag is set before its wake-up.
        let wake_on = |signal: Signal| pipe::register(signal as i32, waker.try_clone()?);
        for signal in [Signal::SIGTERM, Signal::SIGHUP] {
            if !is_ignored(signal)? {
                flag::register_usize(signal as i32, Arc::clone(&signals.stop), signal as usize)?;
                wake_on(signal)?;
            }
        }
        if !is_ignored(Signal::SIGINT)? {
            flag::register(Signal::SIGINT as i32, Arc::clone(&signals.interrupt))?;
            wake_on(Signal::SIGINT)?;
        }
        // An ignored SIGCHLD cannot stay, because the kernel would then discard the command's exit status.
        flag::register(Signal::SIGCHLD as i32, Arc::clone(&signals.child_exit))?;
        wake_on(Signal::SIGCHLD)?;
        // The waits for a process depend on this signal, so it must not stay blocked either.
        SigSet::from(Signal::SIGCHLD).thread_unblock()?;
        Ok(signals)
    }

    /// Waits until a signal has arrived since the last wait, `other` is readable, or `timeout` has passed.
    pub fn wait(&self, other: Option<BorrowedFd<'_>>, timeout: Duration) {
        let mut descriptors = vec![PollFd::new(self.wakeup.as_fd(), PollFlags::POLLIN)];
        if let Some(other) = other {
            descriptors.push(PollFd::new(other, PollFlags::POLLIN));
        }
        // A signal may interrupt the call, which ends the wait as it should.
        let _interrupted = poll(&mut descriptors, PollTimeout::try_from(timeout).unwrap_or(PollTimeout::MAX));
        // Bytes that do not fit end the next wait early, which is harmless.
        let _empty = self.wakeup.as_ref().read(&mut [0; 64]);
    }

    /// The number of the signal that has asked the sandbox to stop, if any.
    pub fn stop(&self) -> Option<u8> {
        let is_interrupted = self.interrupt.load(Relaxed) && !self.has_command.load(Relaxed);
        let stop = u8::try_from(self.stop.load(Relaxed)).ok().filter(|signal| *signal != 0);
        stop.or(is_interrupted.then_some(Signal::SIGINT as u8))
    }

    /// From now on, SIGINT does not stop the sandbox.
    pub fn leave_interrupts_to_command(&self) {
        self.has_command.store(true, Relaxed);
    }

    /// Whether SIGINT has arrived since the last call.
    pub fn take_interrupt(&self) -> bool {
        self.interrupt.swap(false, Relaxed)
    }

    /// Whether a child process has exited or stopped since the last call.
    pub fn take_child_exit(&self) -> bool {
        self.child_exit.swap(false, Relaxed)
    }
}

fn is_ignored(signal: Signal) -> io::Result<bool> {
    // SAFETY: zeroes are a valid `sigaction`.
    let mut action: libc::sigaction = unsafe { std::mem::zeroed() };
    // SAFETY: without a new action, the call only writes the current one to `action`.
    Errno::result(unsafe { libc::sigaction(signal as i32, std::ptr::null(), &raw mut action) })?;
    Ok(action.sa_sigaction == libc::SIG_IGN)
}
