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

/// The number of waits into which `CHILD_TIMEOUT` is divided. If the whole process is stopped, as by a debugger, only
/// one of them expires, and the lock's holder still has time to finish.
const WAITS: u32 = 20;

/// Locks a mutex that is only ever held briefly. In any process, this gives up after a second and returns `None`,
/// because such a long wait suggests that the process is a forked child and that the mutex was locked at the fork.
pub fn lock_with_timeout<T>(mutex: &Mutex<T>) -> Option<MutexGuard<'_, T>> {
    mutex.try_lock().or_else(|| (0..WAITS).find_map(|_| mutex.try_lock_for(CHILD_TIMEOUT / WAITS)))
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
        lock_with_timeout(mutex)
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

    /// A signal handler that sleeps stands in for a stop of the process.
    #[test]
    fn the_time_for_which_a_waiter_is_stopped_does_not_count() {
        use std::os::unix::thread::JoinHandleExt;

        static MUTEX: Mutex<()> = Mutex::new(());
        const STEP: Duration = Duration::from_millis(150);
        extern "C" fn stop(_: libc::c_int) {
            std::thread::sleep(CHILD_TIMEOUT);
        }
        // SAFETY: the handler only sleeps, and no other test uses this signal.
        unsafe { libc::signal(libc::SIGUSR2, stop as *const () as libc::sighandler_t) };
        let guard = MUTEX.lock();
        let waiter = std::thread::spawn(|| lock_with_timeout(&MUTEX).is_some());
        std::thread::sleep(STEP);
        // SAFETY: the thread has not been joined, so its id is valid.
        assert_eq!(unsafe { libc::pthread_kill(waiter.as_pthread_t(), libc::SIGUSR2) }, 0);
        std::thread::sleep(CHILD_TIMEOUT + STEP);
        drop(guard);
        assert!(waiter.join().expect("no panic"));
    }
}
