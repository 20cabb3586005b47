//! One dispatch call: receives the events of a connection, one at a time.

use std::ptr::NonNull;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use evensong_proto::event::{self, kind};
use evensong_proto::{RecordHeader, Status};

use crate::claim::{Claim, Claimed, CopyBuffer, TERMINATOR};
use crate::event::{Decode, Record};
use crate::events::EventQueue;
use crate::mutex::CheckedGuard;
use crate::reassembly::Progress;
use crate::snapshot::Snapshot;
use crate::{readiness, sys, Connection};

/// How long a call waits for events from the daemon's backlog before it checks the backlog again. Another thread may
/// take those events meanwhile, and an unlimited wait would then block although the backlog is empty.
const BACKLOG_TIMEOUT: Duration = Duration::from_millis(20);
/// How long a nonblocking call waits for the backlog in all. A daemon that takes longer is stalled, and must not stall
/// its clients too.
const BACKLOG_WAIT_MAX: Duration = Duration::from_secs(1);

/// How many events a dispatch call delivers, and whether it waits for them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Waits for one event.
    One,
    /// All pending events. It waits only for those that are already in the daemon's backlog.
    All,
    /// Events until the connection ends.
    Blocking,
    /// One event if there is one, else `CS_ERR_TRY_AGAIN`.
    OneNonblocking,
}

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
    mode: Mode,
    /// The event that was delivered last.
    current: Option<Claim>,
    /// Where its body is.
    body: NonNull<[u8]>,
    /// Its body, if it was copied.
    copy: CopyBuffer,
    /// Its body, if it was reassembled. The spare capacity is for the [`TERMINATOR`].
    reassembled: Option<Vec<u8>>,
    /// Whether this call is limited to one event by its mode, and has delivered that event.
    complete: bool,
    /// Whether this call has taken some fragments of a message, and more are to come.
    in_message: bool,
    /// Whether the socket's readiness needs no update on drop.
    finished: bool,
}

// SAFETY: `body` points to memory that the call owns or has claimed, and claims belong to no thread.
unsafe impl Send for Dispatch<'_> {}

/// An event, with the lock under which it was claimed.
type Locked<'c> = (CheckedGuard<'c, EventQueue>, Claimed);

impl<'c> Dispatch<'c> {
    /// Starts a dispatch call.
    #[inline]
    pub fn new(connection: &'c Connection, mode: Mode) -> Dispatch<'c> {
        Dispatch {
            connection,
            mode,
            current: None,
            body: NonNull::slice_from_raw_parts(NonNull::dangling(), 0),
            copy: CopyBuffer::default(),
            reassembled: None,
            complete: false,
            in_message: false,
            finished: false,
        }
    }

    /// Releases the previous event and returns the next, as the event type of the connection's service.
    ///
    /// # Errors
    /// [`Status::Library`] if the connection has ended and all its events are delivered, or if the event is not an `E`.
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
        if self.complete {
            return Ok(Next::Done);
        }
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
        self.copy.size() + self.reassembled.as_ref().map_or(0, Vec::capacity)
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
        *claim = Claim::Inherited { is_record: matches!(claim, Claim::Record) };
        if let Some(snapshot) = snapshot {
            // SAFETY: this function's contract.
            unsafe { self.connection.channel.memory.privatize(snapshot) };
        }
    }

    /// Releases the current event but leaves the socket alone, for a thread that ends inside a callback.
    pub fn abandon(mut self) {
        self.finished = true;
    }

