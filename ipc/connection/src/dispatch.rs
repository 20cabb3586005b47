//! One dispatch call: receives the events of a connection, one at a time.
//!
//! The caller gets each event in place, in the event ring buffer. A *claim* keeps those bytes from the daemon and from
//! other threads (see `claim.rs`). Each step of a call releases the previous event, claims the next, and reports that
//! progress to the daemon. A step holds the lock of the connection's [`EventQueue`], but no lock is held between two
//! steps. So a callback may take any time, and may itself dispatch.
//!
//! A step takes one of two paths:
//!
//! - Under load, the next event directly follows the previous one, and `claim_adjacent` only moves the claim.
//! - `search` handles all other cases, such as the first event of a call, a fragment, or an empty ring buffer.
//!
//! A step never waits for new events. It returns [`Next::Wait`] instead, so that a C library can wait where its thread
//! may be cancelled. It only waits, for up to a second, for events that the daemon has in its backlog because they did not
//! fit into the ring buffer. Dropping the call leaves the socket readable exactly if an event is pending (see `readiness.rs`).

use std::ptr::NonNull;
use std::time::{Duration, Instant};

use evensong_proto::event::{self, kind};
use evensong_proto::{RecordHeader, Status};

use crate::claim::{Claim, Claimed, CopyBuffer, TERMINATOR};
use crate::event::{Decode, Record};
use crate::events::EventQueue;
use crate::mode::{CallProgress, Mode};
use crate::mutex::CheckedGuard;
use crate::reassembly::Progress;
use crate::snapshot::Snapshot;
use crate::{readiness, sys, Connection};

/// How long a call waits for events from the daemon's backlog before it checks the backlog again. Another thread may
/// take those events meanwhile, and an unlimited wait would then block although the backlog is empty.
const BACKLOG_TIMEOUT: Duration = Duration::from_millis(20);
/// How long a nonblocking call waits for the backlog without a wake-up. A daemon that takes longer is stalled, and must not stall
/// its clients too.
const BACKLOG_WAIT_MAX: Duration = Duration::from_secs(1);

/// The next step of a dispatch call.
#[derive(Debug, PartialEq, Eq)]
pub enum Next<E> {
    /// An event.
    Event(E),
    /// No event is pending. Wait until the connection's descriptor is readable, then continue.
    Wait,
    /// The call has delivered what its [`Mode`] asks for.
    Done,
}

impl<E> Next<E> {
    /// Transforms the event.
    #[inline(always)]
    pub fn map<R>(self, transform: impl FnOnce(E) -> R) -> Next<R> {
        match self {
            Next::Event(event) => Next::Event(transform(event)),
            Next::Wait => Next::Wait,
            Next::Done => Next::Done,
        }
    }
}

/// One dispatch call. Several may run on a connection at once; each event goes to one of them.
///
/// An event borrows the dispatch call, because the next step lets the daemon overwrite it:
///
/// ```compile_fail,E0499
/// # use evensong_connection::{cpg::Event, Dispatch};
/// fn keep(dispatch: &mut Dispatch<'_>) {
///     let first = dispatch.next_event::<Event>();
///     let second = dispatch.next_event::<Event>();
///     drop((first, second));
/// }
/// ```
///
/// It is not `Clone`, because a clone could release the event early:
///
/// ```compile_fail,E0277
/// fn cloned<T: Clone>() {}
/// cloned::<evensong_connection::Dispatch<'_>>();
/// ```
pub struct Dispatch<'c> {
    connection: &'c Connection,
    progress: CallProgress,
    /// The claim on the current event, which is the one that the last step returned.
    current: Option<Claim>,
    /// The body of the current event.
    body: NonNull<[u8]>,
    /// The memory of that body, if the event was copied.
    copy: CopyBuffer,
    /// The memory of that body, if the event was reassembled. The spare capacity is for the [`TERMINATOR`].
    reassembled: Option<Vec<u8>>,
    /// Any pass of `search` may change what is pending, so it asks for an update of the socket. Only a call that has
    /// just found the socket up to date withdraws that.
    on_drop: OnDrop,
}

