//! The daemon's own failing operations, which `evensong status` shows.
//!
//! The daemon survives most errors of its host, for example by trying again or by refusing one client. The log alone
//! cannot tell an operator whether such an error persists, and the log may be the part that fails. So every thread
//! records its failures here, and each review of the diagnosis reads them.
//! `log::report_failure` records a failure and also logs it.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long a passing failure stays listed. That outlasts the pause between any two attempts, so that an operation
/// which keeps failing is listed without a gap, and logged once.
const MEMORY: Duration = Duration::from_secs(10);
/// An operation counts as hung after this time. A busy disk rarely needs as long.
const HUNG: Duration = Duration::from_secs(3);

static FAILURES: Mutex<Failures> = Mutex::new(Failures(BTreeMap::new()));
/// Whether a failure may have left a descriptor of the event loop ready.
static MAY_SPIN: AtomicBool = AtomicBool::new(false);

/// Something that the daemon does, and that can fail without ending it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    Accept,
    Notify,
    Allocate,
    Poll,
    Send,
    Receive,
    Interfaces,
    Random,
    Wake,
    Reload,
    Log,
    History,
    State,
    Promises,
    Register,
    RunDir,
    Measure,
    Watchdog,
    Diagnosis,
}

impl Operation {
    /// The words after "cannot", and the consequence.
    fn words(self) -> (&'static str, &'static str) {
        match self {
            Operation::Accept => ("accept a client", "new clients wait or get an error"),
            Operation::Notify => ("write to a client's socket", "its events are late"),
            Operation::Allocate => ("allocate memory for a client's events", "the client is disconnected"),
            Operation::Poll => ("poll or read a descriptor", "it responds late"),
            Operation::Send => ("send to other nodes", "the packets are lost"),
            Operation::Receive => ("receive from other nodes", "it may be removed from the ring"),
            Operation::Interfaces => ("query the network interfaces and routes", "it misses their changes"),
            Operation::Random => ("get random bytes", "the ring uses no session keys"),
            Operation::Wake => ("wake its event loop", "reloads and lookups are late"),
            Operation::Reload => ("finish a reload", "the previous configuration remains active"),
            Operation::Log => ("write its log", "messages are lost"),
            Operation::History => ("write the history", "events may be lost"),
            Operation::State => ("store its state", "after a restart, ring ids may repeat"),
            Operation::Promises => ("record its promises", "after a restart, quorum may wait for absent nodes"),
            Operation::Register => ("record its replicas", "a durable group may not be missed when it stops"),
            Operation::RunDir => ("restore its run directory", "commands and new clients may not reach it"),
            Operation::Measure => ("measure a resource", "the resource's recovery action may follow"),
            Operation::Watchdog => ("use the watchdog", "the host is unprotected, or is about to be reset"),
            Operation::Diagnosis => ("diagnose the cluster", "some problems are not shown until it is restarted"),
        }
    }

    /// A sentence without its subject, which is the daemon.
    pub fn describe(self, error: &str) -> String {
        let (verb, consequence) = self.words();
        format!("cannot {verb} ({error}): {consequence}")
    }
}

/// When a failure is listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Course {
    /// For `MEMORY` after it was recorded.
    Passing,
    /// Until it is cleared.
    Lasting,
    /// From `HUNG` after it was recorded, until it is cleared.
    Pending,
}

/// The latest error of each operation, and its time. The keys bound the size.
#[derive(Debug, Default)]
struct Failures(BTreeMap<(Operation, Course), (String, Instant)>);

impl Failures {
    /// Returns true unless this failure continues a series.
    fn insert(&mut self, key: (Operation, Course), error: String, now: Instant) -> bool {
        let previous = self.0.insert(key, (error, now));
        previous.is_none_or(|(_, at)| !is_listed(key.1, now.saturating_duration_since(at)))
    }

    fn listed(&self, now: Instant) -> BTreeMap<Operation, String> {
        let listed =
            self.0.iter().filter(|((_, course), (_, at))| is_listed(*course, now.saturating_duration_since(*at)));
        listed.map(|((operation, _), (error, _))| (*operation, operation.describe(error))).collect()
    }
}

fn is_listed(course: Course, age: Duration) -> bool {
    match course {
        Course::Passing => age < MEMORY,
        Course::Lasting => true,
        Course::Pending => age >= HUNG,
    }
}

fn failures() -> MutexGuard<'static, Failures> {
    FAILURES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Lists a passing failure that the caller logs. Returns true unless it continues a series.
#[cold]
pub fn record(operation: Operation, error: impl Display) -> bool {
    MAY_SPIN.fetch_or(matches!(operation, Operation::Poll | Operation::Receive), Ordering::Relaxed);
    failures().insert((operation, Course::Passing), error.to_string(), Instant::now())
}

/// Lists a failure that the caller logs, until [`clear`] is called.
#[cold]
pub fn set(operation: Operation, error: impl Display) {
    failures().insert((operation, Course::Lasting), error.to_string(), Instant::now());
}

/// Ends the failure that [`set`] has listed.
pub fn clear(operation: Operation) {
    failures().0.remove(&(operation, Course::Lasting));
}

/// Runs `work`, which can block on `object`, and lists the operation while it hangs. Only one thread at a time may watch
/// an operation.
pub fn watch<T>(operation: Operation, object: impl Display, work: impl FnOnce() -> T) -> T {
    let key = (operation, Course::Pending);
    failures().insert(key, format!("{object} does not respond"), Instant::now());
    let result = work();
    failures().0.remove(&key);
    result
}

/// The failing operations, each with a sentence whose subject is missing.
pub fn listed(now: Instant) -> BTreeMap<Operation, String> {
    failures().listed(now)
}

/// Whether a failure since the last call may have left a descriptor ready, so that polling it would not sleep.
#[inline]
pub fn take_may_spin() -> bool {
    MAY_SPIN.load(Ordering::Relaxed) && MAY_SPIN.swap(false, Ordering::Relaxed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_passing_failure_expires_and_a_pending_operation_is_listed_once_it_hangs() {
        let (mut failures, start) = (Failures::default(), Instant::now());
        let courses = [
            (Operation::Accept, Course::Passing),
            (Operation::Log, Course::Pending),
            (Operation::State, Course::Lasting),
        ];
        for key in courses {
            failures.insert(key, "an error".to_owned(), start);
        }
        let listed = |seconds| Vec::from_iter(failures.listed(start + Duration::from_secs(seconds)).into_keys());
        assert_eq!(listed(1), [Operation::Accept, Operation::State]);
        assert_eq!(listed(60), [Operation::Log, Operation::State]);
    }

    #[test]
    fn only_the_first_failure_of_a_series_is_new() {
        let (mut failures, start) = (Failures::default(), Instant::now());
        let key = (Operation::Send, Course::Passing);
        let is_new =
            [0, 9, 18, 40].map(|seconds| failures.insert(key, String::new(), start + Duration::from_secs(seconds)));
        assert_eq!(is_new, [true, false, false, true]);
    }
}
