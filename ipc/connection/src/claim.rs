//! What keeps an event's bytes valid while a dispatch call uses them.
//!
//! A callback normally reads its event in place. It may take any time, and it or another thread may dispatch later
//! events meanwhile, so the daemon must be able to reuse the ring buffer. The daemon can spare one record (see
//! [`evensong_shm::Held`]). While that record is in use, other dispatch calls get copies of their events.

use std::ptr::NonNull;

use evensong_proto::{RecordHeader, Status};
use evensong_shm::zero_copy::Block;

/// The spare bytes behind a message. Some callbacks write a terminating zero there, which corosync's libraries bear.
pub const TERMINATOR: u32 = 1;

/// The part of the shared memory that an event occupies. Not `Copy`, so a claim is released once.
#[derive(Debug)]
pub enum Claim {
    /// The held record of the ring buffer.
    Record,
    /// A zero-copy block.
    Block(Block),
    /// The dispatch call has its own copy of the event.
    Nothing,
    /// In a forked child, the parent's claim. If `is_record` is true, that was a [`Claim::Record`].
    Inherited { is_record: bool },
}

/// A claimed event. Its holder has exclusive use of `header.len` bytes at `body` until it releases the claim.
#[derive(Clone, Copy)]
pub struct Claimed {
    pub header: RecordHeader,
    pub body: NonNull<u8>,
}

/// Callbacks cast their message to a structure, so a copy is aligned as a record is.
#[repr(align(16))]
struct Unit {
    _bytes: [u8; 16],
}

/// A dispatch call's memory for the copy of an event.
#[derive(Default)]
pub struct CopyBuffer(Vec<Unit>);

impl CopyBuffer {
    /// The bytes that it has allocated.
    pub fn size(&self) -> usize {
        self.0.capacity() * size_of::<Unit>()
    }

    /// Returns `len` uninitialized bytes and the [`TERMINATOR`], which are valid until the next call.
    pub fn reserve(&mut self, len: u32) -> Result<NonNull<u8>, Status> {
        self.0
            .try_reserve((len + TERMINATOR).div_ceil(size_of::<Unit>() as u32) as usize)
            .map_err(|_| Status::NoMemory)?;
        Ok(NonNull::from(self.0.spare_capacity_mut()).cast())
    }
}
