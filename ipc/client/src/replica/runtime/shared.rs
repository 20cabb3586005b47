//! The data that the replica's thread shares with the callers: the replicated state, the callers' requests, and the
//! replica's status.
//!
//! A caller leaves a request with `Shared::submit`, and the replica's thread takes it with `Shared::exchange`.
//!
//! A caller waits by running a closure (an *attempt*) on the [`Inbox`] after each change, until the closure returns a
//! result. So blocking threads and async tasks share the same code.

use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::eventfd::{EfdFlags, EventFd};
use parking_lot::{Condvar, Mutex};

use super::lock::Lock;
use super::pending::{self, Completer, Pending};
use crate::replica::disk::Opened;
use crate::replica::model::current::Current;
use crate::replica::model::wire;
use crate::replica::protocol::{LeaseRequest, Protocol};
use crate::replica::public::{Notice, Observer, Remark, StateMachine, Status, Wait};
use crate::{Error, Result, MAX_MESSAGE_SIZE};

pub const MAX_UPDATE_SIZE: usize = MAX_MESSAGE_SIZE - wire::UPDATE_HEADER;
const PENDING_MAX: usize = 4096;
const PENDING_BYTES_MAX: usize = 16 << 20;
/// The status reports a stall if calls are pending and none has had a result for this long, or if the replica's thread
/// has not run `exchange` for this long.
const STALLED_AFTER: Duration = Duration::from_secs(1);

pub enum Caller<O> {
    Update(Completer<O>),
    Barrier(Completer<u64>),
}

pub struct Request<O> {
    update: Option<Vec<u8>>,
    deadline: Option<Instant>,
    caller: Caller<O>,
}

/// A request that is not submitted yet, and the handle through which its caller gets the result.
type Prepared<O, T> = (Request<O>, Pending<T>);

/// A number of calls, and the bytes of their updates.
#[derive(Clone, Copy, Debug, Default)]
pub struct Load {
    pub calls: usize,
    pub bytes: usize,
}

/// What the replica's thread publishes besides the state of the protocol.
pub struct Progress<'a> {
    /// The calls that have ended since the last `exchange`.
    pub finished: Load,
    /// The value of [`Current::changes`].
    pub state_changes: u64,
    /// Why the thread cannot reread the configuration.
    pub refresh_error: Option<&'a Error>,
}

pub struct Inbox<O> {
    requests: Vec<Request<O>>,
    /// The latest request for the lease. It takes effect before `requests`.
    lease: Option<LeaseRequest>,
    /// The absent nodes for which the application has just stopped waiting.
    waived: Option<Vec<u32>>,
    /// The calls without a result.
    pending: Load,
    /// The last time that a call ended, or that the replica's thread had no call in progress.
    progressed: Instant,
    readiness: Result<()>,
    status: Status,
    /// The value of [`Current::changes`] at the last `exchange`.
    state_changes: u64,
    exchanged_at: Instant,
    is_closed: bool,
    /// Whether the replica's thread is asleep, and so needs a wake-up for the next request.
    is_asleep: bool,
    /// Whether `Shared::offer` has refused a call since the last one has ended.
    was_full: bool,
}

impl<O> Inbox<O> {
    /// Takes the request out of `request` and queues it. Returns an error if the replica has stopped, and `None` if too
    /// many calls or bytes are pending or `request` is already `None`. In these cases `request` is left unchanged.
    pub fn push(&mut self, request: &mut Option<Request<O>>) -> Option<Result<()>> {
        if self.is_closed {
            return Some(self.readiness.clone());
        }
        if !self.has_space() {
            return None;
        }
        self.queue(request.take()?);
        Some(Ok(()))
    }

    fn has_space(&self) -> bool {
        self.pending.calls < PENDING_MAX && self.pending.bytes < PENDING_BYTES_MAX
    }

    fn queue(&mut self, request: Request<O>) {
        self.pending.calls += 1;
        self.pending.bytes += request.update.as_ref().map_or(0, Vec::len);
        self.requests.push(request);
    }

    /// Returns `Ok` if the replica is ready, its error if it has stopped, and otherwise `None`.
    pub fn readiness(&self) -> Option<Result<()>> {
        if self.readiness.is_err() && !self.is_closed {
            return None;
        }
        Some(self.readiness.clone())
    }

    /// Returns the status if it has changed since the caller got `seen`. Otherwise returns the replica's error if the
    /// replica has stopped, and `None` if it is still running.
    pub fn status_after(&self, seen: &Status) -> Option<Result<Status>> {
        if self.status.changes != seen.changes {
            return Some(Ok(self.status.clone()));
        }
        match &self.readiness {
            Err(error) if self.is_closed => Some(Err(error.clone())),
            _ => None,
        }
    }

