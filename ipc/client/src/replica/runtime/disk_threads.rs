//! The two threads that do a replica's disk I/O, so that the replica's own thread never waits for the disk. One appends
//! to the log. The other does all further jobs, so that a large snapshot does not delay an update.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nix::sys::eventfd::{EfdFlags, EventFd};

use super::gauges::Gauges;
use crate::replica::disk::{Home, JobRunner, LogWriter};
use crate::replica::model::work::{Batch, Done, Job};
use crate::replica::public::Spawn;
use crate::{Error, Result};

/// How often the log's thread checks that the directory is still there.
const VERIFY_PERIOD: Duration = Duration::from_secs(1);
/// How often the other thread measures the directory, if that has changed.
const MEASURE_PERIOD: Duration = Duration::from_secs(2);

pub struct DiskThreads {
    batches: mpsc::Sender<Batch>,
    jobs: mpsc::Sender<Job>,
    results: mpsc::Receiver<io::Result<Done>>,
    wakeup: Arc<EventFd>,
    gauges: Arc<Gauges>,
    /// This field is dropped last, when the threads have seen their channels close.
    _threads: Joiner,
}

impl DiskThreads {
    pub fn start(path: &Path, home: Home, writer: LogWriter, spawn: Spawn) -> Result<DiskThreads> {
        let refused = |error: io::Error| Error::Refused(format!("cannot start a thread: {error}"));
        let wakeup = EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK);
        let wakeup = Arc::new(wakeup.map_err(|error| Error::Refused(format!("cannot create an eventfd: {error}")))?);
        let mut threads = Joiner::default();
        let (sender, results) = mpsc::channel();
        let (batches, batch_queue) = mpsc::channel::<Batch>();
        let (jobs, job_queue) = mpsc::channel::<Job>();

        let gauges = Arc::new(Gauges::new(path));
        let reporter = Reporter { sender, wakeup: Arc::clone(&wakeup), gauges: Arc::clone(&gauges) };
        let log_reporter = reporter.clone();
        let append = move || log_reporter.run(|| append_batches(writer, &batch_queue, &log_reporter));
        threads.handles.push(spawn("replica-log", Box::new(append)).map_err(refused)?);
        let is_stopped = Arc::clone(&threads.is_stopped);
        let work = move || reporter.run(|| perform_jobs(JobRunner::new(home), &job_queue, &is_stopped, &reporter));
        threads.handles.push(spawn("replica-files", Box::new(work)).map_err(refused)?);
        Ok(DiskThreads { batches, jobs, results, wakeup, gauges, _threads: threads })
    }

    pub fn gauges(&self) -> Arc<Gauges> {
        Arc::clone(&self.gauges)
    }

    pub fn append(&self, batch: Batch) {
        // The thread ends only after a failure, which `try_recv` reports.
        let _ = self.batches.send(batch);
    }

    pub fn perform(&self, job: Job) {
        // As in `append`.
        let _ = self.jobs.send(job);
    }

    /// The next result, if there is one. After an error, the replica must stop.
    pub fn try_recv(&self) -> Result<Option<Done>> {
        match self.results.try_recv() {
            Ok(Ok(done)) => Ok(Some(done)),
            Ok(Err(error)) => Err(Error::Storage(error.to_string())),
            Err(_) => Ok(None),
        }
    }

    /// Makes the descriptor unreadable until the next result. Call `try_recv` afterwards.
    pub fn reset_wakeup(&self) {
        // The read fails only if the counter is 0 already.
        let _ = self.wakeup.read();
    }
}

/// Becomes readable when there may be a result.
impl AsFd for DiskThreads {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.wakeup.as_fd()
    }
}

#[derive(Clone)]
struct Reporter {
    sender: mpsc::Sender<io::Result<Done>>,
    wakeup: Arc<EventFd>,
    gauges: Arc<Gauges>,
}

impl Reporter {
    /// Runs the work of a thread, and reports the failure that ends it.
    fn run(&self, work: impl FnOnce() -> io::Result<()>) {
        // The panic hook has printed the message of a panic.
        let result = catch_unwind(AssertUnwindSafe(work));
        let result = result.unwrap_or_else(|_| Err(io::Error::other("a thread for its disk has panicked")));
        if let Err(error) = result {
            self.send(Err(error));
        }
    }

    fn send(&self, result: io::Result<Done>) {
        // The receiver is gone if the replica has stopped. If the wake-up fails, the replica wakes within a tick.
        let _ = self.sender.send(result);
        let _ = self.wakeup.write(1);
    }
}

/// Appends batches until their channel closes or one fails. Nothing may be written after a failure, because the contents
/// of the file are then unknown.
fn append_batches(mut writer: LogWriter, queue: &mpsc::Receiver<Batch>, reporter: &Reporter) -> io::Result<()> {
    let mut verified_at = Instant::now();
    loop {
        if verified_at.elapsed() >= VERIFY_PERIOD {
            writer.verify()?;
            verified_at = Instant::now();
        }
        match queue.recv_timeout(VERIFY_PERIOD) {
            Ok(batch) => {
                let began = Instant::now();
                reporter.send(Ok(Done::Synced { obsolete: writer.append(&batch)? }));
                reporter.gauges.note_sync(began.elapsed());
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return writer.sync_mark_file(),
        }
    }
}

fn perform_jobs(
    mut runner: JobRunner,
    queue: &mpsc::Receiver<Job>,
    is_stopped: &AtomicBool,
    reporter: &Reporter,
) -> io::Result<()> {
    reporter.gauges.measure_size();
    let mut measured_at = Instant::now();
    loop {
        if measured_at.elapsed() >= MEASURE_PERIOD {
            reporter.gauges.measure_size();
            measured_at = Instant::now();
        }
        let job = match queue.recv_timeout(MEASURE_PERIOD) {
            Ok(job) => job,
            Err(RecvTimeoutError::Timeout) => continue,
            Err(RecvTimeoutError::Disconnected) => break,
        };
        // The next start removes the files that the remaining jobs would have finished or removed.
        if is_stopped.load(Ordering::Relaxed) {
            break;
        }
        reporter.send(Ok(runner.perform(job)));
        reporter.gauges.note_change();
    }
    Ok(())
}

/// Waits for threads when it is dropped.
#[derive(Default)]
struct Joiner {
    handles: Vec<JoinHandle<()>>,
    is_stopped: Arc<AtomicBool>,
}

impl Drop for Joiner {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::Relaxed);
        for thread in self.handles.drain(..) {
            // The panic hook has printed the message of a panic.
            let _ = thread.join();
        }
    }
}
