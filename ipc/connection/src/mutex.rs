//! An error-checking mutex: locking it again from the same thread, as a signal handler might, fails and does not
//! deadlock.
//!
//! The lock word is the holder's thread id, so one write both takes the lock and records the holder. With a separate
//! field for the holder, a signal could arrive between those two writes, and its handler would not see that its own
//! thread holds the lock.

use std::cell::UnsafeCell;
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};
use std::sync::atomic::{compiler_fence, fence, AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use evensong_shm::{futex_wait, futex_wake_one};

use crate::fork::{Creator, CHILD_TIMEOUT};
use crate::sys;

/// How many times a thread tries to lock before it sleeps. It spins a little longer before each further attempt.
const ATTEMPTS: u32 = 30;
/// Longest sleep before a recheck.
const MAX_SLEEP: Duration = Duration::from_millis(100);

/// A mutex that knows its holder. [`crate::Connection::lock_checked`] locks it.
#[derive(Default)]
#[repr(align(64))]
pub struct CheckedMutex<T> {
    /// The thread that holds the mutex ([`sys::thread_id`]), or 0 while it is unlocked.
    holder: AtomicUsize,
    /// 1 if a thread may be sleeping on this word.
    sleepers: AtomicU32,
    /// Whether any thread has ever had to wait for the mutex. Until then, unlocking needs no fence.
    contended: AtomicBool,
    item: UnsafeCell<T>,
}

// SAFETY: only the holder reaches the item, and there is one at a time.
unsafe impl<T: Send> Sync for CheckedMutex<T> {}

impl<T> CheckedMutex<T> {
    /// An unlocked mutex.
    pub const fn new(item: T) -> CheckedMutex<T> {
        CheckedMutex {
            holder: AtomicUsize::new(0),
            sleepers: AtomicU32::new(0),
            contended: AtomicBool::new(false),
            item: UnsafeCell::new(item),
        }
    }

    pub(crate) fn is_held_by_this_thread(&self) -> bool {
        self.holder.load(Ordering::Relaxed) == sys::thread_id()
    }

    /// Locks the mutex. `None` if this thread already holds it, or if a forked child has waited for `CHILD_TIMEOUT`.
    #[inline]
    pub(crate) fn lock(&self, creator: &Creator) -> Option<CheckedGuard<'_, T>> {
        let me = sys::thread_id();
        (self.try_lock(me) || self.wait(me, creator)).then(|| CheckedGuard(self, PhantomData))
    }

    #[inline]
    fn try_lock(&self, me: usize) -> bool {
        self.holder.compare_exchange(0, me, Ordering::SeqCst, Ordering::Relaxed).is_ok()
    }

    #[cold]
    fn wait(&self, me: usize, creator: &Creator) -> bool {
        if self.is_held_by_this_thread() {
            return false;
        }
        // An unlock that does not see `contended` wakes no thread, but it has already issued its store to `holder`.
        // This thread sees that store while it spins below, or at the latest after one `MAX_SLEEP`.
        self.contended.store(true, Ordering::SeqCst);
        for attempt in 0..ATTEMPTS {
            for _ in 0..attempt {
                std::hint::spin_loop();
            }
            if self.holder.load(Ordering::Relaxed) == 0 && self.try_lock(me) {
                return true;
            }
        }
        let deadline = (!creator.is_current()).then(|| Instant::now() + CHILD_TIMEOUT);
        loop {
            // `sleepers` stays set even if this thread now gets the lock: other threads may still sleep, and this
            // thread's unlock must wake one of them.
            self.sleepers.store(1, Ordering::SeqCst);
            if self.try_lock(me) {
                return true;
            }
            if deadline.is_some_and(|end| Instant::now() >= end) {
                return false;
            }
            futex_wait(&self.sleepers, 1, MAX_SLEEP);
        }
    }
}

/// Access to the contents of a locked [`CheckedMutex`]. Threads can share it only if they can share the contents:
///
/// ```compile_fail,E0277
/// fn shared<T: Sync>() {}
/// shared::<evensong_connection::CheckedGuard<'_, std::cell::Cell<u32>>>();
/// ```
///
/// It stays on the thread that is recorded as the holder:
///
/// ```compile_fail,E0277
/// fn sent<T: Send>() {}
/// sent::<evensong_connection::CheckedGuard<'_, u32>>();
/// ```
pub struct CheckedGuard<'a, T>(&'a CheckedMutex<T>, PhantomData<*const ()>);

// SAFETY: a shared guard gives only `&T`.
unsafe impl<T: Sync> Sync for CheckedGuard<'_, T> {}

impl<T> Deref for CheckedGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        // SAFETY: this thread holds the lock.
        unsafe { &*self.0.item.get() }
    }
}

impl<T> DerefMut for CheckedGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        // SAFETY: this thread holds the lock, and the guard is borrowed exclusively.
        unsafe { &mut *self.0.item.get() }
    }
}

impl<T> Drop for CheckedGuard<'_, T> {
    #[inline]
    fn drop(&mut self) {
        self.0.holder.store(0, Ordering::Release);
        compiler_fence(Ordering::SeqCst);
        if !self.0.contended.load(Ordering::Relaxed) {
            return;
        }
        fence(Ordering::SeqCst);
        if self.0.sleepers.load(Ordering::SeqCst) != 0 && self.0.sleepers.swap(0, Ordering::SeqCst) != 0 {
            futex_wake_one(&self.0.sleepers);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_does_not_wait_for_itself() {
        let (mutex, creator) = (CheckedMutex::new(5), Creator::current());
        let held = mutex.lock(&creator).expect("it is free");
        assert!(mutex.lock(&creator).is_none() && mutex.is_held_by_this_thread(), "a failed attempt must not unlock");
        std::thread::scope(|scope| {
            let other = scope.spawn(|| mutex.lock(&creator).map(|held| *held));
            drop(held);
            assert_eq!(other.join().expect("no panic"), Some(5));
        });
        assert!(!mutex.is_held_by_this_thread());
    }

    #[test]
    fn only_one_thread_holds_the_lock() {
        let (mutex, creator) = (CheckedMutex::new(0), Creator::current());
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| {
                    for round in 0..20_000 {
                        let mut held = mutex.lock(&creator).expect("the creating process waits without a timeout");
                        let before = *held;
                        if round % 1000 == 0 {
                            // Hold the lock long enough for the other threads to go to sleep.
                            std::thread::yield_now();
                        }
                        *held = before + 1;
                    }
                });
            }
        });
        assert_eq!(mutex.lock(&creator).map(|held| *held), Some(80_000));
    }
}
