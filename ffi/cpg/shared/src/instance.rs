//! The object behind a cpg handle, and the `Generation` trait, through which each ABI version of libcpg (a generation)
//! supplies the parts that differ.

use std::ffi::c_void;
use std::sync::atomic::{AtomicBool, AtomicPtr, Ordering};
use std::thread::LocalKey;

use evensong_connection::Connection;
use evensong_proto::Status;
use evensong_runtime::{DispatchSlots, Handles};

use crate::dispatch::{Change, DispatchState, Message, TotemChange};
use crate::names::Names;

/// One ABI version of libcpg, implemented on its callback structure. Generic code cannot have a `static` per type, so
/// the implementation also supplies the handle table and the dispatch slots.
pub trait Generation: Copy + Send + Sync + 'static {
    /// The result of a dispatch call whose handle is finalized during the call.
    const FINALIZED: Status = Status::BadHandle;

    /// Additional state that a handle has in this ABI version.
    type Extras: Default + Send + Sync;

    /// The table of handles from `cpg_initialize`.
    fn handles() -> &'static Handles<Instance<Self>>;

    /// The thread-local storage for dispatch calls.
    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Self>>>;

    /// Calls the client's delivery callback, if it has one. The thread may exit inside the callback, so the
    /// implementation must hold no value with a destructor.
    ///
    /// # Safety
    ///
    /// The pointers in the event are valid until the call returns.
    unsafe fn deliver(self, handle: u64, message: Message);

    /// Calls the client's callback for a group membership change.
    ///
    /// # Safety
    ///
    /// As [`Generation::deliver`].
    unsafe fn change(self, handle: u64, change: Change);

    /// Calls the client's callback for a ring membership change. Only `libcpg.so.4` has one.
    ///
    /// # Safety
    ///
    /// As [`Generation::deliver`].
    unsafe fn ring(self, _handle: u64, _ring: TotemChange) {}

    /// Called when the handle is finalized, before its connection is closed.
    fn finalized(_instance: &Instance<Self>) {}
}

/// One connection with its state.
pub struct Instance<G: Generation> {
    /// The connection.
    pub connection: Connection,
    /// The client's callbacks. They never change.
    pub(crate) callbacks: G,
    /// The flags of `cpg_model_initialize`, which are sent with each join request.
    pub(crate) flags: u32,
    /// The client's context pointer.
    pub(crate) context: AtomicPtr<c_void>,
    pub(crate) finalized: AtomicBool,
    pub(crate) joined: AtomicBool,
    /// The group names that callbacks receive.
    pub(crate) names: Names,
    /// State that only this ABI version has.
    pub extras: G::Extras,
}

impl<G: Generation> Instance<G> {
    /// Creates an instance that is in no group.
    pub(crate) fn new(connection: Connection, callbacks: G, flags: u32, context: *mut c_void) -> Instance<G> {
        Instance {
            connection,
            callbacks,
            flags,
            context: AtomicPtr::new(context),
            finalized: AtomicBool::new(false),
            joined: AtomicBool::new(false),
            names: Names::new(),
            extras: G::Extras::default(),
        }
    }

    /// Sends a request and waits for the reply. Returns its status and body.
    pub fn call(&self, kind: u16, arguments: &[u8]) -> Result<(Status, Vec<u8>), Status> {
        self.connection.call(kind, arguments)
    }

    /// Whether `cpg_join` has succeeded and `cpg_leave` has not since.
    pub fn is_joined(&self) -> bool {
        self.joined.load(Ordering::Relaxed)
    }

    /// Whether `cpg_finalize` has been called.
    pub fn is_finalized(&self) -> bool {
        self.finalized.load(Ordering::Acquire)
    }
}

/// Runs `body` with the instance of a handle.
pub fn with<G: Generation>(handle: u64, body: impl FnOnce(&Instance<G>) -> Status) -> Status {
    let Some(instance) = G::handles().pin(handle) else { return Status::BadHandle };
    match body(&instance) {
        // The connection failed because another thread finalized the handle, not because the daemon is gone.
        Status::Library if instance.is_finalized() => Status::BadHandle,
        answer => answer,
    }
}
