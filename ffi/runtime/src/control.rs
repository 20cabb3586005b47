//! What the libraries of cmap, cfg, quorum and votequorum share: a handle with its connection, a
//! request and its answer as plain values, and the dispatching of events.
//!
//! A library maps its events to callbacks through [`Library`], and its entry point calls [`dispatch()`].

use std::ffi::c_void;
use std::sync::atomic::{AtomicBool, AtomicPtr, Ordering};
use std::sync::Arc;
use std::thread::LocalKey;

use evensong_connection::{Connection, Mode};
use evensong_proto::control::{ControlAnswer, ControlEvent, ControlRequest};
use evensong_proto::{Service, Status};

use crate::dispatch::{Dispatch, Finalized, Source};
use crate::{Handles, Turns};

/// What a value of `cs_dispatch_flags_t` means; those that mean nothing act as blocking.
fn mode(flags: u32) -> Mode {
    match flags {
        1 => Mode::One,
        2 => Mode::All,
        4 => Mode::OneNonblocking,
        _ => Mode::Blocking,
    }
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
    /// What the pointers of a call lead to; it lives until the callback returns.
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

/// The state of one dispatch call.
pub type Turn<L> = Dispatch<Instance<L>>;

/// [`crate::dispatch::dispatch`] for a `cs_dispatch_flags_t` value.
pub fn dispatch<L: Library>(
    handle: u64,
    flags: u32,
    finalized: Finalized,
    callback: impl Fn(L::Call) + Copy,
) -> Status {
    crate::dispatch::dispatch(handle, mode(flags), finalized, |_: &Instance<L>, call| callback(call))
}

impl<L: Library> Source for Instance<L> {
    type Event<'a> = ControlEvent;
    type Call = L::Call;
    type Held = Box<L::Held>;

    fn handles() -> &'static Handles<Self> {
        L::handles()
    }

    fn turns() -> &'static LocalKey<Turns<Turn<L>>> {
        L::turns()
    }

    fn connection(&self) -> &Connection {
        &self.connection
    }

    fn is_finalized(&self) -> bool {
        self.finalized.load(Ordering::Acquire)
    }

    fn call_for(&self, event: ControlEvent, held: &mut Option<Self::Held>) -> Option<L::Call> {
        let (call, memory) = L::call(self, event)?;
        *held = Some(memory);
        Some(call)
    }
}
