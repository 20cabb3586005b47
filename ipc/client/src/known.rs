//! A lock whose word is its holder, so that a signal handler can tell that it would wait for itself.
//!
//! The holder cannot stand beside the lock: signals come just as well between taking that and writing this.

use std::cell::UnsafeCell;
use std::ops::{Deref, DerefMut};
use std::sync::atomic::{compiler_fence, fence, AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use evensong_shm::{futex_wait, futex_wake_one};

use crate::lock::{Owner, CHILD_WAIT};
use crate::sys;

/// Looks at a lock that is taken, each after a longer pause, before sleeping.
const LOOKS: u32 = 30;
/// Longest sleep before looking again.
const SLICE: Duration = Duration::from_millis(100);

/// Something that one thread uses at a time.
#[repr(align(64))]
pub struct Known<T> {
    /// The thread that has it ([`sys::thread_mark`]); 0: none.
    holder: AtomicUsize,
    /// 1: somebody may sleep here until it is free.
    sleepers: AtomicU32,
    /// A thread has had to wait for it. Until then, unlocking needs no fence.
    contended: AtomicBool,
    item: UnsafeCell<T>,
}

// SAFETY: only the holder reaches the item, and there is one at a time.
unsafe impl<T: Send> Sync for Known<T> {}

impl<T> Known<T> {
    /// Free.
    pub const fn new(item: T) -> Known<T> {
        Known {
            holder: AtomicUsize::new(0),
            sleepers: AtomicU32::new(0),
            contended: AtomicBool::new(false),
            item: UnsafeCell::new(item),
        }
    }

    /// Whether this very thread has it: a signal handler interrupted that.
    pub fn is_mine(&self) -> bool {
        self.holder.load(Ordering::Relaxed) == sys::thread_mark()
    }

    /// Takes it. `None` where the thread would wait for itself, and in a child whose parent had it at the fork.
    #[inline]
    pub fn lock(&self, owner: &Owner) -> Option<Holding<'_, T>> {
        let me = sys::thread_mark();
        (self.try_take(me) || self.wait(me, owner)).then(|| Holding(self))
    }

    #[inline]
    fn try_take(&self, me: usize) -> bool {
        self.holder.compare_exchange(0, me, Ordering::SeqCst, Ordering::Relaxed).is_ok()
    }

    #[cold]
    fn wait(&self, me: usize, owner: &Owner) -> bool {
        if self.is_mine() {
            return false;
        }
        // An unlock that misses this flag has already issued its store, which the loop below or, at worst, the check
        // after one `SLICE` sees.
        self.contended.store(true, Ordering::SeqCst);
        for look in 0..LOOKS {
            for _ in 0..look {
                std::hint::spin_loop();
            }
            if self.holder.load(Ordering::Relaxed) == 0 && self.try_take(me) {
                return true;
            }
        }
        let patience = (!owner.is_here()).then(|| Instant::now() + CHILD_WAIT);
        loop {
            // Who takes it here leaves the mark: others may still sleep, and one of them is to be woken next.
            self.sleepers.store(1, Ordering::SeqCst);
            if self.try_take(me) {
                return true;
            }
            if patience.is_some_and(|end| Instant::now() >= end) {
                return false;
            }
            futex_wait(&self.sleepers, 1, SLICE);
        }
    }
}

/// What [`Known::lock`] has taken.
pub struct Holding<'a, T>(&'a Known<T>);

impl<T> Deref for Holding<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        // SAFETY: this thread holds it.
        unsafe { &*self.0.item.get() }
    }
}

impl<T> DerefMut for Holding<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        // SAFETY: this thread holds it, by this value alone.
        unsafe { &mut *self.0.item.get() }
    }
}

impl<T> Drop for Holding<'_, T> {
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
        let (known, owner) = (Known::new(5), Owner::new());
        let held = known.lock(&owner).expect("it is free");
        assert!(known.lock(&owner).is_none() && known.is_mine(), "to be refused frees nothing");
        std::thread::scope(|scope| {
            let other = scope.spawn(|| known.lock(&owner).map(|held| *held));
            drop(held);
            assert_eq!(other.join().expect("no panic"), Some(5));
        });
        assert!(!known.is_mine());
    }

    #[test]
    fn one_thread_at_a_time_has_it() {
        let (known, owner) = (Known::new(0), Owner::new());
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| {
                    for round in 0..20_000 {
                        let mut held = known.lock(&owner).expect("this is no child");
                        let before = *held;
                        if round % 1000 == 0 {
                            // long enough for the others to fall asleep
                            std::thread::yield_now();
                        }
                        *held = before + 1;
                    }
                });
            }
        });
        assert_eq!(known.lock(&owner).map(|held| *held), Some(80_000));
    }
}
