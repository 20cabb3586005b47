//! A mutex-protected table for the SA Forum handles that depend on another handle, such as open objects, events and
//! locks. A process can have many of them, and they are released together when their parent is closed.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::LazyLock;

use evensong_proto::Status;
use evensong_runtime::heap;
use parking_lot::{Mutex, MutexGuard};

use crate::Result;

/// Returns a number that is never reused. Each library has its own counter, which starts at the current time in
/// nanoseconds, so that two libraries in one process do not hand out the same numbers.
pub fn unique() -> u64 {
    static NEXT: LazyLock<AtomicU64> = LazyLock::new(|| AtomicU64::new(crate::time::now() as u64 | 1 << 62));
    NEXT.fetch_add(1, Ordering::Relaxed)
}

pub struct Table<T>(Mutex<BTreeMap<u64, T>>);

impl<T> Table<T> {
    pub const fn new() -> Table<T> {
        Table(Mutex::new(BTreeMap::new()))
    }

    /// Locks the table. This times out in a forked child if another thread held the lock during the fork.
    fn lock(&self) -> Result<MutexGuard<'_, BTreeMap<u64, T>>> {
        evensong_connection::lock_with_timeout(&self.0).ok_or(Status::TryAgain)
    }

    pub fn insert(&self, handle: u64, item: T) -> Result<u64> {
        heap::may_grow()?;
        self.lock()?.insert(handle, item);
        Ok(handle)
    }

    /// `body` runs with the table locked, so it must not wait for the daemon.
    pub fn with<R>(&self, handle: u64, body: impl FnOnce(&mut T) -> Result<R>) -> Result<R> {
        body(self.lock()?.get_mut(&handle).ok_or(Status::BadHandle)?)
    }

    pub fn remove(&self, handle: u64) -> Result<T> {
        self.lock()?.remove(&handle).ok_or(Status::BadHandle)
    }

    /// Removes a handle that another thread may have removed already.
    pub fn discard(&self, handle: u64) {
        drop(self.remove(handle));
    }

    pub fn discard_if(&self, condition: impl Fn(&T) -> bool) {
        if let Ok(mut items) = self.lock() {
            items.retain(|_, item| !condition(item));
        }
    }
}
