//! What stands behind a handle, and what tells the generations apart.

use std::ffi::c_void;
use std::sync::atomic::{AtomicBool, AtomicPtr, Ordering};
use std::thread::LocalKey;

use evensong_connection::Connection;
use evensong_proto::Status;
use evensong_runtime::{Handles, Turns};

use crate::dispatch::{Change, Message, TotemChange, Turn};
use crate::names::Names;

/// The callbacks of a generation. A generic crate has no statics of its own for each of them, so
/// the library lends them.
pub trait Generation: Copy + Send + Sync + 'static {
    /// What a dispatch answers when its handle was finalized meanwhile.
    const FINALIZED: Status = Status::BadHandle;

    /// What a handle has besides in this generation.
    type Extras: Default + Send + Sync;

    /// Handles of `cpg_initialize`.
    fn handles() -> &'static Handles<Instance<Self>>;

    /// Dispatches of the calling thread.
    fn turns() -> &'static LocalKey<Turns<Turn<Self>>>;

    /// Calls the program's function for a message, if there is one. The thread may end in there:
    /// nothing in the frame may need to be destroyed.
    ///
    /// # Safety
    ///
    /// The pointers lead into memory that holds until the call returns.
    unsafe fn deliver(self, handle: u64, message: Message);

    /// The same for a change of the group.
    ///
    /// # Safety
    ///
    /// As [`Generation::deliver`].
    unsafe fn change(self, handle: u64, change: Change);

    /// The same for a change of the ring, which only the latest generation tells.
    ///
    /// # Safety
    ///
    /// As [`Generation::deliver`].
    unsafe fn ring(self, _handle: u64, _ring: TotemChange) {}

    /// The handle was finalized; its connection still stands.
    fn finalized(_instance: &Instance<Self>) {}
}

/// One connection with its state.
pub struct Instance<G: Generation> {
    /// The connection.
    pub connection: Connection,
    /// The program's functions; fixed for the life of a handle.
    pub(crate) callbacks: G,
    /// Flags for cpg_join.
    pub(crate) flags: u32,
    /// The program's pointer.
    pub(crate) context: AtomicPtr<c_void>,
    pub(crate) finalized: AtomicBool,
    pub(crate) joined: AtomicBool,
    /// Group names.
    pub(crate) names: Names,
    /// What only this generation has.
    pub extras: G::Extras,
}

impl<G: Generation> Instance<G> {
    /// A new one; not yet in a group.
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

    /// A synchronous request without a message.
    pub fn call(&self, kind: u16, arguments: &[u8]) -> Result<(Status, Vec<u8>), Status> {
        self.connection.call(kind, arguments)
    }

    /// In a group: cpg_join said OK and cpg_leave has not yet.
    pub fn is_joined(&self) -> bool {
        self.joined.load(Ordering::Relaxed)
    }

    /// cpg_finalize was called.
    pub fn is_finalized(&self) -> bool {
        self.finalized.load(Ordering::Acquire)
    }
}

/// Does something with the instance of a handle.
pub fn with<G: Generation>(handle: u64, body: impl FnOnce(&Instance<G>) -> Status) -> Status {
    let Some(instance) = G::handles().pin(handle) else { return Status::BadHandle };
    match body(&instance) {
        // Another thread ended the handle meanwhile; the daemon is well.
        Status::Library if instance.is_finalized() => Status::BadHandle,
        answer => answer,
    }
}
