//! The replica's thread, which connects the protocol to the group, the disk, the state and the callers.
//!
//! The thread repeats `step`. After the start, only `apply` and a snapshot lock the application's state, so `receive`
//! and `flush` also run while the state writes a snapshot.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::Arc;
use std::time::{Duration, Instant};

use evensong_connection::cpg::{self, NoteOrEvent};
use evensong_proto::request::{JOIN_EXPENDABLE, JOIN_NOTES, JOIN_TRANSITIONAL};
use nix::errno::Errno;
use nix::poll::{poll, PollFd, PollFlags};

use super::announcer::Announcer;
use super::blocks::Blocks;
use super::disk_threads::DiskThreads;
use super::reporter::Reporter;
use super::shared::{Caller, Load, Progress, Shared};
use super::surroundings::Surroundings;
use crate::replica::disk::Contents;
use crate::replica::model::current::{Outcome, PANICKED};
use crate::replica::protocol::{Call, Protocol, Urgency};
use crate::replica::public::{Figures, Spawn, StateMachine};
use crate::{event, Error, Event, Group, Member, Result};

/// What a replica asks of its daemon when it joins the group.
pub const JOIN_FLAGS: u32 = JOIN_EXPENDABLE | JOIN_TRANSITIONAL | JOIN_NOTES;
/// The maximum number of events, and of message bytes, that the thread receives before it acknowledges and applies
/// their entries.
const EVENTS_MAX: usize = 1024;
const EVENT_BYTES_MAX: usize = 8 << 20;
/// How often timeouts are checked.
const TICK_MS: u8 = 100;
/// The pause before a send is retried under backpressure.
const BACKPRESSURE_MS: u8 = 1;
/// The state's write waits while this many bytes of its snapshot are not written yet.
const SNAPSHOT_BACKLOG_MAX: usize = 8 << 20;

pub struct Worker<S: StateMachine> {
    shared: Arc<Shared<S>>,
    protocol: Protocol<Caller<S::Output>>,
    group: Group,
    surroundings: Surroundings,
    /// `None` without a directory.
    disk: Option<DiskThreads>,
    announcer: Announcer,
    reporter: Reporter,
    /// Whether the daemon has sent a transitional configuration. One that can do so sends it before the first ring.
    has_seen_transitional: bool,
    /// Whether the daemon has refused the last message.
    has_backpressure: bool,
    /// The calls that have ended since the last `exchange`.
    finished: Load,
    state_changes: u64,
    ticked: Instant,
}

/// The path of an update.
impl<S: StateMachine> Worker<S> {
    fn step(&mut self) -> Result<()> {
        let now = Instant::now();
        let is_drained = self.receive(now)?;
        self.check_time_and_quorum(now)?;
        // Acknowledge before applying, so that the other replicas need not wait for this one's state machine.
        self.flush(now)?;
        self.apply(now)?;
        self.exchange()?;
        // This sends the requests that `exchange` has just taken.
        self.flush(now)?;
        self.report_failures();
        let must_save = self.protocol.begin_snapshot(now);
        if must_save {
            return self.write_snapshot();
        }
        if is_drained && self.finished.calls == 0 {
            let shared = Arc::clone(&self.shared);
            shared.rest(|wakeup| self.sleep(Some(wakeup)))?;
        }
        Ok(())
    }

    /// Passes the callers' requests to the protocol, and publishes its status.
    fn exchange(&mut self) -> Result<()> {
        let progress = Progress {
            finished: std::mem::take(&mut self.finished),
            state_changes: self.state_changes,
            refresh_error: self.surroundings.refresh_error(),
        };
        self.shared.exchange(&mut self.protocol, &progress)
    }

