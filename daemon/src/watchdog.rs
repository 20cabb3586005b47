//! The watchdog: a device that resets the host unless it receives keepalives.
//!
//! A separate thread owns the device, so that a slow driver cannot delay the token. It probes the event loop and sends
//! one keepalive per answer, so the host resets within one timeout after the loop hangs. The delays that are configured
//! for fencing rely on that bound. The device is opened only when the daemon is ready. A clean shutdown disarms it; a
//! crash leaves it armed.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{channel, Receiver, RecvTimeoutError, Sender};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use evensong_core::map::Map;
use evensong_core::output::Recovery;
use evensong_proto::Value;
use nix::sys::reboot::{reboot, RebootMode};

use crate::failures::{self, Operation};
use crate::log::{self, Subsystem};
use crate::sys::{scheduling, watchdog};
use crate::wakeup::Wakeup;

/// The cmap key for the device's path.
const DEVICE: &str = "resources.watchdog_device";
/// The cmap key for the device's timeout in seconds.
const TIMEOUT: &str = "resources.watchdog_timeout";
/// A keepalive: any byte other than the magic character.
const KEEPALIVE: &[u8] = b"\0";
/// The magic character, which makes closing the device disarm it.
const MAGIC: &[u8] = b"V";
/// How many times the event loop is probed within one timeout of the device. The host survives any stall shorter than
/// the timeout minus one probe interval.
const PROBES: u32 = 4;

/// Carries out the recovery action for a monitored resource that has failed.
pub fn recover(recovery: Recovery, watchdog: Option<&Watchdog>) {
    let mode = match (recovery, watchdog) {
        (Recovery::Watchdog, Some(watchdog)) => return watchdog.stop_keepalives(),
        (Recovery::Watchdog, None) => {
            log::warning!(
                Subsystem::Wd,
                "Watchdog recovery skipped: no watchdog is active; check resources.watchdog_device"
            );
            return;
        }
        (Recovery::Reboot, _) => RebootMode::RB_AUTOBOOT,
        (Recovery::PowerOff, _) => RebootMode::RB_POWER_OFF,
    };
    let Err(error) = reboot(mode);
    log::error!(Subsystem::Wd, "Cannot reboot or power off this host: {error}");
}

/// A command from the event loop to the watchdog thread.
enum Order {
    /// The event loop has answered a probe.
    Keepalive,
    /// Sets the timeout, in seconds.
    Timeout(u32),
    /// A resource has failed, so keepalives stop for good.
    StopKeepalives,
    /// The daemon is shutting down cleanly.
    Disarm,
}

/// The event loop's handle of the watchdog thread.
#[derive(Debug)]
pub struct Watchdog {
    orders: Sender<Order>,
    /// Whether the event loop has answered the latest probe.
    answered: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

fn timeout(map: &Map) -> u32 {
    map.get(TIMEOUT).and_then(Value::as_u64).and_then(|seconds| u32::try_from(seconds).ok()).unwrap_or(1).max(1)
}

impl Watchdog {
    /// Starts the thread if cmap names a watchdog device. The thread signals `wakeup_fd` to probe the event loop, which
    /// must respond with [`Watchdog::answer`].
    pub fn begin(map: &Map, wakeup_fd: Arc<Wakeup>) -> Option<Watchdog> {
        let path = map.get(DEVICE).and_then(Value::as_text).filter(|path| !matches!(*path, "" | "off"))?;
        let (orders, receiver) = channel();
        let answered = Arc::new(AtomicBool::new(true));
        let (path, timeout, thread_answered) = (PathBuf::from(path), timeout(map), answered.clone());
        let work = move || match Device::open(&path, timeout) {
            Ok(device) => device.run(&receiver, &thread_answered, &wakeup_fd),
            Err(error) => {
                let path = path.display();
                failures::set(Operation::Watchdog, format!("{path}: {error}"));
                log::error!(Subsystem::Wd, "Cannot open watchdog {path}: {error}; running without a watchdog");
            }
        };
        match std::thread::Builder::new().name("watchdog".to_owned()).spawn(work) {
            Ok(thread) => {
                // The thread needs the event loop's scheduling class. Otherwise CPU load that the loop survives could
                // starve the thread and reset a healthy host.
                if let Err(error) = scheduling::share_class(&thread) {
                    log::warning!(Subsystem::Wd, "Could not set the scheduling class of the watchdog thread: {error}");
                }
                Some(Watchdog { orders, answered, thread })
            }
            Err(error) => {
                failures::set(Operation::Watchdog, &error);
                log::error!(Subsystem::Wd, "Cannot start the watchdog thread: {error}; running without a watchdog");
                None
            }
        }
    }

    /// Answers a pending probe. Call it after reading the eventfd, or a wakeup could be lost.
    pub fn answer(&self) {
        if !self.answered.swap(true, Ordering::SeqCst) {
            self.order(Order::Keepalive);
        }
    }

    /// Applies the timeout from cmap.
    pub fn follow(&self, map: &Map) {
        self.order(Order::Timeout(timeout(map)));
    }

    /// Stops the keepalives, so that the device resets the host.
    pub fn stop_keepalives(&self) {
        self.order(Order::StopKeepalives);
    }

    /// Disarms the device, and waits for the thread to end.
    pub fn disarm(self) {
        self.order(Order::Disarm);
        // A panic there has been reported by the panic hook.
        let _ended = self.thread.join();
    }

