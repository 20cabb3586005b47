//! The dispatch loop of every library: takes events from a connection and runs the client's callbacks.
//!
//! A thread may be cancelled while it waits, and a callback may leave through `pthread_exit` or `longjmp`. So the stack
//! frame of [`dispatch`] has no destructor and no `catch_unwind`, and holds no lock. The loop therefore alternates
//! between two halves:
//!
//! 1. `LoopState::step` runs under the panic guard. It takes the next event from the connection's [`Dispatch`], and
//!    returns a plain value that says what to do: run a callback, wait, or return.
//! 2. [`dispatch`] does that outside the guard, when no lock is held any more.
//!
//! Everything that needs cleanup is in the [`LoopState`], which lives in thread-local storage. If a call seems to have
//! left for good, the thread *abandons* it and frees that state (see `slots.rs`). The call may be a suspended coroutine
//! that continues after all, so the loop checks before each step that it still has its state.

use std::ffi::c_int;
use std::os::fd::RawFd;
use std::sync::Arc;
use std::thread::LocalKey;

use evensong_connection::{Connection, Decode, Dispatch, Mode, Next, Snapshot};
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
    fn slots() -> &'static LocalKey<DispatchSlots<LoopState<Self>>>;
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

    /// The result if the handle is finalized during `activity`.
    #[inline]
    fn during(self, activity: Activity) -> Status {
        match activity {
            Activity::Callback => self.called,
            Activity::Wait => self.waiting,
        }
    }
}

/// What a dispatch call does between two steps. Only then does it run client code or block.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Activity {
    Callback,
    Wait,
}

/// The result of a step: the next thing to do outside the panic guard.
#[derive(Clone, Copy)]
enum Step<C> {
    /// The loop runs a callback with these arguments.
    Call(C),
    /// The loop waits until this descriptor is readable.
    Wait(RawFd),
    /// The call has ended with this result, and has released its resources.
    Return(Status),
}

/// Why [`run_steps`] has ended.
#[derive(Clone, Copy)]
enum Exit {
    /// The call has ended with this result.
    Return(Status),
    /// The call was abandoned during this activity, and has lost its state.
    Abandoned(Activity),
}

/// Passes the events of `handle` to `callback`. Pointers in a `Source::Call` are valid until `callback` returns.
///
/// `callback` is `Copy` so that it has no destructor. Its body must not keep a value with a destructor
/// alive while client code runs. Nor may it use the source after client code has returned, because the call may have
/// been abandoned meanwhile.
#[inline]
pub fn dispatch<S: Source>(
    handle: u64,
    mode: Mode,
    finalized: FinalizedStatus,
    callback: impl Fn(&S, S::Call) + Copy,
) -> Status {
    // A handle that is invalid from the start is the caller's error.
    let mut if_handle_is_gone = Status::BadHandle;
    // This loop repeats only if a call continues after it has been abandoned. The call then begins with a new state.
    loop {
        let active = match Active::begin(S::slots(), || LoopState::new(handle, mode, finalized)) {
            Ok(active) => active,
            Err(Status::BadHandle) => return if_handle_is_gone,
            Err(error) => return error,
        };
        let abandoned_during = match run_steps(active, callback) {
            Exit::Return(status) => return status,
            Exit::Abandoned(activity) => activity,
        };
        // A new state would not know that the call has already delivered its one event.
        if abandoned_during == Activity::Callback && mode.is_limited_to_one() {
            return Status::Ok;
        }
        // The handle was valid, so it can be gone now only if it was finalized during the call.
        if_handle_is_gone = finalized.during(abandoned_during);
    }
}

