//! Distinguishes a stall of the host from a fault of the program under test.
//!
//! A virtual machine can lose a CPU for hundreds of milliseconds, and a measured time then says nothing about the
//! program. To detect that, the monitor runs a thread on each CPU. Such a thread does nothing but sleep, so a late
//! wake-up shows that the host has stalled.

use std::panic::{catch_unwind, resume_unwind, AssertUnwindSafe};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use nix::sched::{sched_getaffinity, sched_setaffinity, CpuSet};
use nix::unistd::Pid;

const SLEEP: Duration = Duration::from_millis(10);
/// How many times [`timed`] runs a test at most, on a host that keeps stalling.
const MEASUREMENTS: usize = 3;
const THIS_THREAD: Pid = Pid::from_raw(0);

/// Watches for stalls until it is dropped.
pub struct HostMonitor {
    longest_us: Arc<AtomicU64>,
}

impl HostMonitor {
    /// Starts a thread on each CPU that this process may use.
    pub fn start() -> HostMonitor {
        let longest_us = Arc::new(AtomicU64::new(0));
        let allowed = sched_getaffinity(THIS_THREAD).expect("the thread's affinity must be readable");
        for cpu in (0..CpuSet::count()).filter(|cpu| allowed.is_set(*cpu) == Ok(true)) {
            let (longest_us, started) = (Arc::downgrade(&longest_us), Instant::now());
            std::thread::spawn(move || watch(cpu, started, &longest_us));
        }
        HostMonitor { longest_us }
    }

    /// The longest stall that has ended since the previous call.
    pub fn take_longest(&self) -> Duration {
        Duration::from_micros(self.longest_us.swap(0, Ordering::Relaxed))
    }
}

fn watch(cpu: usize, mut woke: Instant, longest_us: &Weak<AtomicU64>) {
    let mut only = CpuSet::new();
    only.set(cpu).and_then(|()| sched_setaffinity(THIS_THREAD, &only)).expect("the CPU must be allowed");
    while let Some(longest_us) = longest_us.upgrade() {
        std::thread::sleep(SLEEP);
        let before = std::mem::replace(&mut woke, Instant::now());
        let late = (woke - before).saturating_sub(SLEEP);
        longest_us.fetch_max(late.as_micros() as u64, Ordering::Relaxed);
    }
}

/// Runs a test that asserts a time or a rate. Its name must contain `timed_`, so that `make test` runs it alone.
///
/// `margin` is the shortest stall that could break the test's bounds. If `test` fails without such a stall, the failure
/// is final. If it fails with one, the measurement is void and `test` runs again. A stall never counts as a pass: the
/// test also fails if all its runs are void.
pub fn timed(margin: Duration, test: impl Fn()) {
    let thread = std::thread::current();
    // The test harness names a test's thread after it, or runs a single test on the main thread.
    let name = thread.name().unwrap_or_default();
    assert!(name.contains("timed_") || name == "main", "{name} measures time, so its name must contain timed_");
    let monitor = HostMonitor::start();
    for _ in 0..MEASUREMENTS {
        monitor.take_longest();
        let Err(failure) = catch_unwind(AssertUnwindSafe(&test)) else { return };
        // Let the monitor's threads record a stall that has just ended; the test may have been scheduled before them.
        std::thread::sleep(2 * SLEEP);
        let stall = monitor.take_longest();
        if stall < margin {
            eprintln!("The host is not the cause of this failure: its longest stall was {stall:?}.");
            resume_unwind(failure);
        }
        crate::note(&format!("the host stalled for {stall:?}, so this measurement is void"));
    }
    panic!("The host stalled for {margin:?} or more in each of {MEASUREMENTS} failed runs. Use a quieter machine.");
}
