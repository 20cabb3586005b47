//! Gives a forked child its own copy of the event that a callback is reading in place.
//!
//! The parent lets the daemon overwrite that event as soon as its own callback returns. So the event's pages are copied
//! before the fork, and the child puts the copy at their address. Those pages are then no longer shared, and the
//! child's connection moves to a second mapping of the shared memory.
//!
//! `fork` has no way to report a failure of these steps. They fail only if the kernel refuses memory or `mremap`, and
//! the event then stays shared, as `docs/programming/DISPATCH.md` warns.

use std::cell::UnsafeCell;
use std::io;
use std::mem::ManuallyDrop;
use std::ops::Deref;
use std::ptr::NonNull;

use evensong_shm::zero_copy::Block;
use evensong_shm::Memory;

/// A private copy of some pages of a connection's shared memory.
pub struct Snapshot {
    original: *mut u8,
    copy: *mut libc::c_void,
    len: usize,
}

impl Snapshot {
    /// Copies the pages that hold `len` bytes at `start`. Returns `None` if there is no memory for that.
    ///
    /// # Safety
    /// The bytes are inside a mapping.
    pub(crate) unsafe fn take(start: NonNull<u8>, len: usize) -> Option<Snapshot> {
        // SAFETY: takes no pointer.
        let page = usize::try_from(unsafe { libc::sysconf(libc::_SC_PAGESIZE) }).ok()?;
        let before = start.addr().get() % page;
        let (original, len) = (start.as_ptr().wrapping_sub(before), (before + len).next_multiple_of(page));
        let (protection, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
        // SAFETY: the kernel chooses the address, so no existing mapping is affected.
        let copy = unsafe { libc::mmap(std::ptr::null_mut(), len, protection, flags, -1, 0) };
        if copy == libc::MAP_FAILED {
            return None;
        }
        // SAFETY: a mapping consists of whole pages, so both ranges are mapped. The daemon may be writing to the bytes
        // around the event, which affects only their copied values.
        unsafe { copy.cast::<u8>().copy_from_nonoverlapping(original, len) };
        Some(Snapshot { original, copy, len })
    }

    /// Replaces the shared pages with the copy.
    ///
    /// # Safety
    /// They are still mapped, and nothing relies on their being shared.
    unsafe fn install(self) {
        let flags = libc::MREMAP_MAYMOVE | libc::MREMAP_FIXED;
        // SAFETY: `self` owns the copy, and the caller gives up the shared pages.
        if unsafe { libc::mremap(self.copy, self.len, self.len, flags, self.original) } != libc::MAP_FAILED {
            // The copy has moved, so there is nothing left to unmap.
            let _moved = ManuallyDrop::new(self);
        }
    }
}

impl Drop for Snapshot {
    fn drop(&mut self) {
        // SAFETY: `take` created the mapping with this length, and nothing else refers to it.
        unsafe { libc::munmap(self.copy, self.len) };
    }
}

/// A connection's shared memory, which can move to another address in a forked child.
pub struct MovableMemory {
    current: UnsafeCell<Memory>,
    /// The earlier mappings, oldest first. Callbacks and zero-copy buffers may still point into them. There is at most
    /// one for each ancestor of this process.
    earlier: UnsafeCell<Vec<Memory>>,
}

impl MovableMemory {
    pub fn new(memory: Memory) -> MovableMemory {
        MovableMemory { current: UnsafeCell::new(memory), earlier: UnsafeCell::default() }
    }

    /// The first mapping, if the memory has moved since.
    #[inline]
    pub fn first(&self) -> Option<&Memory> {
        // SAFETY: only `privatize` changes the list, and its caller rules out any borrow.
        unsafe { &*self.earlier.get() }.first()
    }

    /// Puts a snapshot of this memory in place of its pages. If the kernel refuses a second mapping, they stay shared.
    /// `buffers` are the program's zero-copy buffers, which must keep their addresses and contents.
    ///
    /// # Safety
    /// The process has only this thread, and `self` is not borrowed through [`Deref`] or [`MovableMemory::first`].
    pub unsafe fn privatize(&self, snapshot: Snapshot, buffers: impl Iterator<Item = Block>) {
        // SAFETY: this function's contract.
        let (current, earlier) = unsafe { (&mut *self.current.get(), &mut *self.earlier.get()) };
        if current.contains(snapshot.original) {
            // SAFETY: the process has only this thread, and each event that it still reads has a snapshot.
            let Ok(left) = (unsafe { move_away(current, buffers) }) else { return };
            earlier.push(left);
        }
        // SAFETY: the pages belong to an earlier mapping, through which nothing is exchanged with the daemon.
        unsafe { snapshot.install() };
    }
}

/// Gives `memory` another address, and returns the mapping that is left at the old one.
///
/// # Safety
/// The process has only this thread, and relies on nothing but `buffers` at the old address.
unsafe fn move_away(memory: &mut Memory, buffers: impl Iterator<Item = Block>) -> io::Result<Memory> {
    if let Ok(second) = memory.duplicate() {
        return Ok(std::mem::replace(memory, second));
    }
    // Valgrind cannot duplicate a mapping, but it can move one. The buffers then become copies, which the child no
    // longer shares with its parent.
    // SAFETY: this function's contract.
    let left = unsafe { memory.relocate() }?;
    for Block { at, len } in buffers {
        let from = memory.pointer(memory.zero_copy(), at, len);
        let to = left.pointer(left.zero_copy(), at, len);
        // SAFETY: `pointer` has checked both ranges, which are in different mappings.
        unsafe { to.copy_from_nonoverlapping(from, len as usize) };
    }
    Ok(left)
}

impl Deref for MovableMemory {
    type Target = Memory;

    #[inline(always)]
    fn deref(&self) -> &Memory {
        // SAFETY: only `privatize` changes the value, and its caller rules out any borrow.
        unsafe { &*self.current.get() }
    }
}