    /// Hands the protocol's messages to the daemon, and its batch and jobs to the disk's threads.
    fn flush(&mut self, now: Instant) -> Result<()> {
        let has_sent_all = self.protocol.flush(now, |frame| self.group.sender.offer(frame))?;
        self.has_backpressure = !has_sent_all;
        if let Some((addressee, note)) = self.protocol.take_note() {
            self.group.send_note(addressee, &note)?;
        }
        let Some(disk) = &self.disk else { return Ok(()) };
        if let Some(batch) = self.protocol.take_batch(Urgency::Normal, now) {
            // The log's thread passes it to `LogWriter::append`, and `receive` gets the result.
            disk.append(batch);
        }
        while let Some(job) = self.protocol.take_job(now) {
            disk.perform(job);
        }
        Ok(())
    }

    /// Passes the disk's results and a limited number of events to the protocol. Returns true if it can pass no more.
    fn receive(&mut self, now: Instant) -> Result<bool> {
        if let Some(disk) = &self.disk {
            while let Some(done) = disk.try_recv()? {
                self.protocol.on_done(done, now);
            }
        }
        let mut bytes = 0;
        for _ in 0..EVENTS_MAX {
            if !self.protocol.can_receive() {
                return Ok(true);
            }
            let event = match self.group.try_recv_raw()? {
                None => return Ok(true),
                Some(NoteOrEvent::Event(event)) => event,
                // The first note is the daemon's confirmation that it carries notes. They are safe only if it also reports
                // the end of each ring (rule 13).
                Some(NoteOrEvent::Note(note)) => {
                    if self.has_seen_transitional {
                        self.protocol.enable_notes();
                    }
                    self.protocol.on_note(Member { node: note.node.0, pid: note.pid }, note.data);
                    continue;
                }
            };
            if matches!(&event, cpg::Event::RingChange(change) if change.transitional) {
                self.has_seen_transitional = true;
                self.protocol.on_transitional()?;
                continue;
            }
            match event::convert(event) {
                Event::Message(message) => {
                    self.protocol.on_message(message.sender, &message.data, now)?;
                    bytes += message.data.len();
                    if bytes >= EVENT_BYTES_MAX {
                        break;
                    }
                }
                Event::Membership(change) => {
                    self.surroundings.invalidate(now);
                    self.protocol.on_change(|cluster| cluster.members = change.members)?;
                }
                Event::Ring(ring) => self.on_ring(ring.id.sequence, ring.nodes.len() as u64)?,
            }
        }
        Ok(false)
    }

    /// Locks the state, applies the committed entries, and gives this replica's callers their results.
    fn apply(&mut self, now: Instant) -> Result<()> {
        let mut current = self.shared.current.lock_after_tasks();
        self.protocol.advance(&mut current, now, |call, outcome| finish(call, outcome, &mut self.finished))?;
        self.state_changes = current.changes;
        Ok(())
    }

    fn report_failures(&mut self) {
        for (call, error) in self.protocol.take_failed() {
            finish(call, Outcome::Failed(self.shared.public(error)), &mut self.finished);
        }
    }
}

/// Gives a call its result, which wakes its caller.
fn finish<O>(mut call: Call<Caller<O>>, outcome: Outcome<O>, finished: &mut Load) {
    finished.calls += 1;
    finished.bytes += call.len();
    match (&mut call.caller, outcome) {
        (Caller::Update(completer), Outcome::Applied(output)) => completer.complete(Ok(output)),
        (Caller::Update(completer), Outcome::Failed(error)) => completer.complete(Err(error)),
        (Caller::Barrier(completer), Outcome::Passed(restores)) => completer.complete(Ok(restores)),
        (Caller::Barrier(completer), Outcome::Failed(error)) => completer.complete(Err(error)),
        // A call gets the outcome of the other kind of call only if another replica's entry had the same id as this
        // call. Dropping the completer reports `UnknownOutcome`.
        (Caller::Update(_), Outcome::Passed(_)) | (Caller::Barrier(_), Outcome::Applied(_)) => {}
    }
}

/// The start and the end of the thread, its waits, and snapshots.
impl<S: StateMachine> Worker<S> {
    pub fn new(
        shared: Arc<Shared<S>>,
        protocol: Protocol<Caller<S::Output>>,
        group: Group,
        surroundings: Surroundings,
        disk: Option<DiskThreads>,
        spawn: Spawn,
    ) -> Worker<S> {
        Worker {
            announcer: surroundings.announcer(spawn),
            reporter: surroundings.reporter(disk.as_ref().map(DiskThreads::gauges), spawn),
            shared,
            protocol,
            group,
            surroundings,
            disk,
            has_seen_transitional: false,
            has_backpressure: false,
            finished: Load::default(),
            state_changes: 0,
            ticked: Instant::now(),
        }
    }