    /// Whether the replica's thread has not called `exchange` for `STALLED_AFTER`. The status then reports
    /// `Wait::State`, unless the thread is still loading the directory.
    fn is_held_up(&self) -> bool {
        let is_loading = self.status.changes == 0 && self.status.waiting == Some(Wait::Directory);
        !self.is_closed && !is_loading && self.exchanged_at.elapsed() >= STALLED_AFTER
    }

    /// Updates `status` from the protocol and the replica's thread. Returns true if the state or a field other than the
    /// version has changed, or if the protocol has reported a new `Loss` of updates.
    fn update_status<T>(&mut self, protocol: &mut Protocol<T>, progress: &Progress<'_>, now: Instant) -> bool {
        let Progress { state_changes, refresh_error, .. } = *progress;
        let transfer_error = self.readiness.as_ref().err().filter(|error| matches!(error, Error::Transfer(_)));
        let retrying = transfer_error.or(refresh_error).cloned().or_else(|| protocol.housekeeping_failure());
        let is_stalled = self.readiness.is_err() || now.duration_since(self.progressed) >= STALLED_AFTER;
        let waiting = if is_stalled { Some(protocol.obstacle()) } else { None };
        let loss = protocol.take_loss();
        let remarks = protocol.remarks();
        let status = &mut self.status;
        let is_durable = protocol.is_durable();
        let has_other_members =
            !protocol.members().eq(status.members.iter().copied()) || is_durable != status.is_durable;
        let has_other_reasons = waiting != status.waiting || retrying != status.retrying || remarks != status.remarks;
        let has_changed =
            has_other_members || has_other_reasons || loss.is_some() || state_changes != self.state_changes;
        if has_other_members {
            status.members = protocol.members().collect();
            status.is_durable = is_durable;
        }
        status.id = protocol.id();
        status.version.clone_from(protocol.version());
        status.waiting = waiting;
        status.retrying = retrying;
        status.remarks = remarks;
        if loss.is_some() {
            status.loss = loss;
        }
        if has_changed {
            status.changes += 1;
        }
        self.state_changes = state_changes;
        has_changed
    }
}

pub struct Shared<S: StateMachine> {
    pub current: Lock<Current<S>>,
    inbox: Mutex<Inbox<S::Output>>,
    /// `threads` and `tasks` wake the blocking and the async callers when the inbox changes.
    threads: Condvar,
    #[cfg(feature = "tokio")]
    pub tasks: tokio::sync::Notify,
    /// Wakes the replica's thread.
    wakeup: EventFd,
    has_details: bool,
    observer: Option<Observer>,
}