// SAFETY: `body` points to memory that the call owns or has claimed, and claims belong to no thread.
unsafe impl Send for Dispatch<'_> {}

/// An event, with the lock under which it was claimed.
type Locked<'c> = (CheckedGuard<'c, EventQueue>, Claimed);

/// What dropping a call does with the socket, after it has released the current event.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OnDrop {
    /// The drop publishes the freed space, and updates the socket's readiness.
    UpdateSocket,
    /// The socket is up to date already, or the call has been abandoned.
    LeaveSocket,
}

/// How a step continues after it has found the ring buffer empty.
enum OnEmpty {
    /// The step checks the ring buffer again, because an event may have arrived or the connection may have ended.
    CheckAgain,
    /// The step returns [`Next::Wait`].
    Wait,
    /// The step returns [`Next::Done`].
    Done,
}

impl<'c> Dispatch<'c> {
    /// Starts a dispatch call.
    #[inline]
    pub fn new(connection: &'c Connection, mode: Mode) -> Dispatch<'c> {
        Dispatch {
            connection,
            progress: CallProgress::new(mode),
            current: None,
            body: NonNull::slice_from_raw_parts(NonNull::dangling(), 0),
            copy: CopyBuffer::default(),
            reassembled: None,
            on_drop: OnDrop::UpdateSocket,
        }
    }

    /// Releases the previous event and returns the next, as the event type of the connection's service.
    ///
    /// # Errors
    /// [`Status::Library`] if the connection has ended and all its events are delivered, or if the event is not an `E`.
    /// The same if the event queue cannot be locked: in a signal handler that has interrupted a step, or in a forked
    /// child whose parent held the lock.
    /// [`Status::NoMemory`] if there is no memory for the event, which then stays pending. [`Status::TryAgain`] if
    /// [`Mode::OneNonblocking`] finds no event.
    #[inline(always)]
    pub fn next_event<'e, E: Decode<'e>>(&'e mut self) -> Result<Next<E>, Status> {
        match self.next_record(|record| record)? {
            Next::Event(record) => E::decode(record).map(Next::Event),
            Next::Wait => Ok(Next::Wait),
            Next::Done => Ok(Next::Done),
        }
    }

    /// As [`Dispatch::next_event`], but passes the undecoded event to `inspect` while other threads are locked out. So
    /// `inspect` sees all events in order, even if several threads dispatch. `inspect` must not wait for the daemon.
    #[inline(always)]
    pub fn next_record<'e, R>(&'e mut self, inspect: impl FnOnce(Record<'e>) -> R) -> Result<Next<R>, Status> {
        self.reassembled = None;
        if self.progress.is_limit_reached() {
            return Ok(Next::Done);
        }
        // `_events` keeps the queue locked until `inspect` has returned.
        let (_events, Claimed { header, body }) = match self.claim_adjacent() {
            Some(locked) => locked,
            None => match self.search()? {
                Next::Event(locked) => locked,
                Next::Wait => return Ok(Next::Wait),
                Next::Done => return Ok(Next::Done),
            },
        };
        self.body = NonNull::slice_from_raw_parts(body, header.len as usize);
        // SAFETY: the range is `self.copy`, `self.reassembled`, or shared memory that the claim `self.current` protects
        // from other threads and from the daemon. All stay valid until `self` is used again, and `self` stays borrowed
        // for `'e`. `'c` keeps the shared memory mapped.
        let body = unsafe { self.body.as_mut() };
        Ok(Next::Event(inspect(Record { header, body })))
    }

    /// Whether the last step returned an event.
    #[inline]
    pub fn has_event(&self) -> bool {
        self.current.is_some()
    }

    /// The bytes that the call has allocated for its events.
    pub fn size(&self) -> usize {
        let reassembled = self.reassembled.as_ref().map_or(0, Vec::capacity);
        self.copy.size() + reassembled
    }

    /// Copies the current event before a fork. Returns `None` if it is not in the shared memory, or if there is no
    /// memory for the copy.
    pub fn snapshot(&self) -> Option<Snapshot> {
        let Some(Claim::Record | Claim::Block(_)) = self.current else { return None };
        // SAFETY: the body is in the shared memory, and another byte follows it there.
        unsafe { Snapshot::take(self.body.cast(), self.body.len() + TERMINATOR as usize) }
    }

    /// In a forked child, leaves the release of the current event to the parent, and makes the event private.
    ///
    /// # Safety
    /// `snapshot` is the result of [`Dispatch::snapshot`] at this fork. The process has only this thread, which is
    /// running no other function of the connection.
    pub unsafe fn inherit(&mut self, snapshot: Option<Snapshot>) {
        let Some(claim @ (Claim::Record | Claim::Block(_))) = &mut self.current else { return };
        let is_record = matches!(claim, Claim::Record);
        *claim = Claim::Inherited { is_record };
        if let Some(snapshot) = snapshot {
            // SAFETY: the caller guarantees that the snapshot is of this fork, and that no other code uses the memory.
            unsafe { self.connection.channel.memory.privatize(snapshot, self.connection.buffers.blocks()) };
        }
    }

    /// Releases the current event but leaves the socket alone, for a thread that ends inside a callback.
    pub fn abandon(mut self) {
        self.on_drop = OnDrop::LeaveSocket;
    }

    /// The fast path: moves the claim from the current record to the one that directly follows it. Returns `None`, and
    /// changes nothing, if the step needs [`Dispatch::search`].
    ///
    /// The event need not be counted, because only a call that is not limited to one event gets here.
    #[inline(always)]
    fn claim_adjacent(&mut self) -> Option<Locked<'c>> {
        let Some(Claim::Record) = self.current else { return None };
        let mut events = self.connection.try_lock_events()?;
        let claimed = events.claim_adjacent(&self.connection.channel)?;
        Some((events, claimed))
    }

