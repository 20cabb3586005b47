//! The replica's thread, and what it shares with the callers.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::os::fd::AsFd;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::poll::{poll, PollFd, PollFlags};
use nix::sys::eventfd::{EfdFlags, EventFd};
use parking_lot::{Condvar, Mutex};

use super::pending::{self, Pending, Promise};
use super::protocol::{Current, Outcome, Protocol};
use super::queue::Call;
use super::State;
use crate::{Change, Daemon, Error, Event, Group, Map, Quorum, Result, Watch};

const PENDING_MAX: usize = 4096;
const PENDING_BYTES_MAX: usize = 16 << 20;
/// Events that are handled before their entries are acknowledged and applied.
const BATCH: usize = 1024;
const BATCH_BYTES: usize = 8 << 20;
/// How often timeouts are checked.
const TICK_MS: u8 = 100;
const BACKPRESSURE_MS: u8 = 1;

enum Caller<O> {
    Update(Promise<O>),
    Barrier(Promise<u64>),
}

struct Submission<O> {
    update: Option<Vec<u8>>,
    deadline: Option<Instant>,
    caller: Caller<O>,
}

struct Inbox<O> {
    submissions: Vec<Submission<O>>,
    /// The number and bytes of the calls without a result.
    pending: (usize, usize),
    readiness: Result<()>,
    is_closed: bool,
    /// The thread needs a wake-up for the next submission.
    is_asleep: bool,
}

pub(super) struct Shared<S: State> {
    pub current: Mutex<Current<S>>,
    inbox: Mutex<Inbox<S::Output>>,
    /// Signals changes of `pending` and `readiness`.
    changed: Condvar,
    wakeup: EventFd,
}

impl<S: State> Shared<S> {
    pub fn submit_update(&self, update: &[u8], timeout: Duration) -> Result<Pending<S::Output>> {
        let (promise, pending) = pending::pair();
        self.submit(Some(update.to_vec()), timeout, Caller::Update(promise)).map(|()| pending)
    }

    pub fn submit_barrier(&self, timeout: Duration) -> Result<Pending<u64>> {
        let (promise, pending) = pending::pair();
        self.submit(None, timeout, Caller::Barrier(promise)).map(|()| pending)
    }

    fn submit(&self, update: Option<Vec<u8>>, timeout: Duration, caller: Caller<S::Output>) -> Result<()> {
        let mut inbox = self.inbox.lock();
        let is_full = |inbox: &Inbox<_>| inbox.pending.0 >= PENDING_MAX || inbox.pending.1 >= PENDING_BYTES_MAX;
        self.changed.wait_while(&mut inbox, |inbox| is_full(inbox) && !inbox.is_closed);
        if inbox.is_closed {
            return inbox.readiness.clone();
        }
        inbox.pending = (inbox.pending.0 + 1, inbox.pending.1 + update.as_ref().map_or(0, Vec::len));
        inbox.submissions.push(Submission { update, deadline: Instant::now().checked_add(timeout), caller });
        let must_wake = std::mem::take(&mut inbox.is_asleep);
        drop(inbox);
        if must_wake {
            self.wake();
        }
        Ok(())
    }

    pub fn wait_until_ready(&self, timeout: Duration) -> Result<()> {
        let mut inbox = self.inbox.lock();
        self.changed.wait_while_for(&mut inbox, |inbox| inbox.readiness.is_err() && !inbox.is_closed, timeout);
        inbox.readiness.clone()
    }

    /// Ends the thread, and refuses all further calls with the first such error.
    pub fn close(&self, error: Error) {
        let mut inbox = self.inbox.lock();
        if !std::mem::replace(&mut inbox.is_closed, true) {
            inbox.readiness = Err(error);
        }
        self.changed.notify_all();
        self.wake();
    }

    fn wake(&self) {
        // Only a counter that is about to overflow refuses, and that is readable anyway.
        let _ = self.wakeup.write(1);
    }
}

