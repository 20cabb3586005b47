//! The object behind an evs handle, and the `Generation` trait, through which each ABI version of libevs (a generation)
//! supplies the parts that differ.

use std::ffi::c_void;
use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicUsize, Ordering};
use std::thread::LocalKey;

use evensong_connection::{CheckedMutex, Connection};
use evensong_proto::Status;
use evensong_runtime::{DispatchSlots, Handles};

use crate::dispatch::{Configuration, DispatchState, Message};
use crate::joined::Joined;

/// One ABI version of libevs. Each version implements this trait for its callback structure. Generic code cannot have a
/// `static` per type, so the implementation also supplies the handle table and the dispatch slots.
pub trait Generation: Copy + Send + Sync + 'static {
    /// The result of a dispatch call whose handle is finalized during a callback.
    const FINALIZED: Status = Status::BadHandle;
    /// The result of a dispatch call whose handle is finalized while it waits for an event.
    const FINALIZED_WAITING: Status = Self::FINALIZED;

    /// Additional state that a handle has in this ABI version.
    type Extras: Default + Send + Sync;

    /// The table of handles from `evs_initialize`.
    fn handles() -> &'static Handles<Instance<Self>>;

    /// The thread-local storage for dispatch calls.
    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Self>>>;

    /// Calls the client's delivery callback, if it has one. The thread may exit inside the callback, so the
    /// implementation must hold no value with a destructor.
    ///
    /// # Safety
    ///
    /// The pointers in the event are valid until the call returns.
    unsafe fn deliver(self, instance: &Instance<Self>, handle: u64, message: Message);

    /// Calls the client's callback for a configuration change.
    ///
    /// # Safety
    ///
    /// As [`Generation::deliver`].
    unsafe fn configuration(self, instance: &Instance<Self>, handle: u64, change: Configuration);

    /// Called before the handle is returned to the client.
    fn initialized(_instance: &Instance<Self>) {}
}

/// One connection with its state.
pub struct Instance<G: Generation> {
    /// The connection.
    pub connection: Connection,
    /// The client's callbacks. They never change.
    pub(crate) callbacks: G,
    /// The client's context pointer.
    pub(crate) context: AtomicPtr<c_void>,
    /// Whether `evs_finalize` has been called.
    pub(crate) finalized: AtomicBool,
    /// The joined groups. The lock is held during join and leave requests, so that this copy matches the daemon's.
    pub(crate) joined: CheckedMutex<Joined>,
    /// The number of joined groups, which senders read without taking the lock.
    pub(crate) groups: AtomicUsize,
    /// State that only this ABI version has.
    pub extras: G::Extras,
}

impl<G: Generation> Instance<G> {
    /// Creates an instance that is in no group.
    pub(crate) fn new(connection: Connection, callbacks: G) -> Instance<G> {
        let (context, finalized) = (AtomicPtr::default(), AtomicBool::new(false));
        Instance {
            connection,
            callbacks,
            context,
            finalized,
            joined: CheckedMutex::new(Joined::default()),
            groups: AtomicUsize::new(0),
            extras: G::Extras::default(),
        }
    }

    /// Sends a request and waits for the reply. Returns its status and body.
    pub fn call(&self, kind: u16, arguments: &[u8]) -> Result<(Status, Vec<u8>), Status> {
        self.connection.call(kind, arguments)
    }
}

/// Runs `body` with the instance of a handle.
pub(crate) fn with<G: Generation>(handle: u64, body: impl FnOnce(&Instance<G>) -> Status) -> Status {
    let Some(instance) = G::handles().pin(handle) else { return Status::BadHandle };
    match body(&instance) {
        // The connection failed because another thread finalized the handle, not because the daemon is gone.
        Status::Library if instance.finalized.load(Ordering::Acquire) => Status::BadHandle,
        answer => answer,
    }
}
