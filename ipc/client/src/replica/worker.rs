//! The replica's thread, which connects the protocol to the group, the state and the callers.

use std::hash::{BuildHasher, RandomState};
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

use evensong_proto::request::{JOIN_EXPENDABLE, JOIN_TRANSITIONAL};

use super::announcer::Announcer;
use super::current::Outcome;
use super::disk::{self, Contents, DiskThreads, Opened, Owner};
use super::link::{Link, SnapshotWriter, TICK_MS};
use super::protocol::Protocol;
use super::queue::Call;
use super::shared::{Caller, Load, Progress, Shared};
use super::surroundings::Surroundings;
use super::{ReplicaOptions, StateMachine};
use crate::{Daemon, Error, Group, Result};

/// A replica that is connected to its daemon and has opened its directory, but has no thread yet.
pub struct Start {
    surroundings: Surroundings,
    group: Group,
    directory: Option<Opened>,
    options: ReplicaOptions,
}

impl Start {
    pub fn prepare(daemon: &Daemon, name: &str, options: ReplicaOptions) -> Result<Start> {
        let (surroundings, group) = Surroundings::connect(daemon, name)?;
        let mut directory = None;
        if let Some(path) = &options.directory {
            directory = Some(disk::open_path(path, Owner { group: name, node: group.member().node })?);
        }
        Ok(Start { surroundings, group, directory, options })
    }

    #[cfg(feature = "tokio")]
    pub fn sender(&self) -> crate::Sender {
        self.group.sender()
    }

    /// Joins the group, unless the replica has a directory. Its thread then joins after loading the files, because the
    /// other members would wait for its report meanwhile.
    pub fn join_unless_loading(&self) -> Result<()> {
        if self.directory.is_some() {
            return Ok(());
        }
        self.group.request_join(JOIN_EXPENDABLE)
    }

    /// Starts the replica's threads.
    pub fn spawn<S: StateMachine>(self, initial: S) -> Result<(Arc<Shared<S>>, JoinHandle<()>)> {
        let Start { mut surroundings, group, directory, mut options } = self;
        // A clock before 1970 or after 2554 counts as 0. A new history still exceeds all that the members remember.
        let clock = SystemTime::UNIX_EPOCH.elapsed().ok().and_then(|time| time.as_nanos().try_into().ok());
        let (seed, has_details) = (RandomState::new().hash_one(group.member()), options.has_details);
        let observer = options.observer.take();
        let spawn = options.spawn;
        let mut protocol = Protocol::new(group.member(), seed, clock.unwrap_or(0), options);
        protocol.set_quorate(surroundings.is_quorate()?);
        protocol.set_nodes(0, &surroundings.size().listed);
        let shared = Arc::new(Shared::new(&protocol, initial, directory.as_ref(), has_details, observer)?);

        let mut threads = None;
        let mut files = None;
        if let Some(Opened { contents, writer, .. }) = directory {
            threads = Some(DiskThreads::start(contents.home().clone(), writer, spawn)?);
            files = Some(contents);
        }
        let worker = Worker {
            shared: Arc::clone(&shared),
            announcer: surroundings.announcer(spawn),
            link: Link::new(protocol, group, surroundings, threads),
            finished: Load::default(),
            state_changes: 0,
            ticked: Instant::now(),
        };
        let thread = spawn("replica", Box::new(move || worker.run(files)));
        Ok((shared, thread.map_err(|error| Error::Refused(format!("cannot start a thread: {error}")))?))
    }
}

struct Worker<S: StateMachine> {
    shared: Arc<Shared<S>>,
    link: Link<Caller<S::Output>>,
    announcer: Announcer,
    /// The calls that have ended since the last `exchange`.
    finished: Load,
    state_changes: u64,
    ticked: Instant,
}

impl<S: StateMachine> Worker<S> {
    fn run(mut self, files: Option<Contents>) {
        // The protocol reports a panic of the state or the loss handler. Any other comes from a waker or from this
        // crate.
        let served = catch_unwind(AssertUnwindSafe(|| self.serve(files)));
        let error = served.unwrap_or(Error::Stopped("its thread has panicked"));
        // Leave the group before reporting the error, because a caller that sees it may join again at once.
        self.link.group.sender.shut_down();
        self.shared.close(error.clone());
        // This takes the last requests, and returns the first error with which the replica was closed.
        let error = self.exchange().err().unwrap_or(error);
        self.link.protocol.stop(&error);
        self.report_failures();
        // This comes last, because the disk may hang. A new replica waits a moment for the directory's lock.
        self.link.close_directory();
    }