pub(super) struct Worker<S: State> {
    shared: Arc<Shared<S>>,
    protocol: Protocol<Caller<S::Output>>,
    group: Group,
    quorum: Watch<Quorum>,
    configuration: Map,
    reloads: Watch<Change>,
    /// The size of the current ring; 0 until that is known.
    ring_nodes: usize,
    /// The number and bytes of the calls that have ended since the callers were last told.
    finished: (usize, usize),
}

impl<S: State> Worker<S> {
    pub fn new(daemon: &Daemon, name: &str, initial: S) -> Result<Worker<S>> {
        let (mut quorum, configuration) = (daemon.watch_quorum()?, Map::configuration(daemon)?);
        let reloads = configuration.watch("config.")?;
        let wakeup = EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK);
        let wakeup = wakeup.map_err(|error| Error::Refused(format!("cannot create an eventfd: {error}")))?;
        let group = Group::join(daemon, format!("replica:{name}"))?;
        let mut protocol = Protocol::new(group.member(), RandomState::new().hash_one(group.member()));
        protocol.set_quorate(quorum.recv()?.quorate);
        let readiness = protocol.readiness();
        let inbox = Inbox { submissions: Vec::new(), pending: (0, 0), readiness, is_closed: false, is_asleep: false };
        let current = Mutex::new(Current { state: initial, restores: 0 });
        let shared = Arc::new(Shared { current, inbox: Mutex::new(inbox), changed: Condvar::new(), wakeup });
        Ok(Worker { shared, protocol, group, quorum, configuration, reloads, ring_nodes: 0, finished: (0, 0) })
    }

    pub fn shared(&self) -> Arc<Shared<S>> {
        Arc::clone(&self.shared)
    }

    pub fn run(mut self) {
        let error = catch_unwind(AssertUnwindSafe(|| self.serve())).unwrap_or(Error::Stopped("its state has panicked"));
        self.shared.close(error.clone());
        let _ = self.exchange();
        self.protocol.stop(&error);
        self.report_failures();
    }

    fn serve(&mut self) -> Error {
        let mut ticked = Instant::now();
        loop {
            if let Err(error) = self.step(&mut ticked) {
                return error;
            }
        }
    }

    fn step(&mut self, ticked: &mut Instant) -> Result<()> {
        let now = Instant::now();
        let is_drained = self.receive(now)?;
        // The verdict on a ring precedes the reports in it, so an active view has the current one.
        let is_due = now.duration_since(*ticked) >= Duration::from_millis(TICK_MS.into());
        if is_due || self.protocol.readiness().is_err() {
            self.receive_quorum()?;
        }
        if is_due {
            *ticked = now;
            self.protocol.expire(now);
            while self.reloads.try_recv()?.is_some() {
                self.protocol.set_nodes(count_nodes(&self.configuration, self.ring_nodes)?);
            }
        }
        // The others need not wait for the updates to be applied here.
        self.protocol.flush(now, |frame| self.group.try_send(frame))?;
        let finish = |call, outcome| finish(call, outcome, &mut self.finished);
        self.protocol.advance(&mut self.shared.current.lock(), now, finish);
        self.exchange()?;
        let is_flushed = self.protocol.flush(now, |frame| self.group.try_send(frame))?;
        self.report_failures();
        if is_drained && self.finished.0 == 0 {
            self.sleep(if is_flushed { TICK_MS } else { BACKPRESSURE_MS })?;
        }
        Ok(())
    }

    /// Returns whether no event is left.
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
                    let nodes = count_nodes(&self.configuration, self.ring_nodes)?;
                    self.protocol.on_change(|cluster| (cluster.members, cluster.nodes) = (change.members, nodes))?;
                }
                Some(Event::Ring(ring)) => {
                    self.ring_nodes = ring.nodes.len();
                    let nodes = count_nodes(&self.configuration, self.ring_nodes)?;
                    self.protocol.on_change(|cluster| (cluster.ring, cluster.nodes) = (ring.id.sequence, nodes))?;
                }
                #[allow(unreachable_patterns, reason = "outside this crate, `Event` is not exhaustive")]
                Some(_) => {}
            }
        }
        Ok(false)
    }

    fn receive_quorum(&mut self) -> Result<()> {
        while let Some(quorum) = self.quorum.try_recv()? {
            self.protocol.set_quorate(quorum.quorate);
        }
        Ok(())
    }

    /// Takes the new calls, and tells the callers what has changed. Fails once the replica is closed.
    fn exchange(&mut self) -> Result<()> {
        let (readiness, (count, bytes)) = (self.protocol.readiness(), std::mem::take(&mut self.finished));
        let mut inbox = self.shared.inbox.lock();
        inbox.pending = (inbox.pending.0 - count, inbox.pending.1 - bytes);
        if count > 0 || readiness != inbox.readiness {
            self.shared.changed.notify_all();
        }
        for Submission { update, deadline, caller } in inbox.submissions.drain(..) {
            self.protocol.submit(update, deadline, caller);
        }
        if inbox.is_closed {
            return inbox.readiness.clone();
        }
        inbox.readiness = readiness;
        Ok(())
    }

    fn report_failures(&mut self) {
        for (call, error) in self.protocol.take_failed() {
            finish(call, Outcome::Failed(error), &mut self.finished);
        }
    }

    fn sleep(&mut self, milliseconds: u8) -> Result<()> {
        let mut inbox = self.shared.inbox.lock();
        if !inbox.submissions.is_empty() {
            return Ok(());
        }
        inbox.is_asleep = true;
        drop(inbox);
        let sources = [self.group.as_fd(), self.quorum.as_fd(), self.shared.wakeup.as_fd()];
        let mut fds = sources.map(|fd| PollFd::new(fd, PollFlags::POLLIN));
        // An interrupted wait is only a short one.
        let _ = poll(&mut fds, milliseconds);
        let [_, has_verdict, is_woken] = fds.map(|fd| fd.any().unwrap_or(true));
        self.shared.inbox.lock().is_asleep = false;
        if is_woken {
            let _ = self.shared.wakeup.read();
        }
        if has_verdict {
            self.receive_quorum()?;
        }
        Ok(())
    }
}

