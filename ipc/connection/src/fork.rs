//! Locking in the child of a fork.
//!
//! A child has only the thread that called `fork`. A lock that another thread held stays locked forever, and cannot be
//! broken because its data may be inconsistent. So the process that created a connection waits for a lock without
//! limit, and a child gives up after a timeout.

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

/// How long a forked child waits for a lock. The child's own threads never hold a lock for this long, except during a
/// call that waits for the daemon.
pub const CHILD_TIMEOUT: Duration = Duration::from_secs(1);

/// Locks a mutex that is only ever held briefly. In any process, this gives up after a second and returns `None`,
/// because such a long wait suggests that the process is a forked child and that the mutex was locked at the fork.
pub fn lock_with_timeout<T>(mutex: &Mutex<T>) -> Option<MutexGuard<'_, T>> {
    mutex.try_lock().or_else(|| mutex.try_lock_for(CHILD_TIMEOUT))
}

/// The process that created a connection.
pub struct Creator(u32);

impl Creator {
    pub fn current() -> Creator {
        Creator(std::process::id())
    }

    /// False in a forked child.
    pub fn is_current(&self) -> bool {
        std::process::id() == self.0
    }

    /// Waits for a locked mutex. Only a forked child gives up, and returns `None`.
    #[cold]
    pub fn lock_contended<'a, T>(&self, mutex: &'a Mutex<T>) -> Option<MutexGuard<'a, T>> {
        if self.is_current() {
            return Some(mutex.lock());
        }
        mutex.try_lock_for(CHILD_TIMEOUT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_child_does_not_wait_forever() {
        // No process has the pid 0, so `Creator(0)` behaves as in a forked child.
        let mutex = Mutex::new(());
        let guard = mutex.lock();
        assert!(Creator(0).lock_contended(&mutex).is_none() && lock_with_timeout(&mutex).is_none());
        drop(guard);
        assert!(Creator(0).lock_contended(&mutex).is_some() && lock_with_timeout(&mutex).is_some());
        assert!(Creator::current().lock_contended(&mutex).is_some());
    }
}