    pub fn run(mut self, files: Option<Contents>) {
        // The protocol reports a panic of the state or the loss handler. Any other comes from a waker or from this
        // crate.
        let served = catch_unwind(AssertUnwindSafe(|| self.serve(files)));
        let error = served.unwrap_or(Error::Stopped("its thread has panicked"));
        // Leave the group before reporting the error, because a caller that sees it may join again at once.
        self.group.sender.shut_down();
        if error == PANICKED {
            self.shared.note_panic();
        }
        // A replica that its program has closed has not failed.
        if self.shared.check_open().is_ok() {
            self.reporter.report_failure(&error, self.figures(), self.shared.status().remarks);
        }
        self.shared.close(error.clone());
        // This takes the last requests, and returns the first error with which the replica was closed.
        let error = self.exchange().err().unwrap_or(error);
        self.protocol.stop(&error);
        self.report_failures();
        // This waits for the disk's threads, and unlocks the directory. It comes last, because the disk may hang. A new
        // replica waits a moment for the directory's lock.
        self.disk = None;
    }

    fn serve(&mut self, files: Option<Contents>) -> Error {
        if let Some(files) = files {
            if let Err(error) = self.load_and_join(files) {
                return error;
            }
        }
        loop {
            if let Err(error) = self.step() {
                // The daemon may be gone, and the next view has the same news.
                let _ = self.protocol.send_last_news(|frame| self.group.sender.offer(frame));
                self.write_last_batch();
                return error;
            }
        }
    }

    fn load_and_join(&mut self, files: Contents) -> Result<()> {
        self.reporter.report(&self.shared.status(), self.figures(), Instant::now());
        let recovered = files.replay(&mut self.shared.current.lock())?;
        self.protocol.recover(recovered, Instant::now());
        self.shared.check_open()?;
        self.group.request_join(JOIN_FLAGS)
    }

    /// Records what the replica has applied, so that its next start applies that at once.
    fn write_last_batch(&mut self) {
        let Some(disk) = &self.disk else { return };
        if let Some(batch) = self.protocol.take_batch(Urgency::Closing, Instant::now()) {
            disk.append(batch);
        }
    }

    fn on_ring(&mut self, sequence: u64, size: u64) -> Result<()> {
        if self.disk.is_some() && !self.has_seen_transitional {
            return Err(Error::Incompatible);
        }
        self.surroundings.set_ring_nodes(size);
        let nodes = self.surroundings.nodes();
        self.protocol.on_change(|cluster| {
            cluster.ring = sequence;
            cluster.nodes = nodes;
            cluster.is_transitional = false;
        })
    }

    fn check_time_and_quorum(&mut self, now: Instant) -> Result<()> {
        // A ring's quorum event precedes the reports sent on that ring. By the time that those reports make a view
        // active, that event has therefore arrived. The thread reads the quorum state in every step while the replica
        // is not ready, so that the state is current at that point.
        let is_due = now.duration_since(self.ticked) >= Duration::from_millis(TICK_MS.into());
        if is_due || self.protocol.readiness().is_err() {
            self.protocol.set_quorate(self.surroundings.is_quorate()?);
        }
        if is_due {
            self.tick(now)?;
        }
        Ok(())
    }

    fn tick(&mut self, now: Instant) -> Result<()> {
        self.ticked = now;
        self.protocol.expire(now);
        self.report_failures();
        let status = self.shared.status();
        self.announcer.announce(&status, now);
        self.reporter.report(&status, self.figures(), now);
        let is_refreshed = self.surroundings.refresh(now)?;
        if is_refreshed {
            self.protocol.set_nodes(self.surroundings.nodes(), self.surroundings.listed());
        }
        if self.surroundings.take_check_request() {
            self.protocol.request_comparison();
        }
        self.surroundings.serve_backups(&self.shared);
        Ok(())
    }

