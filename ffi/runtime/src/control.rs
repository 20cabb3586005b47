//! What the libraries of cmap, cfg, quorum and votequorum share: a handle with its connection, a
//! request and its answer as plain values, and the dispatching of events.
//!
//! A library says by [`Library`] what its events mean: which call of which of the program's
//! functions. Its entry point for dispatching goes from step to step:
//!
//! ```ignore
//! let mut active = match Active::<Quorum>::begin(handle, flags, FINALIZED) {
//!     Ok(active) => active,
//!     Err(error) => return error,
//! };
//! loop {
//!     match active.step() {
//!         Step::Call(call) => unsafe { call.run(handle) },
//!         Step::Wait(fd) => evensong_runtime::wait(fd),
//!         Step::Return(error) => return error,
//!     }
//! }
//! ```
//!
//! It waits and calls back in its own frame, with nothing to destroy there, since a thread may be
//! cancelled in either (see `turns.rs`).

use std::ffi::c_void;
use std::sync::atomic::{AtomicBool, AtomicPtr, Ordering};
use std::sync::Arc;
use std::thread::LocalKey;

use evensong_client::{Connection, Course, Extent, Next};
use evensong_proto::control::{ControlAnswer, ControlEvent, ControlRequest};
use evensong_proto::{Service, Status};

use crate::turns::{self, Turns};
use crate::{guard_quick, Handles};

/// What a value of `cs_dispatch_flags_t` means; those that mean nothing act as blocking.
fn extent(flags: u32) -> Extent {
    match flags {
        1 => Extent::One,
        2 => Extent::All,
        4 => Extent::OneNonblocking,
        _ => Extent::Blocking,
    }
}

/// What a dispatch answers when its handle was finalized meanwhile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Finalized {
    /// While the program was called.
    called: Status,
    /// While nothing was due.
    waiting: Status,
}

/// Since corosync 2.
pub const FINALIZED: Finalized = Finalized { called: Status::BadHandle, waiting: Status::BadHandle };
/// In corosync 1.
pub const FINALIZED_1: Finalized = Finalized { called: Status::Ok, waiting: Status::Library };

/// One of the libraries.
pub trait Library: Sized + 'static {
    /// The service that it is for.
    const SERVICE: Service;
    /// What a handle has besides its connection: the program's functions, for example.
    type State: Send + Sync + 'static;
    /// What the entry point does for an event: plain data, pointers into `Held`.
    type Call: Copy;
    /// What the pointers of a call lead to; it lives until the next step.
    type Held;

    /// The library's handles.
    fn handles() -> &'static Handles<Instance<Self>>;
    /// The places of its dispatches, a `thread_local`.
    fn turns() -> &'static LocalKey<Turns<Turn<Self>>>;
    /// What to do for an event; `None`: the program has no function for it.
    fn call(instance: &Instance<Self>, event: ControlEvent) -> Option<(Self::Call, Box<Self::Held>)>;
}

/// What stands behind a handle.
pub struct Instance<L: Library> {
    /// The connection.
    pub connection: Connection,
    /// What the library needs.
    pub state: L::State,
    /// The program's pointer.
    pub context: AtomicPtr<c_void>,
    finalized: AtomicBool,
}

impl<L: Library> Instance<L> {
    /// Connects and makes a handle.
    pub fn initialize(state: L::State) -> Result<u64, Status> {
        let connection = Connection::connect(L::SERVICE)?;
        let (context, finalized) = (AtomicPtr::default(), AtomicBool::new(false));
        L::handles().insert(Instance { connection, state, context, finalized })
    }

    /// The instance of a handle; the reference outlives the lookup.
    pub fn get(handle: u64) -> Result<Arc<Instance<L>>, Status> {
        L::handles().get(handle).ok_or(Status::BadHandle)
    }

    /// Does something with the instance of a handle.
    pub fn with(handle: u64, body: impl FnOnce(&Instance<L>) -> Status) -> Status {
        match Instance::get(handle).map(|instance| (body(&instance), instance)) {
            // Another thread ended the handle meanwhile; the daemon is well.
            Ok((Status::Library, instance)) if instance.finalized.load(Ordering::Acquire) => Status::BadHandle,
            Ok((answer, _)) | Err(answer) => answer,
        }
    }

    /// Ends a handle and its connection.
    pub fn finalize(handle: u64) -> Status {
        let Ok(instance) = Instance::<L>::get(handle) else { return Status::BadHandle };
        if instance.finalized.swap(true, Ordering::AcqRel) {
            return Status::BadHandle;
        }
        L::handles().remove(handle);
        instance.connection.shut_down();
        Status::Ok
    }

