//! Reports a fatal signal before the process dies of it.
//!
//! A signal handler must not lock or allocate, so it only wakes a thread that makes the report. The process then dies
//! of the same signal, with its core dump, when the report is done or has timed out.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering::SeqCst};
use std::sync::OnceLock;
use std::thread::{sleep, Builder};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::eventfd::{EfdFlags, EventFd};
use nix::sys::signal::{raise, sigaction, SaFlags, SigAction, SigHandler, SigSet, Signal};

const SIGNALS: [Signal; 7] = {
    use Signal::*;
    [SIGSEGV, SIGABRT, SIGBUS, SIGILL, SIGFPE, SIGSYS, SIGTRAP]
};
/// The longest wait for the report, which may never finish: the disk may be stalled, or the faulting thread may hold a
/// lock that the report needs.
const TIMEOUT: Duration = Duration::from_secs(2);

static WAKEUP: OnceLock<EventFd> = OnceLock::new();
static RECEIVED: AtomicI32 = AtomicI32::new(0);
/// Whether a faulting thread waits in the handler and enforces the timeout. If not, the "crash" thread enforces it.
static HANDLER_WAITS: AtomicBool = AtomicBool::new(false);
static REPORTED: AtomicBool = AtomicBool::new(false);

/// Calls `report` on another thread when a fatal signal arrives.
pub fn install(report: fn(Signal)) -> io::Result<()> {
    let wakeup = EventFd::from_flags(EfdFlags::EFD_CLOEXEC)?;
    let wakeup = WAKEUP.get_or_init(|| wakeup);
    Builder::new().name("crash".to_owned()).spawn(move || {
        while wakeup.read() == Err(Errno::EINTR) {}
        let Ok(signal) = Signal::try_from(RECEIVED.load(SeqCst)) else { return };
        let report = move || {
            report(signal);
            REPORTED.store(true, SeqCst);
        };
        if HANDLER_WAITS.load(SeqCst) {
            return report();
        }
        // If the reporting thread cannot be started, there is no report, but the process must still die.
        let _reporter = Builder::new().spawn(report);
        raise_after_report(signal);
        // This is reached if the daemon is process 1 of a container, which ignores signals that it sends to itself.
        abort();
    })?;
    Ok(SIGNALS.into_iter().try_for_each(catch)?)
}

/// Installs the handler for one signal.
pub(super) fn catch(signal: Signal) -> nix::Result<()> {
    // The alternate stack, which the Rust runtime gives every thread, lets the handler run after a stack overflow.
    let action =
        SigAction::new(SigHandler::SigAction(handle), SaFlags::SA_ONSTACK | SaFlags::SA_RESTART, SigSet::empty());
    // SAFETY: the handler uses only atomics and async-signal-safe system calls.
    unsafe { sigaction(signal, &action) }.map(drop)
}

/// Aborts the process without a report.
pub fn abort() -> ! {
    SIGNALS.into_iter().for_each(restore_default);
    std::process::abort()
}

extern "C" fn handle(number: libc::c_int, info: *mut libc::siginfo_t, _context: *mut libc::c_void) {
    // SAFETY: the kernel passes a valid `siginfo_t`, which has an address with this signal and code.
    let fault = unsafe { (number == libc::SIGBUS && (*info).si_code == libc::BUS_ADRERR).then(|| (*info).si_addr()) };
    if fault.is_some_and(|address| super::bus_error::recover(address.addr())) {
        return;
    }
    let (Ok(signal), Some(wakeup)) = (Signal::try_from(number), WAKEUP.get()) else { abort() };
    // SAFETY: the kernel passes a valid `siginfo_t`, which has a sender if the code is not positive.
    let is_external = unsafe { (*info).si_code <= 0 && (*info).si_pid() != libc::getpid() };
    RECEIVED.store(number, SeqCst);
    HANDLER_WAITS.fetch_or(!is_external, SeqCst);
    // If another process sent the signal, the interrupted thread is intact. It continues, and so releases any lock that
    // the report needs.
    if wakeup.write(1).is_err() || !is_external {
        raise_after_report(signal);
    }
}

/// Waits for the report, and raises the signal with its default action. When called from the handler, the signal is
/// delivered on return, so the core dump shows the fault.
fn raise_after_report(signal: Signal) {
    let start = Instant::now();
    while !REPORTED.load(SeqCst) && start.elapsed() < TIMEOUT {
        sleep(Duration::from_millis(1));
    }
    restore_default(signal);
    if raise(signal).is_err() {
        abort();
    }
}

fn restore_default(signal: Signal) {
    // SAFETY: installs no handler.
    unsafe { libc::signal(signal as libc::c_int, libc::SIG_DFL) };
}
