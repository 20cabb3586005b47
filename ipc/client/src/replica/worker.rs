//! The replica's thread, which connects the protocol to the group, the state and the callers.

use std::hash::{BuildHasher, RandomState};
use std::os::fd::{AsFd, BorrowedFd};
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

use nix::errno::Errno;
use nix::poll::{poll, PollFd, PollFlags};

use super::protocol::{Outcome, Protocol};
use super::queue::Call;
use super::shared::{Caller, Load, Progress, Shared};
use super::surroundings::Surroundings;
use super::{ReplicaOptions, StateMachine};
use crate::{Error, Event, Group, Result};

/// The maximum number of events, and of message bytes, that the thread receives before it acknowledges and applies
/// their entries.
const BATCH: usize = 1024;
const BATCH_BYTES: usize = 8 << 20;
/// How often timeouts are checked.
const TICK_MS: u8 = 100;
/// The pause before a send is retried under backpressure.
const BACKPRESSURE_MS: u8 = 1;

pub struct Worker<S: StateMachine> {
    shared: Arc<Shared<S>>,
    protocol: Protocol<Caller<S::Output>>,
    group: Group,
    surroundings: Surroundings,
    /// The size of the current ring; 0 until that is known.
    ring_nodes: u64,
    /// The calls that have ended since the last `exchange`.
    finished: Load,
    state_changes: u64,
    ticked: Instant,
}

impl<S: StateMachine> Worker<S> {
    /// Starts the thread of a replica that has joined its `group`.
    pub fn spawn(
        mut surroundings: Surroundings,
        group: Group,
        initial: S,
        mut options: ReplicaOptions,
    ) -> Result<(Arc<Shared<S>>, JoinHandle<()>)> {
        // A clock before 1970 or after 2554 counts as 0. A new history still exceeds all that the members remember.
        let clock = SystemTime::UNIX_EPOCH.elapsed().ok().and_then(|time| time.as_nanos().try_into().ok());
        let (seed, has_details) = (RandomState::new().hash_one(group.member()), options.has_details);
        let observer = options.observer.take();
        let spawn = options.spawn;
        let mut protocol = Protocol::new(group.member(), seed, clock.unwrap_or(0), options);
        protocol.set_quorate(surroundings.is_quorate()?);
        protocol.set_nodes(0, &surroundings.size().listed);
        let shared = Arc::new(Shared::new(&protocol, initial, has_details, observer)?);
        let worker = Worker {
            shared: Arc::clone(&shared),
            protocol,
            group,
            surroundings,
            ring_nodes: 0,
            finished: Load::default(),
            state_changes: 0,
            ticked: Instant::now(),
        };
        let thread = spawn("replica", Box::new(move || worker.run()));
        Ok((shared, thread.map_err(|error| Error::Refused(format!("cannot start a thread: {error}")))?))
    }

    fn run(mut self) {
        // The protocol reports a panic of the state or the loss handler. Any other comes from a waker or from this
        // crate.
        let served = catch_unwind(AssertUnwindSafe(|| self.serve()));
        let error = served.unwrap_or(Error::Stopped("its thread has panicked"));
        // Leave the group before reporting the error, because a caller that sees it may join again at once.
        self.group.sender.shut_down();
        self.shared.close(error.clone());
        // This takes the last requests, and returns the first error with which the replica was closed.
        let error = self.exchange().err().unwrap_or(error);
        self.protocol.stop(&error);
        self.report_failures();
    }

    fn serve(&mut self) -> Error {
        loop {
            if let Err(error) = self.step() {
                return error;
            }
        }
    }