/// Takes steps and carries them out, until the call ends or finds that it has been abandoned. This function is part of
/// the stack frame of [`dispatch`], so it must have no value with a destructor either.
#[inline(always)]
fn run_steps<S: Source>(mut active: Active<LoopState<S>>, callback: impl Fn(&S, S::Call) + Copy) -> Exit {
    let Some(state) = active.state() else { return Exit::Return(Status::Library) };
    let Some(source) = state.source() else { return Exit::Return(Status::Library) };
    let mut activity = Activity::Wait;
    while let Some(state) = active.state() {
        match state.step() {
            Step::Call(call) => {
                activity = Activity::Callback;
                // SAFETY: the `LoopState` keeps its reference to the source until a step yields `Return`, or until
                // the call is abandoned. That can happen only in client code, after which `callback` must not use it.
                let source = unsafe { &*source };
                callback(source, call);
            }
            Step::Wait(fd) => {
                activity = Activity::Wait;
                wait(fd);
            }
            Step::Return(status) => return Exit::Return(status),
        }
    }
    Exit::Abandoned(activity)
}

/// The state of one call of [`dispatch`], which its stack frame must not hold.
pub struct LoopState<S: Source> {
    /// `None` once the call has ended.
    running: Option<Running<S>>,
    handle: u64,
    finalized: FinalizedStatus,
    /// During a fork, the child's copy of the current event.
    snapshot: Option<Snapshot>,
}

/// The resources of a dispatch call that has not ended. The fields must be dropped in the order of their declaration.
struct Running<S: Source> {
    /// The memory that the arguments of the current callback point into.
    held: Option<S::Held>,
    /// This field borrows the connection of `source`.
    events: Dispatch<'static>,
    /// The pin keeps the source alive even if its handle is finalized.
    source: Pinned<'static, S>,
}

/// The arguments of the callback for an event, `None` if no callback is to run, or the error of a malformed event. That
/// error stays apart from those of the connection, because merging the two would copy the arguments once more.
type CallForEvent<S> = Result<Option<<S as Source>::Call>, Status>;

impl<S: Source> LoopState<S> {
    /// Pins the source of `handle`, and starts to receive its events.
    fn new(handle: u64, mode: Mode, finalized: FinalizedStatus) -> Result<LoopState<S>, Status> {
        let source = S::handles().pin(handle).ok_or(Status::BadHandle)?;
        if S::IN_PLACE {
            fork::watch::<S>()?;
        }
        // SAFETY: a pinned source neither moves nor is dropped, and `events` is dropped before the pin.
        let connection = unsafe { &*std::ptr::from_ref(source.connection()) };
        let events = Dispatch::new(connection, mode);
        let running = Running { held: None, events, source };
        Ok(LoopState { running: Some(running), handle, finalized, snapshot: None })
    }

    /// The source, unless the call has ended. It is a pointer, because no borrow of the state may last into a callback.
    #[inline]
    fn source(&self) -> Option<*const S> {
        let running = self.running.as_ref()?;
        Some(&raw const *running.source)
    }

    /// Copies the current event for the child of a fork.
    pub(crate) fn before_fork(&mut self) {
        self.snapshot = match &self.running {
            Some(running) => running.events.snapshot(),
            None => None,
        };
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
            let snapshot = self.snapshot.take();
            // SAFETY: `before_fork` has taken the snapshot at this fork. The caller guarantees that the only thread is
            // running client code, and so no function of the connection.
            unsafe { running.events.inherit(snapshot) };
        }
    }

    /// Advances the call under the panic guard. The wait and the callback must run outside that guard. They do so even
    /// if this function is inlined into `dispatch`, because the guard covers only the closure that is passed to it.
    #[inline]
    fn step(&mut self) -> Step<S::Call> {
        // This value remains if `advance` panics.
        let mut step = Step::Return(Status::Library);
        catch_panics(|| {
            step = self.advance();
            Status::Ok
        });
        // The release has a guard of its own, so that it also follows a panic.
        if let Step::Return(_) = step {
            catch_panics(|| {
                self.running = None;
                Status::Ok
            });
        }
        step
    }

    /// Ends the previous callback, and finds the next event that has one.
    #[inline(always)]
    fn advance(&mut self) -> Step<S::Call> {
        let Some(Running { held, events, source }) = &mut self.running else { return Step::Return(Status::Library) };
        let source = &**source;
        // The previous callback has returned, so its arguments are no longer needed.
        *held = None;

        // This check comes before the next event, so that no callback follows one that has finalized the handle.
        if source.is_finalized() {
            // If the previous step returned an event, its callback has just run.
            let activity = if events.has_event() { Activity::Callback } else { Activity::Wait };
            return Step::Return(self.finalized.during(activity));
        }

        loop {
            match next_call(source, events, held) {
                Ok(Next::Event(Ok(Some(call)))) => return Step::Call(call),
                // The client has no callback for this event.
                Ok(Next::Event(Ok(None))) => continue,
                Ok(Next::Event(Err(malformed))) => return Step::Return(malformed),
                Ok(Next::Wait) => return Step::Wait(source.connection().fd_for_blocking_dispatch()),
                Ok(Next::Done) => return Step::Return(Status::Ok),
                Err(error) => {
                    // Another thread may have finalized the handle since the check above, which ends the connection.
                    if error == Status::Library && source.is_finalized() {
                        return Step::Return(self.finalized.during(Activity::Wait));
                    }
                    return Step::Return(error);
                }
            }
        }
    }
}