impl<S: StateMachine> Shared<S> {
    pub fn new<T>(
        protocol: &Protocol<T>,
        state: S,
        directory: Option<&Opened>,
        has_details: bool,
        observer: Option<Observer>,
    ) -> Result<Shared<S>> {
        let wakeup = EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK);
        let obstacle = if directory.is_some() { Wait::Directory } else { protocol.obstacle() };
        let status = Status {
            id: protocol.id(),
            members: Vec::new(),
            version: protocol.version().clone(),
            waiting: Some(obstacle.clone()),
            loss: None,
            retrying: None,
            failure: None,
            directory: directory.map(|opened| opened.found),
            damage: directory.and_then(|opened| opened.damage.clone()),
            is_durable: false,
            remarks: Vec::new(),
            changes: 0,
        };
        let inbox = Inbox {
            requests: Vec::new(),
            lease: None,
            waived: None,
            pending: Load::default(),
            progressed: Instant::now(),
            readiness: Err(Error::Unavailable(obstacle)),
            status,
            state_changes: 0,
            exchanged_at: Instant::now(),
            is_closed: false,
            is_asleep: false,
            was_full: false,
        };
        Ok(Shared {
            current: Lock::new(protocol.wrap_state(state)),
            inbox: Mutex::new(inbox),
            threads: Condvar::new(),
            #[cfg(feature = "tokio")]
            tasks: tokio::sync::Notify::new(),
            wakeup: wakeup.map_err(|error| Error::Refused(format!("cannot create an eventfd: {error}")))?,
            has_details,
            observer,
        })
    }

    /// Whether the replica belongs to the C library (see `embedding`).
    pub fn is_embedded(&self) -> bool {
        self.observer.is_some()
    }

    /// Removes the details from an error if the replica comes from the deprecated `Replica::join`.
    pub fn public(&self, error: Error) -> Error {
        if self.has_details {
            error
        } else {
            error.without_details()
        }
    }

    /// Copies an update into the inbox, and wakes the replica's thread. That thread holds the `Completer` of the returned
    /// `Pending` until the update has a result.
    pub fn submit(&self, update: &[u8], timeout: Duration) -> Result<Pending<S::Output>> {
        let (request, pending) = self.prepare_update(update, timeout)?;
        self.push(request, timeout)?;
        Ok(pending)
    }

    /// Queues a request. Waits while too many calls or bytes are pending.
    pub fn push(&self, request: Request<S::Output>, timeout: Duration) -> Result<()> {
        let mut request = Some(request);
        let pushed = self.wait(timeout, |inbox| inbox.push(&mut request));
        pushed.unwrap_or_else(|| Err(self.obstacle()))
    }

    pub fn prepare_update(&self, update: &[u8], timeout: Duration) -> Result<Prepared<S::Output, S::Output>> {
        let update = Some(copy_update(update)?);
        let deadline = Instant::now().checked_add(timeout);
        let (completer, pending) = pending::pair(deadline, Error::UnknownOutcome);
        Ok((Request { update, deadline, caller: Caller::Update(completer) }, pending))
    }

    pub fn prepare_barrier(&self, timeout: Duration) -> Prepared<S::Output, u64> {
        let deadline = Instant::now().checked_add(timeout);
        let (completer, pending) = pending::pair(deadline, self.public(Error::Unavailable(Wait::State)));
        (Request { update: None, deadline, caller: Caller::Barrier(completer) }, pending)
    }

    /// Queues an update or a barrier without waiting, or returns [`Error::Full`]. `caller` runs only if the call is
    /// queued, because dropping its completer would report an outcome.
    pub fn offer(
        &self,
        update: Option<&[u8]>,
        timeout: Duration,
        caller: impl FnOnce() -> Caller<S::Output>,
    ) -> Result<()> {
        let update = update.map(copy_update).transpose()?;
        let deadline = Instant::now().checked_add(timeout);
        let queued = self.attempt(|inbox| {
            if inbox.is_closed {
                return Some(inbox.readiness.clone());
            }
            if !inbox.has_space() {
                inbox.was_full = true;
                return None;
            }
            inbox.queue(Request { update, deadline, caller: caller() });
            Some(Ok(()))
        });
        queued.unwrap_or(Err(Error::Full))
    }

    /// Queues a barrier of the replica's own thread, without a timeout. It passes the limit of pending calls, which a
    /// busy program may always fill, so the caller must keep only one of them pending.
    pub fn queue_own_barrier(&self, completer: Completer<u64>) {
        self.inbox.lock().queue(Request { update: None, deadline: None, caller: Caller::Barrier(completer) });
    }

    /// Leaves a request for the next `exchange`. It does not wake the replica's thread: a renewal can wait for the next
    /// tick, and a read follows any other request.
    pub fn request_lease(&self, request: LeaseRequest) {
        self.inbox.lock().lease = Some(request);
    }

    /// Fails once the replica is closed.
    pub fn check_open(&self) -> Result<()> {
        let inbox = self.inbox.lock();
        if inbox.is_closed {
            return inbox.readiness.clone();
        }
        Ok(())
    }

    pub fn stop_waiting(&self) -> Result<()> {
        self.check_open()?;
        let mut inbox = self.inbox.lock();
        let Some(Wait::AbsentNodes(absent)) = &inbox.status.waiting else {
            return Err(Error::Invalid(
                "the replica does not wait for absent nodes: its status says what it waits for",
            ));
        };
        inbox.waived = Some(absent.clone());
        drop(inbox);
        self.wake();
        Ok(())
    }

    /// Runs one attempt, and wakes the replica's thread if a request is queued for it.
    pub fn attempt<R>(&self, attempt: impl FnOnce(&mut Inbox<S::Output>) -> Option<R>) -> Option<R> {
        let mut inbox = self.inbox.lock();
        let result = attempt(&mut inbox);
        let must_wake = inbox.is_asleep && !inbox.requests.is_empty();
        if must_wake {
            inbox.is_asleep = false;
        }
        drop(inbox);
        if must_wake {
            self.wake();
        }
        result
    }

    /// Repeats `attempt` until it returns `Some`, and returns that result. Returns `None` if `timeout` expires first.
    pub fn wait<R>(&self, timeout: Duration, mut attempt: impl FnMut(&mut Inbox<S::Output>) -> Option<R>) -> Option<R> {
        let mut result = self.attempt(&mut attempt);
        if result.is_some() {
            return result;
        }
        let must_wait = |inbox: &mut Inbox<_>| {
            result = attempt(inbox);
            result.is_none()
        };
        // A timeout leaves `result` empty.
        self.threads.wait_while_for(&mut self.inbox.lock(), must_wait, timeout);
        // The last attempt may have queued a request, for which the replica's thread must be woken.
        self.attempt(|_| result)
    }

    pub fn wait_until_ready(&self, timeout: Duration) -> Result<()> {
        self.wait(timeout, |inbox| inbox.readiness()).unwrap_or_else(|| Err(self.obstacle()))
    }

    pub fn status(&self) -> Status {
        let inbox = self.inbox.lock();
        let waiting = if inbox.is_held_up() { Some(Wait::State) } else { inbox.status.waiting.clone() };
        Status { waiting, ..inbox.status.clone() }
    }

    /// The error for a wait that has timed out.
    pub fn obstacle(&self) -> Error {
        let inbox = self.inbox.lock();
        if inbox.is_held_up() {
            return self.public(Error::Unavailable(Wait::State));
        }
        self.public(match &inbox.readiness {
            Err(error) => error.clone(),
            Ok(()) => Error::Unavailable(inbox.status.waiting.clone().unwrap_or(Wait::Daemon)),
        })
    }

    /// Ends the thread, and makes all further calls fail with `error`. If the replica is already closed, the earlier
    /// error stays.
    pub fn close(&self, error: Error) {
        let mut inbox = self.inbox.lock();
        if !inbox.is_closed {
            inbox.is_closed = true;
            let error = self.public(error);
            inbox.status.failure = Some(error.clone());
            inbox.readiness = Err(error);
            inbox.status.members.clear();
            inbox.status.is_durable = false;
            inbox.status.waiting = None;
            inbox.status.retrying = None;
        }
        drop(inbox);
        self.notify();
        self.report(Notice::Stopped);
        self.wake();
    }

    /// Adds to the status where the state has panicked, if it has. Only the replica's thread may call it.
    pub fn note_panic(&self) {
        let stamp = self.current.lock().applying;
        self.inbox.lock().status.remarks.extend(stamp.map(Remark::PanickedAt));
    }

    /// Called regularly by the replica's thread: takes the queued requests, and publishes the status to the callers.
    /// Fails once the replica is closed.
    pub fn exchange(&self, protocol: &mut Protocol<Caller<S::Output>>, progress: &Progress<'_>) -> Result<()> {
        let readiness = protocol.readiness();
        let finished = progress.finished;
        let now = Instant::now();
        let mut inbox = self.inbox.lock();
        inbox.pending.calls -= finished.calls;
        inbox.pending.bytes -= finished.bytes;
        if finished.calls > 0 || inbox.pending.calls == inbox.requests.len() {
            inbox.progressed = now;
        }
        inbox.exchanged_at = now;
        if let Some(request) = inbox.lease.take() {
            protocol.request_lease(request, now);
        }
        if let Some(absent) = inbox.waived.take() {
            protocol.stop_waiting(&absent);
        }
        for Request { update, deadline, caller } in inbox.requests.drain(..) {
            protocol.submit(update, deadline, caller, now);
        }
        if inbox.is_closed {
            return inbox.readiness.clone();
        }
        inbox.readiness = readiness;
        let has_changed = inbox.update_status(protocol, progress, now);
        let has_freed_space = finished.calls > 0 && inbox.was_full;
        if has_freed_space {
            inbox.was_full = false;
        }
        drop(inbox);
        if has_changed || finished.calls > 0 {
            self.notify();
        }
        if has_changed || has_freed_space {
            self.report(Notice::Changed);
        }
        Ok(())
    }

    /// Calls `sleep` with the wake-up eventfd, unless a request is queued. `sleep` returns whether the eventfd is
    /// readable.
    pub fn rest(&self, sleep: impl FnOnce(BorrowedFd<'_>) -> Result<bool>) -> Result<()> {
        let mut inbox = self.inbox.lock();
        if !inbox.requests.is_empty() {
            return Ok(());
        }
        inbox.is_asleep = true;
        drop(inbox);
        let is_woken = sleep(self.wakeup.as_fd())?;
        self.inbox.lock().is_asleep = false;
        if !is_woken {
            return Ok(());
        }
        // The read resets the counter, so `EAGAIN` for a counter of 0 is as good. After any other error, the eventfd
        // would stay readable and the thread would spin.
        match self.wakeup.read() {
            Ok(_) | Err(Errno::EAGAIN) => Ok(()),
            Err(error) => Err(Error::Refused(format!("cannot read an eventfd: {error}"))),
        }
    }

    fn notify(&self) {
        self.threads.notify_all();
        #[cfg(feature = "tokio")]
        self.tasks.notify_waiters();
    }

    fn report(&self, notice: Notice) {
        if let Some(observer) = &self.observer {
            observer(notice);
        }
    }

    fn wake(&self) {
        // Whatever makes the write fail, the replica's thread wakes by itself within a tick, and checks the inbox.
        let _ = self.wakeup.write(1);
    }
}

fn copy_update(update: &[u8]) -> Result<Vec<u8>> {
    if update.len() > MAX_UPDATE_SIZE {
        return Err(Error::TooBig { len: update.len(), max: MAX_UPDATE_SIZE });
    }
    Ok(update.to_vec())
}