    fn serve(&mut self, files: Option<Contents>) -> Error {
        if let Some(Err(error)) = files.map(|files| self.load_and_join(files)) {
            return error;
        }
        loop {
            if let Err(error) = self.step() {
                self.link.write_last_batch();
                return error;
            }
        }
    }

    fn load_and_join(&mut self, files: Contents) -> Result<()> {
        let recovered = files.replay(&mut self.shared.current.lock())?;
        self.link.protocol.recover(recovered, Instant::now());
        self.shared.check_open()?;
        self.link.group.request_join(JOIN_EXPENDABLE | JOIN_TRANSITIONAL)
    }

    fn step(&mut self) -> Result<()> {
        let now = Instant::now();
        let is_drained = self.link.receive(now)?;
        // A ring's quorum event precedes the reports sent on that ring. By the time that those reports make a view
        // active, that event has therefore arrived. The thread reads the quorum state in every step while the replica
        // is not ready, so that the state is current at that point.
        let is_due = now.duration_since(self.ticked) >= Duration::from_millis(TICK_MS.into());
        if is_due || self.link.protocol.readiness().is_err() {
            self.link.protocol.set_quorate(self.link.surroundings.is_quorate()?);
        }
        if is_due {
            self.tick(now)?;
        }
        // Acknowledge before applying, so that the other replicas need not wait for this one's state machine.
        self.link.flush(now)?;
        let mut current = self.shared.current.lock_after_tasks();
        self.link.protocol.advance(&mut current, now, |call, outcome| finish(call, outcome, &mut self.finished))?;
        self.state_changes = current.changes;
        drop(current);
        self.exchange()?;
        self.link.flush(now)?;
        self.report_failures();
        if self.link.protocol.begin_snapshot(now) {
            return self.write_snapshot();
        }
        if is_drained && self.finished.calls == 0 {
            self.shared.rest(|wakeup| self.link.sleep(Some(wakeup)))?;
        }
        Ok(())
    }

    fn tick(&mut self, now: Instant) -> Result<()> {
        self.ticked = now;
        self.link.protocol.expire(now);
        self.report_failures();
        self.announcer.announce(&self.shared.status(), now);
        if self.link.surroundings.refresh(now)? {
            self.link.protocol.set_nodes(self.link.nodes(), &self.link.surroundings.size().listed);
        }
        Ok(())
    }

    fn write_snapshot(&mut self) -> Result<()> {
        let check_open = || self.shared.check_open();
        let mut writer = SnapshotWriter::new(&mut self.link, &check_open);
        let result = self.shared.current.lock_after_tasks().call(|current| current.state.save_to(&mut writer))?;
        // This may call the loss handler, so the state is no longer locked.
        writer.finish(result)
    }

    fn exchange(&mut self) -> Result<()> {
        let progress = Progress {
            finished: std::mem::take(&mut self.finished),
            state_changes: self.state_changes,
            refresh_error: self.link.surroundings.refresh_error(),
        };
        self.shared.exchange(&mut self.link.protocol, &progress)
    }

    fn report_failures(&mut self) {
        for (call, error) in self.link.protocol.take_failed() {
            finish(call, Outcome::Failed(self.shared.public(error)), &mut self.finished);
        }
    }
}

fn finish<O>(mut call: Call<Caller<O>>, outcome: Outcome<O>, finished: &mut Load) {
    *finished = Load { calls: finished.calls + 1, bytes: finished.bytes + call.len() };
    match (&mut call.caller, outcome) {
        (Caller::Update(promise), Outcome::Applied(output)) => promise.complete(Ok(output)),
        (Caller::Update(promise), Outcome::Failed(error)) => promise.complete(Err(error)),
        (Caller::Barrier(promise), Outcome::Passed(restores)) => promise.complete(Ok(restores)),
        (Caller::Barrier(promise), Outcome::Failed(error)) => promise.complete(Err(error)),
        // A call gets the outcome of the other kind of call only if another replica's entry had the same id as this
        // call. Dropping the promise reports `UnknownOutcome`.
        (Caller::Update(_), Outcome::Passed(_)) | (Caller::Barrier(_), Outcome::Applied(_)) => {}
    }
}
