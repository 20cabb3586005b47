//! The signals that the sandbox's process handles.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::Arc;

use nix::sys::signal::Signal;
use signal_hook::flag;

/// The signals that have arrived. SIGTERM and SIGHUP stop the sandbox. So does SIGINT, until a command runs: that may
/// be a debugger or a program that shuts down in order, and then still needs the daemons.
#[derive(Clone, Default)]
pub struct Signals {
    /// The number of the last SIGTERM or SIGHUP, or 0.
    stop: Arc<AtomicUsize>,
    interrupt: Arc<AtomicBool>,
    child_exit: Arc<AtomicBool>,
    has_command: Arc<AtomicBool>,
}

impl Signals {
    pub fn watch() -> Result<Signals, String> {
        let signals = Signals::default();
        let stops_on = |signal: Signal| flag::register_usize(signal as i32, Arc::clone(&signals.stop), signal as usize);
        stops_on(Signal::SIGTERM)
            .and_then(|_| stops_on(Signal::SIGHUP))
            .and_then(|_| flag::register(Signal::SIGINT as i32, Arc::clone(&signals.interrupt)))
            .and_then(|_| flag::register(Signal::SIGCHLD as i32, Arc::clone(&signals.child_exit)))
            .map_err(|error| format!("Cannot handle signals: {error}"))?;
        Ok(signals)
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