/// Takes the next event, and builds the arguments of its callback. An ordered source builds them while the connection's
/// event lock is still held, and any other source afterwards.
#[inline(always)]
fn next_call<S: Source>(
    source: &S,
    events: &mut Dispatch<'_>,
    held: &mut Option<S::Held>,
) -> Result<Next<CallForEvent<S>>, Status> {
    if S::ORDERED {
        return events.next_record(
            #[inline(always)]
            |record| {
                let event = Decode::decode(record)?;
                Ok(source.call_for(event, held))
            },
        );
    }
    let next = events.next_event()?;
    Ok(next.map(|event| Ok(source.call_for(event, held))))
}

impl<S: Source> SlotState for LoopState<S> {
    fn is_over(&self) -> bool {
        self.running.is_none()
    }

    fn owner(&self) -> Owner {
        let Some(running) = &self.running else { return Owner::Finalized };
        if running.source.is_finalized() {
            return Owner::Finalized;
        }
        Owner::Handle(self.handle)
    }

    fn size(&self) -> usize {
        let Some(Running { events, source, .. }) = &self.running else { return 0 };
        let mut size = events.size();
        // Once the handle is finalized, only its unfinished calls keep the shared memory mapped.
        if source.is_finalized() {
            size += source.connection().memory_size();
        }
        size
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

/// Ends the connection of a handle that has been finalized and removed from its table.
///
/// The descriptor is normally closed when the connection's last user ends. A call that has left its callback by `longjmp`
/// never ends, and would keep the descriptor open. So it is closed here if all remaining users seem to be such calls:
/// they are in a callback, and *displaced* by a later call from the same place (see `slots.rs`). They keep the memory
/// in any case, because a callback that is only suspended may still read its event.
pub fn close<S: Source>(source: Arc<S>) {
    source.connection().shut_down();
    // This reference is dropped before the users are counted, so that it is not one of them.
    let closed = Arc::as_ptr(&source);
    drop(source);

    let mut calls_that_left = 0;
    DispatchSlots::for_each(S::slots(), |call, is_displaced| {
        let Some(running) = &call.running else { return };
        let uses_closed_source = std::ptr::eq(&raw const *running.source, closed);
        let seems_to_have_left = is_displaced && running.events.has_event();
        if !uses_closed_source || !seems_to_have_left {
            return;
        }
        calls_that_left += 1;
        // Only a call's own reference shows that the source still exists, so the last such call closes it.
        let is_last_user = calls_that_left == running.source.users();
        if is_last_user {
            // SAFETY: the only users are calls of this thread, and these are in their callbacks.
            unsafe { running.source.connection().close() };
        }
    });
    DispatchSlots::trim_finalized(S::slots());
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
    // SAFETY: `poll` gets one entry, which is on this stack frame and outlives the call.
    let has_failed = unsafe { poll(&raw mut entry, 1, -1) } < 0;
    if has_failed && !is_interrupted() {
        evensong_connection::pause(evensong_connection::RETRY_PAUSE);
    }
}

/// Whether a signal has ended the last system call. This is a separate frame, because that of `wait` must have no
/// destructor.
#[inline(never)]
fn is_interrupted() -> bool {
    std::io::Error::last_os_error().kind() == std::io::ErrorKind::Interrupted
}
