//! The dispatch loop of every library: takes events from a connection and runs the client's callbacks.
//!
//! A thread may be cancelled while it waits, and a callback may leave through `pthread_exit` or `longjmp`.
//! So the frame of [`dispatch`] has no destructor and no `catch_unwind`, and holds no lock. Everything that
//! needs cleanup is in a [`Dispatch`], which the thread owns and reuses (see `turns.rs`).

use std::ffi::c_int;
use std::os::fd::RawFd;
use std::thread::LocalKey;

use evensong_client::{Connection, Course, Event, Extent, Next};
use evensong_proto::Status;

use crate::turns::{Active, Turn, Turns};
use crate::{guard_quick, Handles, Pinned};

/// The object behind a handle, as a source of callbacks.
pub trait Source: Sized + 'static {
    /// Whether [`Source::decode`] must see the events in order even if several threads dispatch. It then
    /// runs under the connection's event lock and must not wait for the daemon.
    const DECODES_IN_ORDER: bool = false;
    /// The arguments of one callback. They may point into the event or into [`Source::Held`].
    type Call: Copy;
    /// Memory that must live until the callback returns.
    type Held;

    /// The library's handle table.
    fn handles() -> &'static Handles<Self>;
    /// The calling thread's dispatch calls.
    fn turns() -> &'static LocalKey<Turns<Dispatch<Self>>>;
    /// The handle's connection.
    fn connection(&self) -> &Connection;
    /// Whether the handle has been finalized.
    fn is_finalized(&self) -> bool;

    /// Decodes an event. Memory that the callback needs goes into `held`.
    ///
    /// # Safety
    /// The event was taken from this connection and has not been released.
    unsafe fn decode(&self, event: &Event, held: &mut Option<Self::Held>) -> Decoded<Self::Call>;
}

/// The result of [`Source::decode`].
pub enum Decoded<C> {
    /// Run a callback.
    Call(C),
    /// A fragment of a message; more follow.
    Fragment,
    /// The client has no callback for the event. It still counts as dispatched.
    Skip,
    /// Return this error.
    Fatal(Status),
}

/// The result of a dispatch call whose handle is finalized meanwhile. It differs between generations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Finalized {
    /// Finalized during a callback.
    pub called: Status,
    /// Finalized while waiting for an event.
    pub waiting: Status,
}

impl Finalized {
    /// The same result in both cases.
    pub const fn always(status: Status) -> Finalized {
        Finalized { called: status, waiting: status }
    }
}

/// Passes the events of `handle` to `callback`. Pointers in a call are valid until `callback` returns.
///
/// `callback` is `Copy` so that it has no destructor. Its body must not keep a value with a destructor
/// alive while client code runs.
#[inline]
pub fn dispatch<S: Source>(
    handle: u64,
    extent: Extent,
    finalized: Finalized,
    callback: impl Fn(&S, S::Call) + Copy,
) -> Status {
    let mut active = match Active::begin(S::turns(), || Dispatch::new(handle, extent, finalized)) {
        Ok(active) => active,
        Err(error) => return error,
    };
    let Some(source) = active.turn().source.as_deref().map(std::ptr::from_ref) else { return Status::Library };
    loop {
        match active.turn().step() {
            // SAFETY: the `Dispatch` keeps its reference to the source until a step yields `Return`.
            Step::Call(call) => callback(unsafe { &*source }, call),
            Step::Wait(fd) => wait(fd),
            Step::Return(status) => return status,
        }
    }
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
    source: Option<Pinned<'static, S>>,
    course: Course,
    finalized: Finalized,
    held: Option<S::Held>,
}

impl<S: Source> Dispatch<S> {
    fn new(handle: u64, extent: Extent, finalized: Finalized) -> Result<Dispatch<S>, Status> {
        let source = S::handles().pin(handle).ok_or(Status::BadHandle)?;
        Ok(Dispatch { source: Some(source), course: Course::new(extent), finalized, held: None })
    }

    /// Inlining is safe: the guard covers only the calls made inside it, not the wait or the callback.
    #[inline]
    fn step(&mut self) -> Step<S::Call> {
        let mut step = Step::Return(Status::Library);
        guard_quick(|| {
            step = self.advance();
            Status::Ok
        });
        if let Step::Return(_) = step {
            self.end(Course::end);
        }
        step
    }

    #[inline(always)]
    fn advance(&mut self) -> Step<S::Call> {
        self.held = None;
        let Some(source) = self.source.as_deref() else { return Step::Return(Status::Library) };
        if source.is_finalized() {
            return Step::Return(if self.course.has_called() { self.finalized.called } else { self.finalized.waiting });
        }
        // SAFETY: called only with the event just taken, which the next `Course::next` releases.
        let mut decode = |event: &Event| unsafe { source.decode(event, &mut self.held) };
        loop {
            let mut decoded = Decoded::Skip;
            let next = self.course.next(source.connection(), |event| {
                if S::DECODES_IN_ORDER {
                    decoded = decode(event);
                }
            });
            match next {
                Next::Event(_) if S::DECODES_IN_ORDER => {}
                Next::Event(event) => decoded = decode(&event),
                Next::Wait(fd) => return Step::Wait(fd),
                Next::Over(status) => return Step::Return(status),
                Next::Gone if source.is_finalized() => return Step::Return(self.finalized.waiting),
                Next::Gone => return Step::Return(Status::Library),
            }
            match decoded {
                Decoded::Call(call) => {
                    self.course.serves();
                    return Step::Call(call);
                }
                Decoded::Fragment => self.course.begins(),
                Decoded::Skip => self.course.serves(),
                Decoded::Fatal(error) => return Step::Return(error),
            }
        }
    }

    /// Releases the last event through `finish`, and the reference to the source.
    fn end(&mut self, finish: impl FnOnce(&mut Course, &Connection)) {
        guard_quick(|| {
            self.held = None;
            if let Some(source) = self.source.take() {
                finish(&mut self.course, source.connection());
            }
            Status::Ok
        });
    }
}

impl<S: Source> Turn for Dispatch<S> {
    fn is_over(&self) -> bool {
        self.source.is_none()
    }

    fn abandon(&mut self) {
        self.end(Course::abandon);
    }
}

extern "C-unwind" {
    /// Cancellation may unwind out of it, which the libc crate's declaration does not allow.
    fn poll(fds: *mut libc::pollfd, nfds: libc::nfds_t, timeout: c_int) -> c_int;
}

/// Waits until the descriptor is readable or a signal arrives. A cancellation point.
pub fn wait(fd: RawFd) {
    let mut entry = libc::pollfd { fd, events: libc::POLLIN, revents: 0 };
    // Link-time optimization may merge the declaration with one that cannot unwind, so the call must stay indirect.
    let poll =
        std::hint::black_box(poll as unsafe extern "C-unwind" fn(*mut libc::pollfd, libc::nfds_t, c_int) -> c_int);
    // SAFETY: one entry on our stack.
    unsafe { poll(&raw mut entry, 1, -1) };
}