    fn figures(&self) -> Figures {
        let mut figures = self.protocol.figures();
        // Without a nodelist, nodes that have never taken part count too, but have no ids. A list without them would
        // make the group seem safer than it is.
        if self.surroundings.listed().is_empty() && (figures.voters.len() as u64) < self.surroundings.nodes() {
            figures.voters.clear();
        }
        figures
    }

    /// Waits for an event, a result of the disk, the `wakeup`, or a timeout. Returns whether `wakeup` is readable.
    fn sleep(&mut self, wakeup: Option<BorrowedFd<'_>>) -> Result<bool> {
        let quorum = self.surroundings.quorum_fd();
        let group = if self.protocol.can_receive() { Some(self.group.as_fd()) } else { None };
        let disk = self.disk.as_ref().map(AsFd::as_fd);
        let mut fds = [Some(quorum), wakeup, disk, group].map(|source| match source {
            Some(fd) => PollFd::new(fd, PollFlags::POLLIN),
            // This entry keeps the others in their places.
            None => PollFd::new(quorum, PollFlags::empty()),
        });
        match poll(&mut fds, self.longest_sleep_ms()) {
            // A signal only shortens the wait. Any other error would repeat at once, and the thread would spin.
            Ok(_) | Err(Errno::EINTR) => {}
            Err(error) => return Err(Error::Refused(format!("cannot poll: {error}"))),
        }
        // An unknown event counts as readable, so that the read reports what it means.
        let [has_quorum_event, is_woken, has_result, _] = fds.map(|fd| fd.any().unwrap_or(true));
        if has_result {
            if let Some(disk) = &self.disk {
                disk.reset_wakeup();
            }
        }
        if has_quorum_event {
            self.protocol.set_quorate(self.surroundings.is_quorate()?);
        }
        Ok(is_woken)
    }

    fn longest_sleep_ms(&self) -> u8 {
        if self.has_backpressure {
            return BACKPRESSURE_MS;
        }
        let Some(deadline) = self.protocol.deadline() else { return TICK_MS };
        let left = deadline.saturating_duration_since(Instant::now());
        left.as_micros().div_ceil(1000).min(TICK_MS.into()) as u8
    }

    /// Has the state write the snapshot that the protocol has begun.
    fn write_snapshot(&mut self) -> Result<()> {
        let shared = Arc::clone(&self.shared);
        // The state gets only an `io::Error`, and may ignore it. This keeps the error with which the replica must stop.
        let mut failure = None;
        let mut blocks = Blocks::new(|block| self.pass_block(block, &mut failure));
        let mut result = shared.current.lock_after_tasks().call(|current| current.state.save_to(&mut blocks))?;
        // The rest may call the loss handler, so the state is no longer locked.
        if result.is_ok() {
            result = blocks.finish();
        }
        match failure {
            Some(error) => Err(error),
            None => self.protocol.end_snapshot(result, Instant::now()),
        }
    }

    fn pass_block(&mut self, block: Vec<u8>, failure: &mut Option<Error>) -> io::Result<()> {
        if failure.is_none() {
            let is_needed = self.protocol.extend_snapshot(block);
            if !is_needed {
                return Err(io::Error::other("the snapshot is no longer needed"));
            }
            *failure = self.serve_during_snapshot().err();
        }
        match failure {
            Some(error) => Err(io::Error::other(error.clone())),
            None => Ok(()),
        }
    }

    /// Logs and acknowledges the other replicas' entries, until the disk can take more of the snapshot.
    fn serve_during_snapshot(&mut self) -> Result<()> {
        loop {
            self.shared.check_open()?;
            let now = Instant::now();
            let is_drained = self.receive(now)?;
            self.flush(now)?;
            if self.protocol.snapshot_backlog() < SNAPSHOT_BACKLOG_MAX {
                return Ok(());
            }
            if is_drained {
                self.sleep(None)?;
            }
        }
    }
}
