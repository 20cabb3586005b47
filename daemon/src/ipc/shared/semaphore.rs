//! The process-shared `sem_t` of glibc 2.21 and later, operated with atomics.
//!
//! glibc's functions abort the process on a corrupt semaphore, know only their own word size, and cannot post a batch.

use std::sync::atomic::{AtomicU32, Ordering::SeqCst};

use crate::sys::mapping::{futex_wake, Mapping};

/// Marks a semaphore as shared between processes.
const SHARED: u32 = 128;
/// Offset of the low half of a 64-bit word.
const LOW: u32 = if cfg!(target_endian = "big") { 4 } else { 0 };

/// The place of a semaphore in a mapping.
#[derive(Clone, Copy, Debug)]
pub struct Semaphore {
    /// Its offset.
    pub at: u32,
    /// The 64-bit layout: the count and the number of waiters are halves of one word. Otherwise bit 0 of a 32-bit word
    /// flags waiters, and the rest is the count.
    pub wide: bool,
}

impl Semaphore {
    /// Initializes it in zeroed memory.
    pub fn init(self, memory: &Mapping) {
        memory.word(self.at + if self.wide { 8 } else { 4 }).store(SHARED, SeqCst);
    }

    fn futex(self, memory: &Mapping) -> &AtomicU32 {
        memory.word(self.at + if self.wide { LOW } else { 0 })
    }

    fn shift(self) -> u32 {
        u32::from(!self.wide)
    }

    /// Its value.
    pub fn count(self, memory: &Mapping) -> u32 {
        self.futex(memory).load(SeqCst) >> self.shift()
    }

    /// Adds `count` and wakes any waiters.
    pub fn post(self, memory: &Mapping, count: u32) {
        let before = self.futex(memory).fetch_add(count << self.shift(), SeqCst);
        let waiters = if self.wide { memory.word(self.at + 4 - LOW).load(SeqCst) } else { before & 1 };
        if waiters != 0 {
            futex_wake(self.futex(memory));
        }
    }

    /// Subtracts `count`, which the only consumer has seen in [`Semaphore::count`].
    pub fn take(self, memory: &Mapping, count: u32) {
        self.futex(memory).fetch_sub(count << self.shift(), SeqCst);
    }
}
