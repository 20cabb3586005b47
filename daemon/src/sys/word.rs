//! An atomic word of a shared mapping.

use std::marker::PhantomData;
use std::sync::atomic::{AtomicU32, Ordering};

/// An `&AtomicU32` that cannot leave its thread. Another thread's access through it could race with a copy in or out of
/// the same bytes of the mapping.
#[derive(Clone, Copy, Debug)]
pub struct Word<'a> {
    atomic: &'a AtomicU32,
    thread: PhantomData<*const ()>,
}

impl<'a> Word<'a> {
    #[inline]
    pub(super) fn new(atomic: &'a AtomicU32) -> Word<'a> {
        Word { atomic, thread: PhantomData }
    }

    pub(super) fn as_ptr(self) -> *mut u32 {
        self.atomic.as_ptr()
    }

    /// As [`AtomicU32::load`].
    #[inline]
    pub fn load(self, order: Ordering) -> u32 {
        self.atomic.load(order)
    }

    /// As [`AtomicU32::store`].
    #[inline]
    pub fn store(self, value: u32, order: Ordering) {
        self.atomic.store(value, order)
    }

    /// As [`AtomicU32::fetch_add`].
    #[inline]
    pub fn fetch_add(self, value: u32, order: Ordering) -> u32 {
        self.atomic.fetch_add(value, order)
    }

    /// As [`AtomicU32::fetch_sub`].
    #[inline]
    pub fn fetch_sub(self, value: u32, order: Ordering) -> u32 {
        self.atomic.fetch_sub(value, order)
    }

    /// As [`AtomicU32::fetch_and`].
    #[inline]
    pub fn fetch_and(self, value: u32, order: Ordering) -> u32 {
        self.atomic.fetch_and(value, order)
    }

    /// As [`AtomicU32::fetch_or`].
    #[inline]
    pub fn fetch_or(self, value: u32, order: Ordering) -> u32 {
        self.atomic.fetch_or(value, order)
    }

    /// Wakes all processes that wait on it as a futex. Has no effect if the word was truncated from its file.
    pub fn wake(self) {
        // SAFETY: FUTEX_WAKE uses the address only as a key.
        unsafe { libc::syscall(libc::SYS_futex, self.as_ptr(), libc::FUTEX_WAKE, i32::MAX) };
    }
}
