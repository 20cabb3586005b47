//! Operations of the lock service.

use super::Blob;
use crate::coded;

/// The maximum number of locks in the cluster, granted or waiting.
pub const LOCKS_MAX: usize = 65_536;

coded! {
    /// How a lock request ended. The C values differ between API versions.
    #[derive(Copy)]
    pub enum LockStatus {
        1 => Granted,
        2 => NotQueued,
        /// An orphan lock, which has outlived its holder, blocks the request, so the request was withdrawn.
        3 => Orphaned,
        /// The request is rejected because the handle already has an exclusive lock.
        4 => DuplicateExclusive,
    }
}

coded! {
    /// An operation.
    pub enum Op {
        1 => Open { handle: u64, name: Blob, create: bool },
        /// Requests a lock, and completes when it is granted or rejected. With `orphan`, a granted lock outlives its
        /// handle. `signal` is passed to the holders that block the request. Answer: `Lock`.
        2 => Lock { handle: u64, lock: u64, exclusive: bool, no_queue: bool, orphan: bool, signal: u64, timeout: u64 },
        /// Releases a lock, or cancels a request, which then ends with `Interrupt`.
        3 => Unlock { handle: u64, lock: u64 },
        /// Releases the resource's orphan locks.
        4 => Purge { handle: u64 },
    }
}
