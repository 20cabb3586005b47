//! Buffers that a client allocates from its connection's zero-copy area.
//!
//! A fork shares them. Neither process can then tell when the other has finished with a buffer, so its memory is not
//! reused for the life of the connection.

use std::ptr::NonNull;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use evensong_proto::LOAN_LARGE;
use evensong_shm::loans::{self, Loan, RESERVABLE_AT, RESERVABLE_UNITS};

use crate::{sys, Connection};

/// An allocated buffer. It stays mapped as long as its connection.
#[derive(Clone, Copy, Debug)]
pub struct SharedBuffer(pub(super) Loan);

impl SharedBuffer {
    /// Its first `len` bytes, if it has that many.
    pub fn prefix(self, len: usize) -> Option<SharedBuffer> {
        (len <= self.0.len as usize).then_some(SharedBuffer(Loan { len: len as u32, ..self.0 }))
    }
}

#[derive(Default)]
struct Entry {
    /// 0 if no buffer starts at this unit.
    len: AtomicU32,
    fork_epoch: AtomicU64,
}

/// The buffers of one connection, by their first unit.
#[derive(Default)]
pub struct SharedBuffers([Entry; RESERVABLE_UNITS as usize]);

impl SharedBuffers {
    /// Allocates a zeroed buffer; `None` if the area has no space for it.
    pub fn allocate(&self, connection: &Connection, len: usize) -> Option<NonNull<u8>> {
        let (memory, epoch) = (&connection.memory, sys::fork_epoch()?);
        let Loan { at, len } = loans::reserve(memory, u32::try_from(len.max(1)).ok()?)?;
        connection.reserved_units.fetch_add(len.div_ceil(LOAN_LARGE), Ordering::Relaxed);
        let start = memory.pointer(memory.loans(), at, len);
        // SAFETY: `pointer` checked the range, which was just reserved.
        unsafe { start.write_bytes(0, len as usize) };
        let (_, entry) = self.entry(connection, start.as_ptr())?;
        entry.fork_epoch.store(epoch, Ordering::Relaxed);
        entry.len.store(len, Ordering::Release);
        Some(start)
    }

    /// The buffer that starts at an address.
    #[inline]
    pub fn find(&self, connection: &Connection, start: *const u8) -> Option<SharedBuffer> {
        let (at, entry) = self.entry(connection, start)?;
        let len = entry.len.load(Ordering::Acquire);
        (len != 0).then_some(SharedBuffer(Loan { at, len }))
    }

    /// Frees the buffer that starts at an address; false if there is none.
    pub fn free(&self, connection: &Connection, start: *const u8) -> bool {
        let Some((at, entry)) = self.entry(connection, start) else { return false };
        let len = entry.len.swap(0, Ordering::AcqRel);
        if len != 0 && sys::fork_epoch() == Some(entry.fork_epoch.load(Ordering::Relaxed)) {
            connection.reserved_units.fetch_sub(len.div_ceil(LOAN_LARGE), Ordering::Relaxed);
            connection.give_loan_back(Loan { at, len });
        }
        len != 0
    }

    #[inline]
    fn entry(&self, connection: &Connection, start: *const u8) -> Option<(u32, &Entry)> {
        let area = connection.memory.pointer(connection.memory.loans(), 0, 0);
        let at = u32::try_from(start.addr().checked_sub(area.addr().get())?).ok()?;
        let offset = at.checked_sub(RESERVABLE_AT).filter(|offset| offset.is_multiple_of(LOAN_LARGE))?;
        Some((at, self.0.get((offset / LOAN_LARGE) as usize)?))
    }
}