fn finish<O>(mut call: Call<Caller<O>>, outcome: Outcome<O>, finished: &mut (usize, usize)) {
    *finished = (finished.0 + 1, finished.1 + call.entry.len());
    match (&mut call.caller, outcome) {
        (Caller::Update(promise), Outcome::Applied(output)) => promise.complete(Ok(output)),
        (Caller::Update(promise), Outcome::Failed(error)) => promise.complete(Err(error)),
        (Caller::Barrier(promise), Outcome::Passed(restores)) => promise.complete(Ok(restores)),
        (Caller::Barrier(promise), Outcome::Failed(error)) => promise.complete(Err(error)),
        // Another replica's entry had the same id.
        (Caller::Update(_), Outcome::Passed(_)) | (Caller::Barrier(_), Outcome::Applied(_)) => {}
    }
}

/// The size of the cluster; 0 while that of the ring is not known.
fn count_nodes(configuration: &Map, ring_nodes: usize) -> Result<u64> {
    const PREFIX: &str = "nodelist.node.";
    if ring_nodes == 0 {
        return Ok(0);
    }
    let keys = configuration.entries(PREFIX)?;
    let listed = BTreeSet::from_iter(keys.keys().filter_map(|key| key.strip_prefix(PREFIX)?.split('.').next()));
    let configured = match listed.len() {
        0 => configuration.get("quorum.expected_votes")?.and_then(|votes| votes.as_u64()).unwrap_or(0),
        count => count as u64,
    };
    Ok(configured.max(ring_nodes as u64))
}
