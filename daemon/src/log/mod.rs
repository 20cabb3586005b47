//! The daemon's logger, with the levels, subsystems and destinations (*targets*) of corosync's `logging` section.
//!
//! The protocol must never wait for a disk, a terminal or syslog. A logging call therefore only puts a record into a
//! bounded queue, and the logging thread writes it. If the queue is full, the record is dropped, and the number of
//! dropped records is logged later. Before [`init`] and after the [`Logger`] is dropped, messages go directly to
//! standard error.
//!
//! Use the macros: `log::notice!(Subsystem::Main, "ring {id} formed")`. While the flight recorder is on, it gets every
//! message, whatever the configured levels. The lines of the debug log go through the module [`debug`] instead, which
//! formats them only if they are on, and limits their rate.

pub mod debug;
mod failure;
mod file;
pub mod flight;
mod format;
mod level;
mod quota;
mod stderr;
mod syslog;
mod targets;

use std::io::Write;
use std::panic::Location;
use std::sync::atomic::{AtomicU64, AtomicU8, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender, TrySendError};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

use debug::{RateLimits, Verdict, SUMMARY_DELAY};
use evensong_core::debug::Topic;
use evensong_proto::Status;
pub use failure::{ok_or_report, report_failure};
pub use file::keep_umask;
use format::{Format, Record};
pub use level::{Debug, Level, LogConfig, Subsystem, Target, Timestamp};
use quota::Quotas;
pub use stderr::{write_stderr, write_stderr_with_timeout};
use syslog::Syslog;
use targets::Targets;

use crate::failures::{self, Operation};
use crate::sys::fatal;

/// Why the logger did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// [`init`] was called twice.
    #[error("the logger is already running")]
    AlreadyRunning,
    /// Its thread could not be created.
    #[error("cannot start the logging thread: {0}")]
    Thread(#[source] std::io::Error),
}

/// The capacity of the queue to the logging thread.
const QUEUE_MAX: usize = 4096;
/// Maximum length of a message in bytes. A longer one is truncated and marked with `[cut]`.
const TEXT_MAX: usize = 4096;
/// How long an exiting daemon waits for the logging thread.
const FLUSH_MAX: Duration = Duration::from_secs(2);

/// For each subsystem, one more than the number of the least important level that is written; 0 if nothing is written.
static LEVELS: [AtomicU8; Subsystem::ALL.len()] =
    [const { AtomicU8::new(Level::Info as u8 + 1) }; Subsystem::ALL.len()];
static QUEUE: OnceLock<Queue> = OnceLock::new();
static EXIT_DEADLINE: OnceLock<Instant> = OnceLock::new();

enum Message {
    Record(Record),
    /// Carry out the requests in `PendingConfig`.
    Configure,
    /// Debug lines have been suppressed, so their count becomes due.
    Suppressed,
    /// Reply once all earlier records are written.
    Flush(SyncSender<()>),
    Stop,
}

/// The sending side of the queue to the logging thread.
#[derive(Clone)]
struct Queue {
    sender: SyncSender<Message>,
    dropped: Arc<AtomicU64>,
    pending: Arc<Mutex<PendingConfig>>,
    debug: Arc<DebugLimits>,
}

/// The limits on debug lines, which the logging thread shares.
struct DebugLimits {
    rates: RateLimits,
    quotas: Quotas,
}

/// The requests that the logging thread has not carried out yet. A full queue must not lose them.
#[derive(Default)]
struct PendingConfig {
    config: Option<LogConfig>,
    reopens: bool,
    /// Takes the result of reopening the files.
    on_reopened: Option<Box<dyn FnOnce(Status) + Send>>,
    /// Set if the `Configure` message did not fit into the queue. The thread checks this after every message that it
    /// receives.
    is_unsignalled: bool,
}

