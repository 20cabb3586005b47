//! Sends a replica's report to its daemon, for `evensong replica status` and the metrics.
//!
//! The replica's thread must not wait for the daemon, so it only hands a sample to the reporter's thread, about once a
//! second. That thread makes a report of it (see `assessment`), and sends the report if it has changed. No failure here
//! concerns the replica.

use std::sync::mpsc::{channel, Receiver, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use evensong_proto::replica::{Report, REPORT_KEY};

use super::assessment::{Assessment, Condition, Sample};
use crate::replica::public::{Figures, Remark, Spawn, Status};
use crate::{Daemon, Error, Map, Result, Value};

/// The interval of samples. Shorter waits are a normal part of each membership change, and are not reported.
const PERIOD: Duration = Duration::from_secs(1);
/// If no sample comes for this long, a method of the state holds up the replica's thread.
const HELD_UP_AFTER: Duration = Duration::from_secs(3);
/// How long a request waits for the daemon. It is short, because the end of a replica waits for a request in progress.
const TIMEOUT: Duration = Duration::from_millis(250);
/// The pause after a failure to deliver a report.
const RETRY: Duration = Duration::from_secs(2);

/// The part that the replica's thread calls.
pub struct Reporter {
    /// The work of the thread, which each attempt to start it copies.
    courier: Plan,
    spawn: Spawn,
    thread: Option<Thread>,
    /// When the next sample is due.
    due: Instant,
    readiness: Readiness,
    /// Whether the last sample was of a wait, and its number of comparisons. A change of either is reported at once.
    sampled: (bool, u64),
}

#[derive(Clone)]
struct Plan {
    daemon: Daemon,
    assessment: Assessment,
}

#[derive(Clone, Copy)]
enum Readiness {
    Starting,
    Ready,
    WaitingSince(Instant),
}

struct Thread {
    /// The thread takes all queued samples at once, and no request takes long, so the queue stays short.
    samples: Sender<Sample>,
    /// Closes when the thread has done its work.
    ended: Receiver<()>,
    handle: JoinHandle<()>,
}

impl Reporter {
    /// Does not connect yet. A replica without a directory is never missed, so it sends nothing in its first second.
    pub fn new(daemon: &Daemon, assessment: Assessment, spawn: Spawn) -> Reporter {
        let mut due = Instant::now();
        if !assessment.has_directory() {
            due += PERIOD;
        }
        let courier = Plan { daemon: daemon.clone().with_timeout(TIMEOUT), assessment };
        Reporter { courier, spawn, thread: None, due, readiness: Readiness::Starting, sampled: (true, 0) }
    }

    /// Takes the current values. Call it several times a second. It never blocks.
    pub fn report(&mut self, status: &Status, figures: Figures, now: Instant) {
        let is_waiting = self.follow_wait(status, now);
        let sampled = (is_waiting, figures.comparison.as_ref().map_or(0, |comparison| comparison.count));
        let is_news = self.thread.is_some() && sampled != self.sampled;
        if now < self.due && !is_news {
            return;
        }
        self.due = now + PERIOD;
        self.sampled = sampled;
        let condition = match &status.waiting {
            Some(wait) if is_waiting => Condition::Waiting(wait.clone()),
            _ => Condition::Ready { is_durable: status.is_durable },
        };
        self.hand_over(Sample { condition, figures, remarks: status.remarks.clone(), at: now });
    }

    /// Returns whether the replica has a wait that is to be reported.
    fn follow_wait(&mut self, status: &Status, now: Instant) -> bool {
        if status.waiting.is_none() {
            self.readiness = Readiness::Ready;
            return false;
        }
        match self.readiness {
            Readiness::Starting => true,
            Readiness::Ready => {
                self.readiness = Readiness::WaitingSince(now);
                false
            }
            Readiness::WaitingSince(since) => now.duration_since(since) >= PERIOD,
        }
    }

    /// Reports the error with which the replica has stopped. The program may exit as soon as it learns of that error,
    /// so this waits up to `TIMEOUT` for the delivery. It does nothing if the daemon would not keep the report.
    pub fn report_failure(&mut self, error: &Error, figures: Figures, remarks: Vec<Remark>) {
        if !self.courier.assessment.has_directory() {
            return;
        }
        self.hand_over(Sample { condition: Condition::Stopped(error.clone()), figures, remarks, at: Instant::now() });
        if let Some(thread) = &self.thread {
            // Nothing is ever sent, and after a timeout the thread goes on by itself.
            let _ = thread.ended.recv_timeout(TIMEOUT);
        }
    }

    fn hand_over(&mut self, sample: Sample) {
        if self.thread.is_none() {
            self.start_thread();
        }
        if let Some(thread) = &self.thread {
            // The thread has ended if the daemon takes no reports.
            let _ = thread.samples.send(sample);
        }
    }

    /// After a failure, the next sample tries again.
    fn start_thread(&mut self) {
        let (samples, received) = channel();
        let (alive, ended) = channel();
        let plan = self.courier.clone();
        let work = move || {
            Courier { plan, shown: None, retry_at: Instant::now() }.run(&received);
            drop(alive);
        };
        if let Ok(handle) = (self.spawn)("replica-report", Box::new(work)) {
            self.thread = Some(Thread { samples, ended, handle });
        }
    }
}

impl Drop for Reporter {
    /// Waits for the thread, because a C program may unload the library next.
    fn drop(&mut self) {
        let Some(Thread { samples, handle, .. }) = self.thread.take() else { return };
        drop(samples);
        // The join fails only after a panic, which the panic hook has printed.
        let _ = handle.join();
    }
}

/// Sends the only report of a replica that has no thread. It blocks for as long as the `daemon`'s timeouts allow.
pub fn report_once(daemon: &Daemon, assessment: Assessment) {
    let plan = Plan { daemon: daemon.clone(), assessment };
    // The caller gets the replica's own error in any case.
    let _ = Courier { plan, shown: None, retry_at: Instant::now() }.send();
}

/// The part that runs on the reporter's thread, and talks to the daemon.
struct Courier {
    plan: Plan,
    /// The report that the daemon has, and the connection that keeps it there.
    shown: Option<(Report, Map)>,
    retry_at: Instant,
}

impl Courier {
    fn run(mut self, samples: &Receiver<Sample>) {
        loop {
            match samples.recv_timeout(HELD_UP_AFTER) {
                Ok(first) => self.plan.assessment.take(samples.try_iter().last().unwrap_or(first)),
                Err(RecvTimeoutError::Timeout) => self.plan.assessment.note_silence(),
                Err(RecvTimeoutError::Disconnected) => return,
            }
            let is_last = !self.plan.assessment.report().activity.is_running();
            if !is_last && Instant::now() < self.retry_at {
                continue;
            }
            match self.send() {
                // A daemon of release 0.7.0 takes no reports, and the replica does not outlive its daemon.
                Err(Error::ReadOnly) => return,
                Err(_) => self.retry_at = Instant::now() + RETRY,
                Ok(()) => {}
            }
            if is_last {
                return;
            }
        }
    }

    /// A failure closes the connection, which withdraws the outdated report.
    fn send(&mut self) -> Result<()> {
        let report = self.plan.assessment.report();
        if self.shown.as_ref().is_some_and(|(shown, _)| shown == report) {
            return Ok(());
        }
        let map = match self.shown.take() {
            Some((_, map)) => map,
            None => Map::statistics(&self.plan.daemon)?,
        };
        map.set(REPORT_KEY, Value::Binary(report.encode().into_bytes()))?;
        self.shown = Some((report.clone(), map));
        Ok(())
    }
}
