//! The process-shared `sem_t` of glibc 2.21 and later, operated with atomics.
//!
//! The daemon avoids glibc's functions. They abort the process on a corrupt semaphore, cannot handle the layout of a
//! client with another word size, and cannot add more than 1 in a call.

use std::sync::atomic::Ordering::SeqCst;

use crate::sys::futex::Timeout;
use crate::sys::mapping::Words;
use crate::sys::word::Word;

/// Marks a semaphore as shared between processes.
const SHARED: u32 = 128;
/// Offset of the low half of a 64-bit word.
const LOW: u32 = if cfg!(target_endian = "big") { 4 } else { 0 };

/// The place of a semaphore in a mapping.
#[derive(Clone, Copy, Debug)]
pub struct Semaphore {
    /// Its offset.
    pub at: u32,
    /// Whether it has the 64-bit layout, in which the count and the number of waiters are halves of one word. Otherwise
    /// bit 0 of a 32-bit word flags waiters, and the rest is the count.
    pub wide: bool,
}

impl Semaphore {
    /// Initializes it in zeroed memory.
    pub fn init(self, memory: &Words) {
        self.scope(memory).store(SHARED, SeqCst);
    }

    /// Whether `sem_init` has initialized a process-shared semaphore at this offset.
    pub fn is_initialized(self, memory: &Words) -> bool {
        self.scope(memory).load(SeqCst) == SHARED
    }

    /// The word that says whether the semaphore is shared between processes.
    fn scope(self, memory: &Words) -> Word<'_> {
        memory.word(self.at + if self.wide { 8 } else { 4 })
    }

    fn futex(self, memory: &Words) -> Word<'_> {
        memory.word(self.at + if self.wide { LOW } else { 0 })
    }

    fn shift(self) -> u32 {
        u32::from(!self.wide)
    }

    /// Its value.
    pub fn count(self, memory: &Words) -> u32 {
        self.futex(memory).load(SeqCst) >> self.shift()
    }

    /// Adds `count` and wakes any waiters.
    pub fn post(self, memory: &Words, count: u32) {
        let before = self.futex(memory).fetch_add(count << self.shift(), SeqCst);
        let waiters = if self.wide { memory.word(self.at + 4 - LOW).load(SeqCst) } else { before & 1 };
        if waiters != 0 {
            self.futex(memory).wake();
        }
    }

    /// Blocks while the value is 0, and leaves the value unchanged. The caller must be the only waiter. May return
    /// early.
    pub fn wait(self, memory: &Words, timeout: &Timeout) {
        let waiters = if self.wide { memory.word(self.at + 4 - LOW) } else { self.futex(memory) };
        waiters.fetch_or(1, SeqCst);
        timeout.wait(self.futex(memory), u32::from(!self.wide));
        waiters.fetch_and(!1, SeqCst);
    }

    /// Sets the value to 0.
    pub fn clear(self, memory: &Words) {
        self.futex(memory).fetch_and(u32::from(!self.wide), SeqCst);
    }

    /// Subtracts `count` without a check. The caller must be the only consumer, and must have seen at least that value
    /// in [`Semaphore::count`].
    pub fn take(self, memory: &Words, count: u32) {
        self.futex(memory).fetch_sub(count << self.shift(), SeqCst);
    }
}