    /// The general path: releases the current event and claims the next. The loop repeats after a fragment that does
    /// not complete its message, and if an event may have arrived since the ring buffer was found empty.
    #[inline(never)]
    fn search(&mut self) -> Result<Next<Locked<'c>>, Status> {
        let Connection { channel, zero_copy, .. } = self.connection;
        if self.can_end_without_lock() {
            self.on_drop = OnDrop::LeaveSocket;
            return Ok(Next::Done);
        }
        loop {
            self.on_drop = OnDrop::UpdateSocket;
            let mut events = self.connection.try_lock_events().ok_or(Status::Library)?;

            // The release comes before the claim, because only one record at a time can be used in place.
            match self.current.take() {
                Some(claim) => events.release(channel, zero_copy, claim),
                None => events.resume(channel),
            }

            // The daemon may empty its backlog just after the ring buffer was found empty, so the flag is read first.
            let had_backlog = channel.has_backlog();
            let Some((claim, claimed)) = events.claim(channel, zero_copy, &mut self.copy)? else {
                self.unlock_empty_queue(events);
                match self.on_empty(had_backlog)? {
                    OnEmpty::CheckAgain => continue,
                    OnEmpty::Wait => return Ok(Next::Wait),
                    OnEmpty::Done => return Ok(Next::Done),
                }
            };
            self.current = Some(claim);

            // A fragment is copied before the progress is reported, because the daemon may overwrite it from then on.
            let event = match claimed.header.kind {
                kind::CPG_PARTIAL_DELIVER => self.reassemble(&mut events, claimed)?,
                _ => Some(claimed),
            };
            // The progress is reported before the caller gets the event, because its callback may poll the socket.
            events.report_progress(channel);

            if let Some(event) = event {
                self.progress.count_event();
                return Ok(Next::Event((events, event)));
            }
            if self.progress.is_limit_reached() {
                return Ok(Next::Done);
            }
        }
    }

    /// Whether a call for all events has nothing to release, nothing to deliver, and no socket to update.
    #[inline(always)]
    fn can_end_without_lock(&self) -> bool {
        if self.progress.mode() != Mode::All {
            return false;
        }
        if self.has_event() || self.progress.is_in_message() {
            return false;
        }
        // This check comes last, because it clears the flag by which a send has noted that the daemon is alive.
        readiness::is_idle(&self.connection.channel)
    }

    /// Adds a claimed fragment to its message, and returns the message if it is complete.
    #[cold]
    fn reassemble(&mut self, events: &mut EventQueue, claimed: Claimed) -> Result<Option<Claimed>, Status> {
        let Claimed { header, body } = claimed;
        // SAFETY: the daemon does not reuse the range before `events` has published its head.
        let body = unsafe { std::slice::from_raw_parts(body.as_ptr(), header.len as usize) };
        let (part, total) = event::decode_partial(header.flags, body).map_err(|_| Status::Library)?;
        let fragment = &body[event::PARTIAL_PREFIX..];
        match events.reassembly.add(part, total, fragment) {
            Progress::Incomplete => {
                self.progress.count_fragment();
                Ok(None)
            }
            Progress::Stray => {
                // A dropped fragment counts as an event, so it ends a call that is limited to one event.
                self.progress.count_event();
                Ok(None)
            }
            Progress::Complete(message) => {
                let message = self.reassembled.insert(message).as_mut_slice();
                let header = RecordHeader { len: message.len() as u32, kind: kind::CPG_DELIVER, flags: 0, ..header };
                Ok(Some(Claimed { header, body: NonNull::from(message).cast() }))
            }
        }
    }

    /// Unlocks a queue that has no event. A call for all events usually ends now, so it updates the socket first, which
    /// saves locking the queue again on drop.
    #[inline(always)]
    fn unlock_empty_queue(&mut self, mut events: CheckedGuard<'c, EventQueue>) {
        if self.progress.mode() == Mode::All {
            events.finish(&self.connection.channel);
            self.on_drop = OnDrop::LeaveSocket;
        }
        drop(events);
    }

    /// Decides how a step continues when the ring buffer is empty. The queue must be unlocked, because this function
    /// may wait for the daemon's backlog.
    #[inline(always)]
    fn on_empty(&self, had_backlog: bool) -> Result<OnEmpty, Status> {
        let without_event = match self.progress.mode() {
            Mode::One | Mode::Blocking => {
                let may_wait = self.prepare_wait();
                return Ok(if may_wait { OnEmpty::Wait } else { OnEmpty::CheckAgain });
            }
            Mode::All => Ok(OnEmpty::Done),
            Mode::OneNonblocking => Err(Status::TryAgain),
        };
        if self.progress.awaits_backlog(had_backlog) {
            let may_have_event = self.await_backlog();
            if may_have_event {
                return Ok(OnEmpty::CheckAgain);
            }
        }
        without_event
    }

    /// Asks the daemon for a wake-up at the next event. Returns false if the caller must not wait for it, because an
    /// event has arrived or the connection has ended.
    fn prepare_wait(&self) -> bool {
        // Without the lock, no wake-up can be requested. Waiting is still better than checking again in a loop.
        let Some(mut events) = self.connection.try_lock_events() else { return true };
        events.prepare_wait(&self.connection.channel)
    }

    /// Waits for events that did not fit into the ring buffer. Returns true if the caller must check again.
    fn await_backlog(&self) -> bool {
        let channel = &self.connection.channel;
        let start = Instant::now();
        while channel.has_backlog() && start.elapsed() < BACKLOG_WAIT_MAX {
            let may_wait = self.prepare_wait();
            if !may_wait {
                return true;
            }
            let is_woken = sys::poll_in(channel.fd(), BACKLOG_TIMEOUT) != 0;
            if is_woken {
                return true;
            }
        }
        // The last events of the backlog may have arrived since the ring buffer was checked.
        let Some(mut events) = self.connection.try_lock_events() else { return false };
        !events.is_empty(channel)
    }

    /// Ends the call: releases the current event, and updates the socket if that is still to be done.
    fn finish(&mut self) {
        let Connection { channel, zero_copy, .. } = self.connection;
        let Some(mut events) = self.connection.try_lock_events() else { return };
        if let Some(claim) = self.current.take() {
            events.release(channel, zero_copy, claim);
        }
        if self.on_drop == OnDrop::UpdateSocket {
            events.finish(channel);
        }
    }
}

impl Drop for Dispatch<'_> {
    #[inline]
    fn drop(&mut self) {
        // A call that has nothing left to do does not take the lock.
        if self.has_event() || self.on_drop == OnDrop::UpdateSocket {
            self.finish();
        }
    }
}