fn lock(pending: &Mutex<PendingConfig>) -> MutexGuard<'_, PendingConfig> {
    pending.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Queue {
    /// Queues a record, or counts it as dropped. Returns `false` if the thread has exited.
    fn put(&self, record: Record) -> bool {
        let has_place = self.debug.quotas.take(&record);
        if !has_place {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            return true;
        }
        match self.sender.try_send(Message::Record(record)) {
            Ok(()) => true,
            Err(TrySendError::Full(message)) => {
                if let Message::Record(record) = message {
                    self.debug.quotas.release(&record);
                }
                self.dropped.fetch_add(1, Ordering::Relaxed);
                true
            }
            Err(TrySendError::Disconnected(_)) => false,
        }
    }

    /// Whether the rate limit lets a debug line of this topic through.
    fn admit(&self, topic: Topic, now: Instant) -> bool {
        let verdict = self.debug.rates.offer(topic, now);
        if verdict == Verdict::FirstSuppressed {
            // If the queue is full, the thread finds the count after its next message.
            let _is_awake = self.sender.try_send(Message::Suppressed);
        }
        verdict == Verdict::Written
    }

    /// Queues a message, waiting for free space until `deadline`. Returns whether it was queued.
    fn put_by(&self, mut message: Message, deadline: Instant) -> bool {
        loop {
            match self.sender.try_send(message) {
                Ok(()) => return true,
                Err(TrySendError::Full(back)) if Instant::now() < deadline => message = back,
                Err(_) => return false,
            }
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// Passes new settings to the thread. If the current targets block and the queue is full, the settings apply as
    /// soon as the thread receives its next message.
    fn configure(&self, config: LogConfig) {
        self.request(|pending| pending.config = Some(config));
    }

    /// Asks the thread to reopen the log files, in the same way.
    fn reopen(&self) {
        self.request(|pending| pending.reopens = true);
    }

    /// Does the same, and has the thread call `on_reopened` in place of the function of any request that still waits.
    fn reopen_then(&self, on_reopened: impl FnOnce(Status) + Send + 'static) {
        self.request(|pending| {
            pending.reopens = true;
            pending.on_reopened = Some(Box::new(on_reopened));
        });
    }

    fn request(&self, change: impl FnOnce(&mut PendingConfig)) {
        let mut pending = lock(&self.pending);
        change(&mut pending);
        pending.is_unsignalled = self.sender.try_send(Message::Configure).is_err();
    }

    fn flush(&self, timeout: Duration) -> bool {
        let deadline = Instant::now() + timeout;
        let (sender, receiver) = mpsc::sync_channel(1);
        self.put_by(Message::Flush(sender), deadline)
            && receiver.recv_timeout(deadline.saturating_duration_since(Instant::now())).is_ok()
    }
}

/// Owns the logging thread. Dropping it writes the queued records, with a timeout.
pub struct Logger {
    queue: Queue,
    thread: Option<JoinHandle<()>>,
    /// `FLUSH_MAX`, except in tests.
    flush_max: Duration,
}

impl Drop for Logger {
    fn drop(&mut self) {
        let mut timeout = self.flush_max;
        if let Some(deadline) = EXIT_DEADLINE.get() {
            timeout = timeout.min(deadline.saturating_duration_since(Instant::now()));
        }
        // A blocked target must not prevent the daemon from exiting, so the thread is joined only if the flush
        // succeeded.
        if self.queue.flush(timeout) && self.queue.put_by(Message::Stop, Instant::now() + timeout) {
            if let Some(thread) = self.thread.take() {
                // A panic there has been reported by the panic hook.
                let _ = thread.join();
            }
        }
    }
}

/// Starts the logger. Call it once, before starting other threads and before enabling real-time scheduling, so that the
/// logging thread keeps the normal scheduling class. A target that cannot be opened is skipped, and the error is logged
/// to the others.
pub fn init(config: &LogConfig) -> Result<Logger, StartError> {
    let logger = start(config)?;
    set_levels(config);
    if QUEUE.set(logger.queue.clone()).is_err() {
        return Err(StartError::AlreadyRunning);
    }
    Ok(logger)
}

/// Sets the levels that `enabled` checks, and turns the flight recorder on or off.
fn set_levels(config: &LogConfig) {
    flight::switch(config.blackbox);
    for subsystem in Subsystem::ALL {
        let level = config.target(subsystem).level().map_or(0, |level| level as u8 + 1);
        LEVELS[subsystem as usize].store(level, Ordering::Relaxed);
    }
}

/// Applies new settings while the daemon runs.
pub fn reconfigure(config: LogConfig) {
    set_levels(&config);
    if let Some(queue) = QUEUE.get() {
        queue.configure(config);
    }
}

fn start(config: &LogConfig) -> Result<Logger, StartError> {
    let (targets, errors) = Targets::open(config.clone());
    let (sender, receiver) = mpsc::sync_channel(QUEUE_MAX);
    let debug = Arc::new(DebugLimits { rates: RateLimits::new(Instant::now()), quotas: Quotas::default() });
    let queue = Queue { sender, dropped: Arc::new(AtomicU64::new(0)), pending: Arc::default(), debug: debug.clone() };
    let (dropped, pending) = (queue.dropped.clone(), queue.pending.clone());
    let thread = std::thread::Builder::new()
        .name("log".to_owned())
        .spawn(move || write_all(targets, &receiver, &dropped, &pending, &debug))
        .map_err(StartError::Thread)?;
    for message in errors {
        // The target that failed may be the only one, so write the error to standard error too.
        if !config.general.to_stderr {
            write_stderr_with_timeout(format!("{message}\n"));
        }
        queue.put(record(Level::Error, Subsystem::Main, message, Location::caller()));
    }
    Ok(Logger { queue, thread: Some(thread), flush_max: FLUSH_MAX })
}

/// The main loop of the logging thread.
fn write_all(
    mut targets: Targets,
    receiver: &Receiver<Message>,
    dropped: &AtomicU64,
    pending: &Mutex<PendingConfig>,
    debug: &DebugLimits,
) {
    let mut summary_due = None;
    while let Some(message) = receive(receiver, summary_due) {
        let mut is_due = std::mem::take(&mut lock(pending).is_unsignalled);
        match message {
            Message::Record(record) => {
                debug.quotas.release(&record);
                targets.write(&record);
            }
            Message::Suppressed => {}
            Message::Configure => is_due = true,
            Message::Flush(answer) => {
                write_summaries(&mut targets, &debug.rates);
                // The caller may have timed out.
                let _ = answer.send(());
            }
            Message::Stop => return,
        }
        // The lock is released before the settings are applied, because opening a file can block.
        let PendingConfig { config, reopens, on_reopened, .. } =
            if is_due { std::mem::take(&mut *lock(pending)) } else { PendingConfig::default() };
        // New settings may switch the debug log off, so the counts come before them.
        if config.is_some() || summary_due.is_some_and(|due| due <= Instant::now()) {
            write_summaries(&mut targets, &debug.rates);
            summary_due = None;
        }
        if summary_due.is_none() && debug.rates.has_suppressed() {
            summary_due = Some(Instant::now() + SUMMARY_DELAY);
        }
        if let Some(config) = config {
            configure(&mut targets, config);
        }
        if reopens {
            let status = targets.reopen();
            if let Some(on_reopened) = on_reopened {
                on_reopened(status);
            }
        }
        let lost = dropped.swap(0, Ordering::Relaxed);
        if lost > 0 {
            failures::record(Operation::Log, "the log destinations are too slow");
            let text = format!("{lost} log messages were lost: the log destinations are too slow");
            targets.write(&record(Level::Warning, Subsystem::Main, text, Location::caller()));
        }
    }
}

/// Waits for the next message, but not beyond the time at which the counts of suppressed lines are due. Returns `None`
/// if all senders are gone.
fn receive(receiver: &Receiver<Message>, summary_due: Option<Instant>) -> Option<Message> {
    let Some(due) = summary_due else { return receiver.recv().ok() };
    match receiver.recv_timeout(due.saturating_duration_since(Instant::now())) {
        Ok(message) => Some(message),
        Err(RecvTimeoutError::Timeout) => Some(Message::Suppressed),
        Err(RecvTimeoutError::Disconnected) => None,
    }
}

fn write_summaries(targets: &mut Targets, rates: &RateLimits) {
    for (level, subsystem, text) in rates.take_summaries() {
        targets.write(&record(level, subsystem, text, Location::caller()));
    }
}

fn configure(targets: &mut Targets, config: LogConfig) {
    for message in targets.reconfigure(config) {
        targets.write(&record(Level::Error, Subsystem::Main, message, Location::caller()));
    }
}

fn record(level: Level, subsystem: Subsystem, mut text: String, source: &'static Location<'static>) -> Record {
    if text.len() > TEXT_MAX {
        let mut end = TEXT_MAX;
        while !text.is_char_boundary(end) {
            end -= 1;
        }
        text.truncate(end);
        text.push_str(" [cut]");
    }
    Record { level, subsystem, time: SystemTime::now(), text, source }
}

/// Whether a message of this level and subsystem would be written.
#[inline]
pub fn enabled(level: Level, subsystem: Subsystem) -> bool {
    (level as u8) < LEVELS[subsystem as usize].load(Ordering::Relaxed)
}

/// Logs a message whose source is the caller. It never blocks while the logger runs.
#[track_caller]
pub fn log(level: Level, subsystem: Subsystem, text: impl Into<String>) {
    log_from(level, subsystem, text.into(), Location::caller());
}

/// Logs a message that was written at `source`.
pub fn log_from(level: Level, subsystem: Subsystem, text: String, source: &'static Location<'static>) {
    // The flight recorder keeps frames in buffers of their own, so that they displace no other line.
    if level != Level::Trace {
        flight::note(level, subsystem, &text);
    }
    if !enabled(level, subsystem) {
        return;
    }
    let record = record(level, subsystem, text, source);
    match QUEUE.get() {
        Some(queue) if queue.put(record.clone()) => {}
        _ => {
            let line = Format::new(&LogConfig::default()).for_stderr(&record);
            // A failed write to standard error cannot be reported anywhere.
            let _ = std::io::stderr().write_all(line.as_bytes());
        }
    }
}

/// Writes a startup error to syslog, because the distributions' systemd units discard standard error, and to the log
/// file that `configured` names. Does nothing if the logger has started, since the error has then been logged already.
pub fn report_startup_error(ident: &str, text: &str, configured: impl FnOnce() -> LogConfig + Send + 'static) {
    if QUEUE.get().is_some() {
        return;
    }
    let error = |line: &str| record(Level::Error, Subsystem::Main, line.to_owned(), Location::caller());
    let records = Vec::from_iter(text.lines().map(error));

    let format = Format::new(&LogConfig { ident: ident.to_owned(), ..LogConfig::default() });
    let mut syslog = Syslog::default();
    for record in &records {
        syslog.send(&format.for_syslog(record, level::FACILITY_DAEMON), |_| String::new());
    }
    stderr::with_timeout(move || write_to_file_only(configured(), &records));
}

/// Writes records of the subsystem `MAIN` to its log file, if it has one.
fn write_to_file_only(mut config: LogConfig, records: &[Record]) {
    config.general = Target { to_stderr: false, to_syslog: false, ..config.target(Subsystem::Main).clone() };
    config.subsystems.clear();
    // A file that cannot be opened is not worth a second error: the first one goes to standard error and syslog too.
    let (mut targets, _errors) = Targets::open(config);
    for record in records {
        targets.write(record);
    }
}

/// Asks the logging thread to reopen the log files.
pub fn reopen() {
    if let Some(queue) = QUEUE.get() {
        queue.reopen();
    }
}

/// Asks the logging thread to reopen the log files, and to pass the result to `on_reopened`. One reopening serves all
/// requests that wait for it, and only the function of the latest is called. So a blocked thread accumulates nothing.
pub fn reopen_then(on_reopened: impl FnOnce(Status) + Send + 'static) {
    match QUEUE.get() {
        Some(queue) => queue.reopen_then(on_reopened),
        None => on_reopened(Status::Library),
    }
}

/// Makes the exiting daemon give up on a blocked target at `deadline`, even if it has not waited for `FLUSH_MAX` yet.
pub fn set_exit_deadline(deadline: Instant) {
    EXIT_DEADLINE.get_or_init(|| deadline);
}

/// Waits until everything logged so far is written. Returns `false` after `timeout`.
pub fn flush(timeout: Duration) -> bool {
    QUEUE.get().is_none_or(|queue| queue.flush(timeout))
}

/// Installs a hook that logs a panic, waits for the log and the flight recorder to be written, and aborts: a daemon
/// whose state is unknown must not go on. A panic inside `contain_panic` is only logged at debug level,
/// because the owner of the failed part reports it.
pub fn abort_on_panic() {
    std::panic::set_hook(Box::new(|panic| {
        if evensong_core::containment::is_contained() {
            return log(Level::Debug, Subsystem::Main, panic.to_string());
        }
        log(Level::Emerg, Subsystem::Main, panic.to_string());
        if std::thread::current().name() != Some("log") {
            flush(FLUSH_MAX);
        }
        flight::dump_with_timeout(FLUSH_MAX);
        fatal::abort();
    }));
}

/// Logs fatal signals and dumps the blackbox before the process dies.
pub fn report_fatal_signals() {
    let report = |signal| {
        log(Level::Crit, Subsystem::Main, format!("Fatal signal {signal}"));
        match flight::dump_after_crash() {
            Some(Ok(path)) => log(Level::Notice, Subsystem::Main, format!("Blackbox written to {}", path.display())),
            Some(Err(error)) => log(Level::Error, Subsystem::Main, format!("Cannot write the blackbox: {error}")),
            None => {}
        }
        flush(FLUSH_MAX);
    };
    if let Err(error) = fatal::install(report) {
        log(Level::Warning, Subsystem::Main, format!("No blackbox will be written on a fatal signal: {error}"));
    }
}

/// Logs at a level: `log::at!(Level::Info, Subsystem::Main, "text {}", value)`.
macro_rules! at {
    ($level:expr, $subsystem:expr, $($text:tt)+) => {
        if $crate::log::enabled($level, $subsystem) || $crate::log::flight::is_on() {
            $crate::log::log($level, $subsystem, format!($($text)+));
        }
    };
}
/// Logs an error.
macro_rules! error {
    ($subsystem:expr, $($text:tt)+) => { $crate::log::at!($crate::log::Level::Error, $subsystem, $($text)+) };
}
/// Logs a warning.
macro_rules! warning {
    ($subsystem:expr, $($text:tt)+) => { $crate::log::at!($crate::log::Level::Warning, $subsystem, $($text)+) };
}
/// Logs a normal event of interest to operators.
macro_rules! notice {
    ($subsystem:expr, $($text:tt)+) => { $crate::log::at!($crate::log::Level::Notice, $subsystem, $($text)+) };
}
/// Logs routine activity.
macro_rules! info {
    ($subsystem:expr, $($text:tt)+) => { $crate::log::at!($crate::log::Level::Info, $subsystem, $($text)+) };
}
#[allow(unused_imports)]
pub(crate) use {at, error, info, notice, warning};

#[cfg(test)]
mod tests;
