//! What stands behind a handle, and what tells the generations apart.

use std::ffi::c_void;
use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicUsize, Ordering};
use std::thread::LocalKey;

use evensong_connection::{CheckedMutex, Connection};
use evensong_proto::Status;
use evensong_runtime::{Handles, Turns};

use crate::dispatch::{Configuration, Message, Turn};
use crate::joined::Joined;

/// The callbacks of a generation. A generic crate has no statics of its own for each of them, so
/// the library lends them.
pub trait Generation: Copy + Send + Sync + 'static {
    /// What a dispatch answers when its handle was finalized meanwhile.
    const FINALIZED: Status = Status::BadHandle;
    /// The same while it waited.
    const FINALIZED_WAITING: Status = Self::FINALIZED;

    /// What a handle has besides in this generation.
    type Extras: Default + Send + Sync;

    /// Handles of `evs_initialize`.
    fn handles() -> &'static Handles<Instance<Self>>;

    /// Dispatches of the calling thread.
    fn turns() -> &'static LocalKey<Turns<Turn<Self>>>;

    /// Calls the program's function for a message, if there is one. The thread may end in there:
    /// nothing in the frame may need to be destroyed.
    ///
    /// # Safety
    ///
    /// The pointers lead into memory that holds until the call returns.
    unsafe fn deliver(self, instance: &Instance<Self>, handle: u64, message: Message);

    /// The same for a configuration.
    ///
    /// # Safety
    ///
    /// As [`Generation::deliver`].
    unsafe fn configuration(self, instance: &Instance<Self>, handle: u64, change: Configuration);

    /// The handle is about to be told to the program.
    fn initialized(_instance: &Instance<Self>) {}
}

/// One connection with its state.
pub struct Instance<G: Generation> {
    /// The connection.
    pub connection: Connection,
    /// The program's functions; fixed for the life of a handle.
    pub(crate) callbacks: G,
    /// The program's pointer.
    pub(crate) context: AtomicPtr<c_void>,
    /// evs_finalize was called.
    pub(crate) finalized: AtomicBool,
    /// Groups that the handle is in; locked while the daemon is asked, so that it stays as that has it.
    pub(crate) joined: CheckedMutex<Joined>,
    /// How many they are, for senders.
    pub(crate) groups: AtomicUsize,
    /// What only this generation has.
    pub extras: G::Extras,
}

impl<G: Generation> Instance<G> {
    /// A new one; in no group.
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

    /// A synchronous request without a message.
    pub fn call(&self, kind: u16, arguments: &[u8]) -> Result<(Status, Vec<u8>), Status> {
        self.connection.call(kind, arguments)
    }
}

/// Does something with the instance of a handle.
pub(crate) fn with<G: Generation>(handle: u64, body: impl FnOnce(&Instance<G>) -> Status) -> Status {
    let Some(instance) = G::handles().pin(handle) else { return Status::BadHandle };
    match body(&instance) {
        // Another thread ended the handle meanwhile; the daemon is well.
        Status::Library if instance.finalized.load(Ordering::Acquire) => Status::BadHandle,
        answer => answer,
    }
}
