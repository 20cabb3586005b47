//! The hooks that the C library sets in the options of a replica (see `embedding`). They are not stable.

use std::io;
use std::thread::JoinHandle;

/// What an [`Observer`] learns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The state or the status has changed, or a call that [`Error::Full`](crate::Error::Full) has refused may fit now.
    Changed,
    /// The replica has stopped. This can be reported repeatedly, and before the last calls have their results.
    Stopped,
}

/// Called on the replica's thread, or on the thread that stops the replica. It must not block.
pub type Observer = Box<dyn Fn(Notice) + Send + Sync>;

/// Starts a thread with this name.
pub type Spawn = fn(&str, Box<dyn FnOnce() + Send>) -> io::Result<JoinHandle<()>>;