    fn order(&self, order: Order) {
        // Sending fails if the thread has ended because it could not open the device.
        let _sent = self.orders.send(order);
    }
}

struct Device {
    path: PathBuf,
    file: File,
    timeout: Duration,
    /// Whether a failed keepalive has been logged since the last successful one.
    failing: bool,
}

impl Device {
    /// Opens the device, which arms it.
    fn open(path: &Path, seconds: u32) -> io::Result<Device> {
        let file = OpenOptions::new().write(true).custom_flags(nix::libc::O_CLOEXEC).open(path)?;
        let mut device = Device { path: path.to_owned(), file, timeout: Duration::ZERO, failing: false };
        device.set_timeout(seconds);
        let (path, seconds) = (path.display(), device.timeout.as_secs());
        log::notice!(
            Subsystem::Wd,
            "Watchdog {path} is armed: it resets this host after {seconds} s without a keepalive"
        );
        Ok(device)
    }

    /// Sets the timeout. If the device keeps a different one, keepalives follow the device's value.
    fn set_timeout(&mut self, seconds: u32) {
        let set = watchdog::set_timeout(&self.file, seconds).unwrap_or(seconds);
        if set != seconds {
            let path = self.path.display();
            log::warning!(Subsystem::Wd, "Watchdog {path} does not support a timeout of {seconds} s; using {set} s");
        }
        self.timeout = Duration::from_secs(set.max(1).into());
    }

    /// Probes the loop and sends keepalives until the daemon ends.
    fn run(mut self, orders: &Receiver<Order>, answered: &AtomicBool, wakeup: &Wakeup) {
        let (mut next_probe, mut missed, mut stopped) = (Instant::now(), 0, false);
        loop {
            if Instant::now() >= next_probe {
                next_probe = Instant::now() + self.timeout / PROBES;
                missed = if answered.swap(false, Ordering::SeqCst) { 0 } else { missed + 1 };
                if missed == 1 {
                    log::error!(
                        Subsystem::Wd,
                        "The event loop is stalled: watchdog keepalives are suspended until it resumes"
                    );
                }
                // After a failure, the next probe tries again.
                wakeup.try_signal();
            }
            match orders.recv_timeout(next_probe.saturating_duration_since(Instant::now())) {
                Ok(Order::Disarm) => return self.disarm(),
                // Once keepalives have stopped, a new timeout is ignored too: setting it would restart the countdown.
                Ok(_) if stopped => {}
                Ok(Order::Keepalive) => self.send_keepalive(),
                Ok(Order::Timeout(seconds)) => {
                    self.set_timeout(seconds);
                    next_probe = Instant::now();
                }
                Ok(Order::StopKeepalives) => {
                    stopped = true;
                    let seconds = self.timeout.as_secs();
                    log::error!(Subsystem::Wd, "Watchdog keepalives stopped: this host will reset within {seconds} s");
                }
                Err(RecvTimeoutError::Timeout) => {}
                // Not a clean shutdown: the device stays armed.
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    }

    fn send_keepalive(&mut self) {
        let written = self.file.write_all(KEEPALIVE);
        match &written {
            Ok(()) => failures::clear(Operation::Watchdog),
            Err(error) => failures::set(Operation::Watchdog, format!("{}: {error}", self.path.display())),
        }
        let known = std::mem::replace(&mut self.failing, written.is_err());
        if let Some(error) = written.err().filter(|_| !known) {
            log::error!(Subsystem::Wd, "Cannot send a keepalive to watchdog {}: {error}", self.path.display());
        }
    }

    fn disarm(mut self) {
        let path = self.path.display();
        match self.file.write_all(MAGIC) {
            Ok(()) => log::notice!(Subsystem::Wd, "Watchdog {path} is disarmed"),
            Err(error) => log::error!(Subsystem::Wd, "Cannot disarm watchdog {path}: {error}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::poll::{poll, PollFd, PollFlags, PollTimeout};
    use std::os::fd::AsFd;

    /// Returns the bytes written to a mock device after `probes` probes. `answers` says whether the event loop answers
    /// them. `last` is a command to send after the probes.
    fn written(answers: bool, probes: u32, last: Option<Order>) -> Vec<u8> {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let mut device = Device::open(file.path(), 60).expect("the file exists");
        device.timeout = Duration::from_millis(20);
        let (orders, receiver) = channel();
        let answered = Arc::new(AtomicBool::new(false));
        let wakeup_fd = Arc::new(Wakeup::new().expect("a descriptor"));
        let (thread_answered, thread_wakeup) = (answered.clone(), wakeup_fd.clone());
        let thread = std::thread::spawn(move || device.run(&receiver, &thread_answered, &thread_wakeup));
        let watchdog = Watchdog { orders, answered, thread };
        for _ in 0..probes {
            let mut fds = [PollFd::new(wakeup_fd.as_fd(), PollFlags::POLLIN)];
            assert_eq!(poll(&mut fds, PollTimeout::from(30_000u16)), Ok(1), "timed out waiting for a probe");
            wakeup_fd.reset();
            if answers {
                watchdog.answer();
            }
        }
        let Watchdog { orders, thread, .. } = watchdog;
        last.into_iter().for_each(|order| orders.send(order).expect("the thread receives commands"));
        drop(orders);
        thread.join().expect("the thread ends");
        std::fs::read(file.path()).expect("the file exists")
    }

    #[test]
    fn a_responsive_loop_causes_keepalives() {
        // Some keepalives may be missing, because a thread may be held up now and then.
        assert!(written(true, 20, None).len() >= 15, "at least 15 of 20 probes must cause a keepalive");
        assert_eq!(written(true, 2, Some(Order::Disarm)).last(), Some(&b'V'));
    }

    #[test]
    fn a_hung_loop_causes_no_keepalives() {
        assert_eq!(written(false, 20, None), b"");
    }
}
