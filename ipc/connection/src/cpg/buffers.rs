//! The buffers of `cpg_zcb_alloc`: long-lived blocks in a connection's zero-copy area, identified by their address.
//!
//! Parent and child share the buffers that exist at a fork. Neither process can tell when the other has finished with
//! such a buffer, so its memory is never reused while the connection exists. If the connection has moved to another
//! mapping in the child (see `snapshot.rs`), the buffers keep their addresses in the first one. Some of its pages are
//! no longer shared, so the child sends copies, and allocates no further buffers there.

use std::ptr::NonNull;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use evensong_proto::{Guarantee, Status, LOAN_LARGE};
use evensong_shm::zero_copy::{Block, RESERVABLE_AT, RESERVABLE_UNITS};

use super::offer;
use crate::{sys, Connection};

#[derive(Default)]
struct Entry {
    /// The buffer's length in bytes; 0 if no buffer starts at this unit.
    len: AtomicU32,
    /// The value of `sys::fork_epoch` at the allocation. If the current value differs, the process has forked since.
    fork_epoch: AtomicU64,
}

/// The buffers of one connection, indexed by the allocation unit (`LOAN_LARGE` bytes) at which they start. The
/// connection owns the table, so that an entry cannot free a block of another connection.
#[derive(Default)]
pub(crate) struct BufferTable([Entry; RESERVABLE_UNITS as usize]);

impl BufferTable {
    /// The blocks of all allocated buffers.
    pub fn blocks(&self) -> impl Iterator<Item = Block> + '_ {
        let block = |(unit, entry): (u32, &Entry)| Block {
            at: RESERVABLE_AT + unit * LOAN_LARGE,
            len: entry.len.load(Ordering::Acquire),
        };
        (0..).zip(&self.0).map(block).filter(|block| block.len != 0)
    }
}

/// The offset of an address in the zero-copy area, and the entry of a buffer that would start there.
#[inline]
fn entry(connection: &Connection, start: *const u8) -> Option<(u32, &Entry)> {
    let memory = connection.channel.memory.first().unwrap_or(&connection.channel.memory);
    let at = u32::try_from(start.addr().checked_sub(memory.pointer(memory.zero_copy(), 0, 0).addr().get())?).ok()?;
    let offset = at.checked_sub(RESERVABLE_AT).filter(|offset| offset.is_multiple_of(LOAN_LARGE))?;
    Some((at, connection.buffers.0.get((offset / LOAN_LARGE) as usize)?))
}

/// An allocated buffer. It stays mapped as long as its connection.
#[derive(Clone, Copy)]
pub struct SharedBuffer<'c> {
    connection: &'c Connection,
    block: Block,
}

impl<'c> SharedBuffer<'c> {
    /// Allocates a zeroed buffer and returns its address; `None` if the area has no space for it, or if forks cannot be
    /// tracked.
    pub fn allocate(connection: &Connection, len: usize) -> Option<NonNull<u8>> {
        let channel = &connection.channel;
        let epoch = sys::fork_epoch().filter(|_| channel.memory.first().is_none())?;
        let Block { at, len } = connection.zero_copy.reserve(channel, u32::try_from(len.max(1)).ok()?)?;
        let start = channel.memory.pointer(channel.memory.zero_copy(), at, len);
        // SAFETY: `pointer` checked the range, which was just reserved.
        unsafe { start.write_bytes(0, len as usize) };
        let (_, entry) = entry(connection, start.as_ptr())?;
        entry.fork_epoch.store(epoch, Ordering::Relaxed);
        entry.len.store(len, Ordering::Release);
        Some(start)
    }

    /// The buffer that starts at an address.
    #[inline]
    pub fn find(connection: &'c Connection, start: *const u8) -> Option<SharedBuffer<'c>> {
        let (at, entry) = entry(connection, start)?;
        let len = entry.len.load(Ordering::Acquire);
        (len != 0).then_some(SharedBuffer { connection, block: Block { at, len } })
    }

    /// Frees the buffer that starts at an address; false if there is none.
    pub fn free(connection: &Connection, start: *const u8) -> bool {
        let Some((at, entry)) = entry(connection, start) else { return false };
        let len = entry.len.swap(0, Ordering::AcqRel);
        if len != 0 && sys::fork_epoch() == Some(entry.fork_epoch.load(Ordering::Relaxed)) {
            connection.zero_copy.unreserve(&connection.channel, Block { at, len });
        }
        len != 0
    }

    /// Its first `len` bytes, if it has that many.
    #[inline]
    pub fn prefix(self, len: usize) -> Option<SharedBuffer<'c>> {
        (len <= self.block.len as usize)
            .then_some(SharedBuffer { block: Block { len: len as u32, ..self.block }, ..self })
    }

    /// Lets the daemon read the buffer as a message, and returns once the daemon has read it. Returns false if the
    /// message cannot be sent in place, in which case the caller must send a copy.
    #[inline]
    pub fn send_in_place(self, guarantee: Guarantee) -> Result<bool, Status> {
        let least = self.connection.channel.control().offer_min().load(Ordering::Relaxed);
        let has_moved = self.connection.channel.memory.first().is_some();
        if least == 0 || has_moved || !(least..=self.connection.max_atomic()).contains(&self.block.len) {
            return Ok(false);
        }
        offer::send(self.connection, guarantee, self.block)
    }
}
