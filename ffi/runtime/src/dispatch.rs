//! The dispatch loop of every library: takes events from a connection and runs the client's callbacks.
//!
//! A thread may be cancelled while it waits, and a callback may leave through `pthread_exit` or `longjmp`. So the stack
//! frame of [`dispatch`] has no destructor and no `catch_unwind`, and holds no lock. Everything that needs cleanup is
//! in a [`Dispatch`], which lives in thread-local storage (see `slots.rs`).

use std::ffi::c_int;
use std::os::fd::RawFd;
use std::sync::Arc;
use std::thread::LocalKey;

use evensong_connection::{Connection, Decode, Mode, Next, Snapshot};
use evensong_proto::Status;

use crate::slots::{Active, DispatchSlots, Owner, SlotState};
use crate::{catch_panics, fork, Handles, Pinned};

/// The object behind a handle, as a source of callbacks.
pub trait Source: Sized + 'static {
    /// Whether [`Source::call_for`] must see the events in order even if several threads dispatch. If so, `call_for`
    /// runs under the connection's event lock and must not wait for the daemon.
    const ORDERED: bool = false;
    /// Whether the arguments of a callback may point into the shared memory.
    const IN_PLACE: bool = false;
    /// The events of the library's service.
    type Event<'a>: Decode<'a>;
    /// The arguments of one callback. They may point into the event or into [`Source::Held`].
    type Call: Copy;
    /// Memory that must live until the callback returns.
    type Held;

    /// The library's handle table.
    fn handles() -> &'static Handles<Self>;
    /// The thread-local storage for the library's dispatch calls.
    fn slots() -> &'static LocalKey<DispatchSlots<Dispatch<Self>>>;
    /// The handle's connection.
    fn connection(&self) -> &Connection;
    /// Whether the handle has been finalized.
    fn is_finalized(&self) -> bool;

    /// Builds the callback arguments for an event. Returns `None` if no callback is to run, for example because the
    /// client has none for this event. Memory that the callback needs goes into `held`.
    fn call_for(&self, event: Self::Event<'_>, held: &mut Option<Self::Held>) -> Option<Self::Call>;
}

/// The result of a dispatch call whose handle is finalized during the call. It differs between upstream releases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FinalizedStatus {
    /// The result if the handle is finalized during a callback.
    pub called: Status,
    /// The result if the handle is finalized while the call waits for an event.
    pub waiting: Status,
}

impl FinalizedStatus {
    /// The same result in both cases.
    pub const fn always(status: Status) -> FinalizedStatus {
        FinalizedStatus { called: status, waiting: status }
    }
}

/// Passes the events of `handle` to `callback`. Pointers in a `Source::Call` are valid until `callback` returns.
///
/// `callback` is `Copy` so that it has no destructor. Its body must not keep a value with a destructor
/// alive while client code runs.
#[inline]
pub fn dispatch<S: Source>(
    handle: u64,
    mode: Mode,
    finalized: FinalizedStatus,
    callback: impl Fn(&S, S::Call) + Copy,
) -> Status {
    let mut if_finalized = Status::BadHandle;
    // The outer loop repeats only if a call continues after it has been abandoned.
    loop {
        let mut active = match Active::begin(S::slots(), || Dispatch::new(handle, mode, finalized)) {
            Ok(active) => active,
            Err(Status::BadHandle) => return if_finalized,
            Err(error) => return error,
        };
        let Some(source) = active.state().and_then(|state| state.source()) else { return Status::Library };
        let mut has_called = false;
        while let Some(state) = active.state() {
            let step = state.step();
            has_called = matches!(step, Step::Call(_));
            match step {
                // SAFETY: the `Dispatch` keeps its reference to the source until a step yields `Return`.
                Step::Call(call) => callback(unsafe { &*source }, call),
                Step::Wait(fd) => wait(fd),
                Step::Return(status) => return status,
            }
        }
        if has_called && matches!(mode, Mode::One | Mode::OneNonblocking) {
            return Status::Ok;
        }
        if_finalized = if has_called { finalized.called } else { finalized.waiting };
    }
}

/// Ends the connection of a handle that has been finalized and removed from its table.
///
/// Unfinished dispatch calls keep the connection's memory, because their callbacks may still read their events. Calls
/// that have probably left by `longjmp` do not keep its descriptor too.
pub fn close<S: Source>(source: Arc<S>) {
    source.connection().shut_down();
    let closed = Arc::as_ptr(&source);
    drop(source);
    let mut displaced = 0;
    DispatchSlots::for_each(S::slots(), |call, is_displaced| {
        let Some(Running { events, source, .. }) = &call.running else { return };
        if is_displaced && events.has_event() && std::ptr::eq(&raw const **source, closed) {
            displaced += 1;
            if displaced == source.users() {
                // SAFETY: the only users are calls of this thread, and these are in their callbacks.
                unsafe { source.connection().close() };
            }
        }
    });
    DispatchSlots::trim_finalized(S::slots());
}

/// The next thing to do outside the panic guard.
#[derive(Clone, Copy)]
enum Step<C> {
    Call(C),
    Wait(RawFd),
    Return(Status),
}

/// The state of one dispatch call.
pub struct Dispatch<S: Source> {
    /// `None` once the call has ended.
    running: Option<Running<S>>,
    handle: u64,
    finalized: FinalizedStatus,
    /// During a fork, the child's copy of the current event.
    snapshot: Option<Snapshot>,
}

