//! Allocation from the zero-copy area (see [`evensong_shm::zero_copy`]), with a short wait when it is exhausted.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, Instant};

use evensong_proto::LOAN_LARGE;
use evensong_shm::zero_copy::{self, Block};
use evensong_shm::{futex_wait, futex_wake, signal};

use crate::channel::Channel;
use crate::claim::TERMINATOR;

/// Longest wait for free units before a message goes through the request ring buffer.
/// The wait is cheaper than the second copy that such a message needs.
const FREE_TIMEOUT: Duration = Duration::from_micros(400);

#[derive(Default)]
pub struct Allocator {
    /// Whether a wait has timed out and nothing was freed since. Senders then do not wait.
    stalled: AtomicBool,
    /// The number of large units that long-lived buffers occupy.
    reserved: AtomicU32,
}

impl Allocator {
    /// Allocates a block for one message. Waits briefly if another thread is likely to free one.
    pub fn allocate(&self, channel: &Channel, len: u32) -> Option<Block> {
        self.allocate_units(channel, len + TERMINATOR).map(|block| Block { len, ..block })
    }

    fn allocate_units(&self, channel: &Channel, len: u32) -> Option<Block> {
        if let Some(block) = zero_copy::allocate(&channel.memory, len) {
            return Some(block);
        }
        if !channel.activity.another_thread_dispatches() || self.stalled.load(Ordering::Relaxed) {
            return None;
        }
        let (wanted, freed) = (channel.control().zero_copy_wanted(), channel.control().zero_copy_freed());
        let deadline = Instant::now() + FREE_TIMEOUT;
        loop {
            let before = freed.load(Ordering::Acquire);
            signal::announce(wanted, freed);
            if let Some(block) = zero_copy::allocate(&channel.memory, len) {
                signal::withdraw(wanted);
                return Some(block);
            }
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                self.stalled.store(true, Ordering::Relaxed);
                return None;
            }
            futex_wait(freed, before, left);
        }
    }

    /// Frees a block of [`Allocator::allocate`].
    pub fn free(&self, channel: &Channel, block: Block) {
        self.free_units(channel, Block { len: block.len + TERMINATOR, ..block });
    }

    fn free_units(&self, channel: &Channel, block: Block) {
        let control = channel.control();
        if self.stalled.load(Ordering::Relaxed) {
            self.stalled.store(false, Ordering::Relaxed);
        }
        // A waiting sender is woken only once at least half of the units of this block's size class are free. Otherwise
        // the threads would wake each other for every message.
        if zero_copy::free(&channel.memory, block, self.reserved.load(Ordering::Relaxed))
            && signal::must_wake(control.zero_copy_wanted())
        {
            control.zero_copy_freed().fetch_add(1, Ordering::Release);
            futex_wake(control.zero_copy_freed());
        }
    }

    /// Allocates a long-lived block.
    pub fn reserve(&self, channel: &Channel, len: u32) -> Option<Block> {
        let block = zero_copy::reserve(&channel.memory, len)?;
        self.reserved.fetch_add(len.div_ceil(LOAN_LARGE), Ordering::Relaxed);
        Some(block)
    }

    /// Frees a block of [`Allocator::reserve`].
    pub fn unreserve(&self, channel: &Channel, block: Block) {
        self.reserved.fetch_sub(block.len.div_ceil(LOAN_LARGE), Ordering::Relaxed);
        self.free_units(channel, block);
    }
}