    fn step(&mut self) -> Result<()> {
        let now = Instant::now();
        let is_drained = self.receive(now)?;
        // A ring's quorum event precedes the reports sent on that ring. By the time that those reports make a view
        // active, that event has therefore arrived. The thread reads the quorum state in every step while the replica
        // is not ready, so that the state is current at that point.
        let is_due = now.duration_since(self.ticked) >= Duration::from_millis(TICK_MS.into());
        if is_due || self.protocol.readiness().is_err() {
            self.protocol.set_quorate(self.surroundings.is_quorate()?);
        }
        if is_due {
            self.ticked = now;
            self.protocol.expire(now);
            self.report_failures();
            if self.surroundings.refresh(now)? {
                self.protocol.set_nodes(self.nodes(), &self.surroundings.size().listed);
            }
        }
        // Acknowledge before applying, so that the other replicas need not wait for this one's state machine.
        self.protocol.flush(now, |frame| self.group.sender.offer(frame))?;
        let mut current = self.shared.current.lock_after_tasks();
        self.protocol.advance(&mut current, now, |call, outcome| finish(call, outcome, &mut self.finished))?;
        self.state_changes = current.changes;
        drop(current);
        self.exchange()?;
        let is_flushed = self.protocol.flush(now, |frame| self.group.sender.offer(frame))?;
        self.report_failures();
        if is_drained && self.finished.calls == 0 {
            self.sleep(if is_flushed { TICK_MS } else { BACKPRESSURE_MS })?;
        }
        Ok(())
    }

    /// Passes at most one batch of events to the protocol. Returns true if it has drained the event queue.
    fn receive(&mut self, now: Instant) -> Result<bool> {
        let mut bytes = 0;
        for _ in 0..BATCH {
            match self.group.try_recv()? {
                None => return Ok(true),
                Some(Event::Message(message)) => {
                    self.protocol.on_message(message.sender, &message.data, now)?;
                    bytes += message.data.len();
                    if bytes >= BATCH_BYTES {
                        break;
                    }
                }
                Some(Event::Membership(change)) => {
                    self.surroundings.invalidate(now);
                    self.protocol.on_change(|cluster| cluster.members = change.members)?;
                }
                Some(Event::Ring(ring)) => {
                    self.ring_nodes = ring.nodes.len() as u64;
                    let nodes = self.nodes();
                    self.protocol.on_change(|cluster| (cluster.ring, cluster.nodes) = (ring.id.sequence, nodes))?;
                }
            }
        }
        Ok(false)
    }

    /// The size of the cluster: the configured size, or that of the ring if the ring is larger. It is 0 until the first
    /// ring event.
    fn nodes(&self) -> u64 {
        match self.ring_nodes {
            0 => 0,
            ring_nodes => ring_nodes.max(self.surroundings.size().nodes),
        }
    }

    fn exchange(&mut self) -> Result<()> {
        let progress = Progress {
            finished: std::mem::take(&mut self.finished),
            state_changes: self.state_changes,
            refresh_error: self.surroundings.refresh_error(),
        };
        self.shared.exchange(&mut self.protocol, &progress)
    }

    fn report_failures(&mut self) {
        for (call, error) in self.protocol.take_failed() {
            finish(call, Outcome::Failed(self.shared.public(error)), &mut self.finished);
        }
    }

    fn sleep(&mut self, milliseconds: u8) -> Result<()> {
        let mut has_quorum_event = false;
        self.shared.rest(|wakeup: BorrowedFd<'_>| {
            let sources = [self.group.as_fd(), self.surroundings.quorum_fd(), wakeup];
            let mut fds = sources.map(|fd| PollFd::new(fd, PollFlags::POLLIN));
            match poll(&mut fds, milliseconds) {
                // A signal only shortens the wait. Any other error would repeat at once, and the thread would spin.
                Ok(_) | Err(Errno::EINTR) => {}
                Err(error) => return Err(Error::Refused(format!("cannot poll: {error}"))),
            }
            // An unknown event counts as readable, so that the read reports what it means.
            let [_, quorum_readable, is_woken] = fds.map(|fd| fd.any().unwrap_or(true));
            has_quorum_event = quorum_readable;
            Ok(is_woken)
        })?;
        if has_quorum_event {
            self.protocol.set_quorate(self.surroundings.is_quorate()?);
        }
        Ok(())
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