/// The resources of a dispatch call that has not ended. The fields must be dropped in the order of their declaration.
struct Running<S: Source> {
    held: Option<S::Held>,
    /// Borrows the connection of `source`.
    events: evensong_connection::Dispatch<'static>,
    source: Pinned<'static, S>,
}

impl<S: Source> Dispatch<S> {
    fn new(handle: u64, mode: Mode, finalized: FinalizedStatus) -> Result<Dispatch<S>, Status> {
        let source = S::handles().pin(handle).ok_or(Status::BadHandle)?;
        if S::IN_PLACE {
            fork::watch::<S>()?;
        }
        // SAFETY: a pinned source neither moves nor is dropped, and `events` is dropped before the pin.
        let events = evensong_connection::Dispatch::new(unsafe { &*std::ptr::from_ref(source.connection()) }, mode);
        Ok(Dispatch { running: Some(Running { held: None, events, source }), handle, finalized, snapshot: None })
    }

    #[inline]
    fn source(&self) -> Option<*const S> {
        self.running.as_ref().map(|running| &raw const *running.source)
    }

    /// Copies the current event for the child of a fork.
    pub(crate) fn before_fork(&mut self) {
        self.snapshot = self.running.as_ref().and_then(|running| running.events.snapshot());
    }

    /// Drops that copy in the parent.
    pub(crate) fn after_fork_in_parent(&mut self) {
        self.snapshot = None;
    }

    /// Puts that copy in place of the event.
    ///
    /// # Safety
    /// The process has only this thread, which is running client code.
    pub(crate) unsafe fn after_fork_in_child(&mut self) {
        if let Some(running) = &mut self.running {
            // SAFETY: this function's contract, and `before_fork` has taken the snapshot.
            unsafe { running.events.inherit(self.snapshot.take()) };
        }
    }

    /// Advances the call under the panic guard. The wait and the callback must run outside that guard. They do so even
    /// if this function is inlined into `dispatch`, because the guard covers only the closure that is passed to it.
    #[inline]
    fn step(&mut self) -> Step<S::Call> {
        let mut step = Step::Return(Status::Library);
        catch_panics(|| {
            step = self.advance();
            Status::Ok
        });
        if let Step::Return(_) = step {
            catch_panics(|| {
                self.running = None;
                Status::Ok
            });
        }
        step
    }

    #[inline(always)]
    fn advance(&mut self) -> Step<S::Call> {
        let Some(Running { held, events, source }) = &mut self.running else { return Step::Return(Status::Library) };
        let source = &**source;
        *held = None;
        if source.is_finalized() {
            // If the previous step returned an event, its callback has just run.
            return Step::Return(if events.has_event() { self.finalized.called } else { self.finalized.waiting });
        }
        loop {
            let next = if S::ORDERED {
                events.next_record(
                    #[inline(always)]
                    |record| Ok(source.call_for(Decode::decode(record)?, held)),
                )
            } else {
                events.next_event().map(|next| next.map(|event| Ok(source.call_for(event, held))))
            };
            return match next {
                Ok(Next::Event(Ok(Some(call)))) => Step::Call(call),
                Ok(Next::Event(Ok(None))) => continue,
                Ok(Next::Wait) => Step::Wait(source.connection().fd()),
                Ok(Next::Done) => Step::Return(Status::Ok),
                Err(Status::Library) if source.is_finalized() => Step::Return(self.finalized.waiting),
                Err(error) | Ok(Next::Event(Err(error))) => Step::Return(error),
            };
        }
    }
}

impl<S: Source> SlotState for Dispatch<S> {
    fn is_over(&self) -> bool {
        self.running.is_none()
    }

    fn owner(&self) -> Owner {
        match &self.running {
            Some(running) if !running.source.is_finalized() => Owner::Handle(self.handle),
            _ => Owner::Finalized,
        }
    }

    fn size(&self) -> usize {
        let Some(Running { events, source, .. }) = &self.running else { return 0 };
        events.size() + if source.is_finalized() { source.connection().memory_size() } else { 0 }
    }

    fn abandon(&mut self) {
        catch_panics(|| {
            if let Some(running) = self.running.take() {
                running.events.abandon();
            }
            Status::Ok
        });
    }
}

extern "C-unwind" {
    /// Declared here because thread cancellation may unwind out of `poll`, which the libc crate's declaration does not
    /// allow.
    fn poll(fds: *mut libc::pollfd, nfds: libc::nfds_t, timeout: c_int) -> c_int;
}

/// Waits until the descriptor is readable or a signal arrives. If `poll` fails, it pauses instead, so that the caller
/// checks for events periodically. A cancellation point.
pub fn wait(fd: RawFd) {
    let mut entry = libc::pollfd { fd, events: libc::POLLIN, revents: 0 };
    // Link-time optimization may merge this declaration with one that cannot unwind. `black_box` keeps the call
    // indirect, so that it can still unwind.
    let poll =
        std::hint::black_box(poll as unsafe extern "C-unwind" fn(*mut libc::pollfd, libc::nfds_t, c_int) -> c_int);
    // SAFETY: one entry on our stack.
    if unsafe { poll(&raw mut entry, 1, -1) } < 0 && !is_interrupted() {
        evensong_connection::pause(evensong_connection::RETRY_PAUSE);
    }
}

/// Whether a signal has ended the last system call. This is a separate frame, because that of `wait` must have no
/// destructor.
#[inline(never)]
fn is_interrupted() -> bool {
    std::io::Error::last_os_error().kind() == std::io::ErrorKind::Interrupted
}