    /// Asks the daemon; an answer without a value is `None`. The error is a `cs_error_t`.
    pub fn ask(&self, request: impl Into<ControlRequest>) -> Result<Option<ControlAnswer>, Status> {
        self.connection.ask(L::SERVICE, &request.into())
    }

    /// Asks the daemon for something that has no answer but a code.
    pub fn tell(&self, request: impl Into<ControlRequest>) -> Status {
        self.ask(request).map_or_else(|error| error, |_| Status::Ok)
    }
}

/// What the entry point does next.
#[derive(Clone, Copy)]
pub enum Step<C> {
    /// Call the program; what the call points to holds until the next step.
    Call(C),
    /// Poll this descriptor.
    Wait(i32),
    /// Return this code; the turn is over.
    Return(Status),
}

/// One call of a dispatch function. Plain data on purpose, see the module's head.
pub struct Turn<L: Library> {
    /// From `Arc::into_raw`; null when the turn is over.
    instance: *const Instance<L>,
    course: Course,
    finalized: Finalized,
    /// What the last call pointed to, from `Box::into_raw`; or null.
    held: *mut L::Held,
}

impl<L: Library> Clone for Turn<L> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<L: Library> Copy for Turn<L> {}

/// A turn that has begun.
pub struct Active<L: Library>(turns::Active<Turn<L>>);

impl<L: Library> Active<L> {
    /// Before anything is done but looking the handle up.
    pub fn begin(handle: u64, flags: u32, finalized: Finalized) -> Result<Active<L>, Status> {
        let turn = || {
            let instance = Arc::into_raw(Instance::get(handle)?);
            Ok(Turn { instance, course: Course::new(extent(flags)), finalized, held: std::ptr::null_mut() })
        };
        turns::Active::begin(L::turns(), turn).map(Active)
    }

    /// The next step; not to be called again after it said `Return`.
    pub fn step(&mut self) -> Step<L::Call> {
        let turn = self.0.turn();
        let mut step = Step::Return(Status::Library);
        guard_quick(|| {
            step = turn.advance();
            Status::Ok
        });
        if let Step::Return(_) = step {
            guard_quick(|| {
                turn.end(Course::end);
                Status::Ok
            });
        }
        step
    }
}

impl<L: Library> Turn<L> {
    fn advance(&mut self) -> Step<L::Call> {
        self.let_go();
        // SAFETY: from `Arc::into_raw`, given back in `end` and not before.
        let instance = unsafe { &*self.instance };
        if instance.finalized.load(Ordering::Relaxed) {
            let Finalized { called, waiting } = self.finalized;
            return Step::Return(if self.course.has_called() { called } else { waiting });
        }
        loop {
            match self.course.next(&instance.connection, |_| ()) {
                Next::Event(event) => {
                    // One that the program has no function for counts, too.
                    self.course.serves();
                    // SAFETY: just taken, so the body lies in the ring and is ours; the daemon does
                    // not write to what it has handed over.
                    let body = unsafe { std::slice::from_raw_parts(event.body, event.len as usize) };
                    let Ok(event) = ControlEvent::decode(event.kind, body) else {
                        return Step::Return(Status::Library);
                    };
                    if let Some((call, held)) = L::call(instance, event) {
                        self.held = Box::into_raw(held);
                        return Step::Call(call);
                    }
                }
                Next::Wait(fd) => return Step::Wait(fd),
                Next::Over(error) => return Step::Return(error),
                Next::Gone if instance.finalized.load(Ordering::Acquire) => {
                    return Step::Return(self.finalized.waiting)
                }
                Next::Gone => return Step::Return(Status::Library),
            }
        }
    }

    /// Frees what the last call pointed to.
    fn let_go(&mut self) {
        if !self.held.is_null() {
            // SAFETY: from `Box::into_raw`, freed once: it is null from now on.
            drop(unsafe { Box::from_raw(self.held) });
            self.held = std::ptr::null_mut();
        }
    }

    /// The turn is over: what it had is given back.
    fn end(&mut self, last: impl FnOnce(&mut Course, &Connection)) {
        self.let_go();
        if !self.instance.is_null() {
            // SAFETY: from `Arc::into_raw`, given back once: it is null from now on.
            let instance = unsafe { Arc::from_raw(self.instance) };
            self.instance = std::ptr::null();
            last(&mut self.course, &instance.connection);
        }
    }
}

impl<L: Library> turns::Turn for Turn<L> {
    fn is_over(&self) -> bool {
        self.instance.is_null()
    }

    fn abandon(&mut self) {
        guard_quick(|| {
            self.end(Course::abandon);
            Status::Ok
        });
    }
}