    #[inline(always)]
    fn claim_adjacent(&mut self) -> Option<Locked<'c>> {
        let Some(Claim::Record) = self.current else { return None };
        let mut events = self.connection.events()?;
        let claimed = events.claim_adjacent(&self.connection.channel)?;
        Some((events, claimed))
    }

    #[inline(never)]
    fn search(&mut self) -> Result<Next<Locked<'c>>, Status> {
        let Connection { channel, zero_copy, .. } = self.connection;
        self.finished = self.mode == Mode::All && !self.has_event() && !self.in_message && readiness::is_idle(channel);
        if self.finished {
            return Ok(Next::Done);
        }
        loop {
            let mut events = self.connection.events().ok_or(Status::Library)?;
            match self.current.take() {
                Some(claim) => events.release(channel, zero_copy, claim),
                None => events.resume(channel),
            }
            self.finished = false;
            // The daemon may empty its backlog just after the ring buffer was found empty, so the flag is read first.
            let had_backlog = channel.has_backlog();
            let Some((claim, claimed)) = events.claim(channel, zero_copy, &mut self.copy)? else {
                if self.mode == Mode::All {
                    // Finishing here instead of on drop saves locking the queue again.
                    events.finish(channel);
                    self.finished = true;
                }
                drop(events);
                match self.on_empty(had_backlog)? {
                    Some(next) => return Ok(next),
                    None => continue,
                }
            };
            self.current = Some(claim);
            let event = match claimed.header.kind {
                kind::CPG_PARTIAL_DELIVER => self.reassemble(&mut events, claimed)?,
                _ => Some(claimed),
            };
            events.report_progress(channel);
            if let Some(event) = event {
                self.count_event();
                return Ok(Next::Event((events, event)));
            }
            if self.complete {
                return Ok(Next::Done);
            }
        }
    }

    #[inline]
    fn count_event(&mut self) {
        self.complete = matches!(self.mode, Mode::One | Mode::OneNonblocking);
        self.in_message = false;
    }

    /// Adds a claimed fragment to its message, and returns the message if it is complete.
    #[cold]
    fn reassemble(&mut self, events: &mut EventQueue, claimed: Claimed) -> Result<Option<Claimed>, Status> {
        let Claimed { header, body } = claimed;
        // SAFETY: the daemon does not reuse the range before `events` has published its head.
        let body = unsafe { std::slice::from_raw_parts(body.as_ptr(), header.len as usize) };
        let (part, len) = event::decode_partial(header.flags, body).map_err(|_| Status::Library)?;
        match events.reassembly.add(part, len, &body[event::PARTIAL_PREFIX..]) {
            Progress::Incomplete => self.in_message = true,
            // A dropped fragment counts as an event, so it ends a call that is limited to one event.
            Progress::Stray => self.count_event(),
            Progress::Complete(message) => {
                let message = &mut **self.reassembled.insert(message);
                let header = RecordHeader { len: message.len() as u32, kind: kind::CPG_DELIVER, flags: 0, ..header };
                return Ok(Some(Claimed { header, body: NonNull::from(message).cast() }));
            }
        }
        Ok(None)
    }

    /// Returns the dispatch call's next step when the ring buffer is empty, or `None` if the caller must check for an
    /// event again.
    #[inline(always)]
    fn on_empty<E>(&mut self, had_backlog: bool) -> Result<Option<Next<E>>, Status> {
        match self.mode {
            Mode::One | Mode::Blocking => Ok(self.prepare_wait().then_some(Next::Wait)),
            Mode::All if (self.in_message || had_backlog) && self.await_backlog() => Ok(None),
            Mode::All => Ok(Some(Next::Done)),
            // A call that has begun a fragmented message waits for the rest, if that is in the daemon's backlog.
            Mode::OneNonblocking if self.in_message && self.await_backlog() => Ok(None),
            Mode::OneNonblocking => Err(Status::TryAgain),
        }
    }

    fn prepare_wait(&self) -> bool {
        self.connection.events().is_none_or(|mut events| events.prepare_wait(&self.connection.channel))
    }

    /// Waits for events that did not fit into the ring buffer. Such events are already pending in the daemon, so even
    /// the nonblocking modes are allowed to wait for them. Returns true if the caller must check for an event again.
    fn await_backlog(&self) -> bool {
        let (channel, start) = (&self.connection.channel, Instant::now());
        while channel.control().event_backlog().load(Ordering::Acquire) != 0 && start.elapsed() < BACKLOG_WAIT_MAX {
            if !self.prepare_wait() || sys::poll_in(channel.fd(), BACKLOG_TIMEOUT) != 0 {
                return true;
            }
        }
        // The last of them may have arrived since the ring buffer was checked.
        self.connection.events().is_some_and(|mut events| !events.is_empty(channel))
    }

    fn finish(&mut self) {
        let Connection { channel, zero_copy, .. } = self.connection;
        let Some(mut events) = self.connection.events() else { return };
        if let Some(claim) = self.current.take() {
            events.release(channel, zero_copy, claim);
        }
        if !self.finished {
            events.finish(channel);
        }
    }
}

impl Drop for Dispatch<'_> {
    #[inline]
    fn drop(&mut self) {
        if self.has_event() || !self.finished {
            self.finish();
        }
    }
}
