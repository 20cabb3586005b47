//! Code shared by the libraries of the request/reply services, such as cmap, cfg, quorum and votequorum: the
//! connection behind a handle, synchronous requests, and event dispatch.
//!
//! A library implements [`Library`] to map its events to callbacks, and its `*_dispatch` function calls [`dispatch()`].

use std::ffi::c_void;
use std::sync::atomic::{AtomicBool, AtomicPtr, Ordering};
use std::sync::Arc;
use std::thread::LocalKey;

use evensong_connection::{Connection, Mode};
use evensong_proto::control::{ControlAnswer, ControlEvent, ControlRequest};
use evensong_proto::{Service, Status};

use crate::dispatch::{FinalizedStatus, LoopState, Source};
use crate::{DispatchSlots, Handles};

/// Converts a `cs_dispatch_flags_t` value. Unknown values act as `CS_DISPATCH_BLOCKING`.
fn mode(flags: u32) -> Mode {
    match flags {
        1 => Mode::One,
        2 => Mode::All,
        4 => Mode::OneNonblocking,
        _ => Mode::Blocking,
    }
}

/// The result of a dispatch call whose handle is finalized during the call, in corosync 2 and later.
pub const FINALIZED: FinalizedStatus = FinalizedStatus { called: Status::BadHandle, waiting: Status::BadHandle };
/// The result of a dispatch call whose handle is finalized during the call, in corosync 1.
pub const FINALIZED_1: FinalizedStatus = FinalizedStatus { called: Status::Ok, waiting: Status::Library };

/// The parts that differ between the request/reply libraries.
pub trait Library: Sized + 'static {
    /// The daemon service that the library connects to.
    const SERVICE: Service;
    /// Library-specific state of a handle, such as the client's callbacks.
    type State: Send + Sync + 'static;
    /// The arguments of one callback. They may point into `Held`.
    type Call: Copy;
    /// The memory that a `Call` points into. It lives until the callback returns.
    type Held;

    /// The library's handle table.
    fn handles() -> &'static Handles<Instance<Self>>;
    /// The thread-local storage for the library's dispatch calls.
    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Self>>>;
    /// Builds the callback arguments for an event. Returns `None` if no callback is to run, for example because the
    /// client has none for this event, or has deleted the tracker that the event is for.
    fn call(instance: &Instance<Self>, event: ControlEvent) -> Option<(Self::Call, Box<Self::Held>)>;
}

/// The object behind a handle.
pub struct Instance<L: Library> {
    /// The connection to the daemon.
    pub connection: Connection,
    /// Library-specific state.
    pub state: L::State,
    /// The client's context pointer.
    pub context: AtomicPtr<c_void>,
    finalized: AtomicBool,
}

impl<L: Library> Instance<L> {
    /// Connects to the daemon and returns a new handle.
    pub fn initialize(state: L::State) -> Result<u64, Status> {
        let connection = Connection::connect(L::SERVICE)?;
        let (context, finalized) = (AtomicPtr::default(), AtomicBool::new(false));
        L::handles().insert(Instance { connection, state, context, finalized })
    }

    /// Looks up a handle. The returned reference stays valid even if the handle is finalized.
    pub fn get(handle: u64) -> Result<Arc<Instance<L>>, Status> {
        L::handles().get(handle).ok_or(Status::BadHandle)
    }

    /// Runs `body` with the instance of a handle.
    pub fn with(handle: u64, body: impl FnOnce(&Instance<L>) -> Status) -> Status {
        match Instance::get(handle).map(|instance| (body(&instance), instance)) {
            // The connection failed because another thread finalized the handle, not because the daemon is gone.
            Ok((Status::Library, instance)) if instance.finalized.load(Ordering::Acquire) => Status::BadHandle,
            Ok((answer, _)) | Err(answer) => answer,
        }
    }

    /// Invalidates a handle and closes its connection.
    pub fn finalize(handle: u64) -> Status {
        let Ok(instance) = Instance::<L>::get(handle) else { return Status::BadHandle };
        if instance.finalized.swap(true, Ordering::AcqRel) {
            return Status::BadHandle;
        }
        L::handles().remove(handle);
        crate::dispatch::close(instance);
        Status::Ok
    }

    /// Sends a request and waits for the reply. Returns `None` if the reply carries only a status.
    pub fn ask(&self, request: impl Into<ControlRequest>) -> Result<Option<ControlAnswer>, Status> {
        self.connection.ask(L::SERVICE, &request.into())
    }

    /// Sends a request and returns only the status of the reply.
    pub fn execute(&self, request: impl Into<ControlRequest>) -> Status {
        self.ask(request).map_or_else(|error| error, |_| Status::Ok)
    }
}

/// The state of one dispatch call.
pub type DispatchState<L> = LoopState<Instance<L>>;

/// [`crate::dispatch::dispatch`] for a `cs_dispatch_flags_t` value.
pub fn dispatch<L: Library>(
    handle: u64,
    flags: u32,
    finalized: FinalizedStatus,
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

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<L>>> {
        L::slots()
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
