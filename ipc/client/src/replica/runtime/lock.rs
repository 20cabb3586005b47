//! The lock of the application's state, which the replica's thread shares with blocking and async readers.
//!
//! Threads queue in the mutex. A task cannot, because it must not block its runtime. It is woken when the lock is
//! released instead, and tries again. A busy replica would have taken the lock again by then, so the replica's thread
//! first gives the woken tasks a moment.

use std::ops::{Deref, DerefMut};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

#[cfg(feature = "tokio")]
use super::tasks::{Tasks, Wakeup};

pub struct Lock<T> {
    value: Mutex<T>,
    #[cfg(feature = "tokio")]
    tasks: Tasks,
}

pub struct Guard<'a, T> {
    value: MutexGuard<'a, T>,
    /// Fields are dropped in order, so the tasks are woken after the mutex is released, also during a panic.
    #[cfg(feature = "tokio")]
    _wakeup: Wakeup<'a>,
}

impl<T> Lock<T> {
    pub fn new(value: T) -> Lock<T> {
        Lock {
            value: Mutex::new(value),
            #[cfg(feature = "tokio")]
            tasks: Tasks::default(),
        }
    }

    pub fn lock(&self) -> Guard<'_, T> {
        self.guard(self.value.lock())
    }

    pub fn lock_within(&self, timeout: Duration) -> Option<Guard<'_, T>> {
        self.value.try_lock_for(timeout).map(|value| self.guard(value))
    }

    /// As `lock`, for the replica's thread: lets the waiting tasks go first.
    pub fn lock_after_tasks(&self) -> Guard<'_, T> {
        #[cfg(feature = "tokio")]
        self.tasks.give_way();
        self.lock()
    }

    /// Calls `read` with the lock held, without blocking the thread before that.
    #[cfg(feature = "tokio")]
    pub async fn inspect<R>(&self, read: impl FnOnce(&T) -> R) -> R {
        let mut place = None;
        loop {
            // This future gets every wake-up from its creation on, so none is lost during the attempt.
            let released = self.tasks.released();
            if let Some(value) = self.value.try_lock() {
                let guard = self.guard(value);
                drop(place);
                return read(&guard);
            }
            place = Some(self.tasks.queue());
            released.await;
        }
    }

    fn guard<'a>(&'a self, value: MutexGuard<'a, T>) -> Guard<'a, T> {
        Guard {
            value,
            #[cfg(feature = "tokio")]
            _wakeup: self.tasks.wakeup(),
        }
    }
}

impl<T> Deref for Guard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> DerefMut for Guard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.value
    }
}
