//! The shared memory of one connection: a sealed memfd that the daemon creates and passes to the client.
//!
//! The seals prevent a peer from truncating the memory, which would raise SIGBUS in the other process. The memfd has no
//! path in the file system, so a killed process leaves nothing behind.

use std::fs::File;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::ptr::NonNull;
use std::sync::atomic::{compiler_fence, AtomicU32, Ordering};

use evensong_proto::{offset, Framing, Welcome, CONTROL_SIZE, MAGIC, RECORD_HEADER};
use nix::fcntl::{fcntl, FcntlArg, SealFlag};
use nix::sys::memfd::{memfd_create, MFdFlags};

use crate::copy::copy;
use crate::held::Held;

/// A mapping of the whole shared memory of one connection; unmapped on drop.
///
/// Reads and writes of its areas are not atomic, so threads cannot share a `Memory` without their own synchronization:
///
/// ```compile_fail,E0277
/// fn shared<T: Sync>() {}
/// shared::<evensong_shm::Memory>();
/// ```
#[derive(Debug)]
pub struct Memory {
    base: NonNull<u8>,
    size: usize,
    layout: Welcome,
}

// SAFETY: the mapping belongs to the process, not to a thread.
unsafe impl Send for Memory {}

/// A part of a [`Memory`]: a ring buffer, the reply area or the zero-copy area.
///
/// It never covers the control page, whose words are accessed only atomically. To keep that true, code outside this
/// module cannot construct one:
///
/// ```compile_fail,E0451
/// let control_page = evensong_shm::Area { offset: 0, size: 4096, framing: evensong_proto::Framing::Plain };
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Area {
    offset: u32,
    size: u32,
    framing: Framing,
}

impl Area {
    #[inline]
    fn plain(offset: u32, size: u32) -> Area {
        Area { offset, size, framing: Framing::Plain }
    }

    /// How its records encode their length, if it is a ring buffer.
    #[inline]
    pub(crate) fn framing(self) -> Framing {
        self.framing
    }

    /// Offset of its first byte in the mapping.
    #[inline]
    pub fn offset(self) -> u32 {
        self.offset
    }

    /// Its size in bytes.
    #[inline]
    pub fn size(self) -> u32 {
        self.size
    }
}

/// Whether the areas lie inside the mapping, and overlap neither the control page nor each other. The reply area
/// must also be large enough for a header.
fn is_valid(layout: &Welcome) -> bool {
    let mut areas = [
        (0, CONTROL_SIZE),
        (layout.request_offset, layout.request_size),
        (layout.event_offset, layout.event_size),
        (layout.reply_offset, layout.reply_size),
        (layout.loan_offset, layout.loan_size),
    ];
    areas.sort_unstable();
    let end = areas.into_iter().try_fold(0, |end, (offset, size)| match size {
        0 => (offset <= layout.size).then_some(end),
        _ => offset.checked_add(size).filter(|_| offset >= end),
    });
    end.is_some_and(|end| end <= layout.size) && layout.reply_size >= RECORD_HEADER
}

impl Memory {
    /// Creates and maps new memory with this layout; the descriptor is for the client.
    pub fn create(layout: Welcome) -> io::Result<(Memory, OwnedFd)> {
        let fd = memfd_create(c"evensong", MFdFlags::MFD_CLOEXEC | MFdFlags::MFD_ALLOW_SEALING)?;
        let file = File::from(fd);
        file.set_len(layout.size.into())?;
        let fd = OwnedFd::from(file);
        let seals = SealFlag::F_SEAL_SHRINK | SealFlag::F_SEAL_GROW | SealFlag::F_SEAL_SEAL;
        fcntl(&fd, FcntlArg::F_ADD_SEALS(seals))?;
        let memory = Memory::map(fd.as_fd(), layout)?;
        let words = [
            (offset::MAGIC, MAGIC),
            (offset::VERSION, layout.version),
            (offset::REQUEST_OFFSET, layout.request_offset),
            (offset::REQUEST_SIZE, layout.request_size),
            (offset::EVENT_OFFSET, layout.event_offset),
            (offset::EVENT_SIZE, layout.event_size),
            (offset::REPLY_OFFSET, layout.reply_offset),
            (offset::REPLY_SIZE, layout.reply_size),
            (offset::EVENT_HELD_MAX, Held::max_size(layout.event_size)),
            (offset::REQUEST_ASLEEP, 1),
            (offset::EVENT_ARMED, 1),
        ];
        for (at, value) in words {
            memory.word(at).store(value, Ordering::Relaxed);
        }
        Ok((memory, fd))
    }

    /// Maps memory received from the daemon, after checking that it is sealed and large enough.
    pub fn receive(fd: BorrowedFd<'_>, layout: Welcome) -> io::Result<Memory> {
        let seals = SealFlag::from_bits_truncate(fcntl(fd, FcntlArg::F_GET_SEALS)?);
        let least = i64::from(layout.size);
        if !seals.contains(SealFlag::F_SEAL_SHRINK) || file_size(fd)? < least {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "shared memory is not sealed or too small"));
        }
        Memory::map(fd, layout)
    }

    fn map(fd: BorrowedFd<'_>, layout: Welcome) -> io::Result<Memory> {
        if !is_valid(&layout) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "invalid layout of the shared memory"));
        }
        crate::copy::select();
        let size = layout.size as usize;
        // SAFETY: a fresh shared mapping at an address the kernel chooses; nothing else refers to it.
        let base = unsafe {
            libc::mmap(
                std::ptr::null_mut(),
                size,
                libc::PROT_READ | libc::PROT_WRITE,
                libc::MAP_SHARED,
                fd.as_raw_fd(),
                0,
            )
        };
        if base == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        let base = NonNull::new(base.cast::<u8>()).ok_or_else(|| io::Error::from(io::ErrorKind::OutOfMemory))?;
        // The buffers would be most of a core dump, and the other nodes wait for a crashed daemon until its dump is
        // written. If the advice fails, only the dump is larger.
        // SAFETY: the range was just mapped, and the advice changes no contents.
        unsafe { libc::madvise(base.as_ptr().cast(), size, libc::MADV_DONTDUMP) };
        Ok(Memory { base, size, layout })
    }

    /// Maps the same memory a second time, at another address.
    pub fn duplicate(&self) -> io::Result<Memory> {
        // SAFETY: with an old size of 0, the call leaves this shared mapping alone, and the kernel chooses the address
        // of the new one.
        let base = unsafe { libc::mremap(self.base.as_ptr().cast(), 0, self.size, libc::MREMAP_MAYMOVE) };
        let base = NonNull::new(base.cast()).filter(|_| base != libc::MAP_FAILED);
        Ok(Memory { base: base.ok_or_else(io::Error::last_os_error)?, size: self.size, layout: self.layout })
    }

    /// Moves this mapping to another address, and returns private, zeroed memory that has taken its place.
    ///
    /// # Safety
    /// The process has only this thread, and no code relies on the contents at the old address.
    pub unsafe fn relocate(&mut self) -> io::Result<Memory> {
        // SAFETY: the kernel chooses the address, so no existing mapping is affected.
        let mut other = unsafe { self.map_private(std::ptr::null_mut(), 0) }?;
        let (old, new) = (self.base.as_ptr().cast(), other.base.as_ptr().cast::<libc::c_void>());
        let flags = libc::MREMAP_MAYMOVE | libc::MREMAP_FIXED;
        // SAFETY: `self` and `other` own the two ranges, and the caller gives up the old address.
        if unsafe { libc::mremap(old, self.size, self.size, flags, new) } == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        std::mem::swap(&mut self.base, &mut other.base);
        // `other` now names the old range, which is not mapped.
        std::mem::forget(other);
        // SAFETY: the old range has just become free, and no other thread can have taken it.
        unsafe { self.map_private(old, libc::MAP_FIXED) }
    }

    /// Maps private, zeroed memory with the size and layout of `self`.
    ///
    /// # Safety
    /// If `flags` has `MAP_FIXED`, the range at `address` is unused.
    unsafe fn map_private(&self, address: *mut libc::c_void, flags: libc::c_int) -> io::Result<Memory> {
        let flags = flags | libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE;
        // SAFETY: this function's contract.
        let base = unsafe { libc::mmap(address, self.size, libc::PROT_READ | libc::PROT_WRITE, flags, -1, 0) };
        if base == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        let base = NonNull::new(base.cast()).ok_or(io::ErrorKind::OutOfMemory)?;
        Ok(Memory { base, size: self.size, layout: self.layout })
    }

    /// Whether an address is inside this mapping.
    pub fn contains(&self, address: *const u8) -> bool {
        address.addr().wrapping_sub(self.base.addr().get()) < self.size
    }

    /// The layout that the daemon announced.
    pub fn layout(&self) -> &Welcome {
        &self.layout
    }

    /// The request ring buffer.
    pub fn requests(&self) -> Area {
        Area::plain(self.layout.request_offset, self.layout.request_size)
    }

    /// The event ring buffer.
    pub fn events(&self) -> Area {
        Area { offset: self.layout.event_offset, size: self.layout.event_size, framing: Framing::SpareByte }
    }

    /// The reply area.
    pub fn replies(&self) -> Area {
        Area::plain(self.layout.reply_offset, self.layout.reply_size)
    }

    /// The area for the client's own large messages.
    pub fn zero_copy(&self) -> Area {
        Area::plain(self.layout.loan_offset, self.layout.loan_size)
    }

    /// Everything after the control page.
    #[inline]
    pub(crate) fn data(&self) -> Area {
        Area::plain(CONTROL_SIZE, self.layout.size - CONTROL_SIZE)
    }

    /// A word of the control page; `at` is one of [`evensong_proto::offset`].
    #[inline]
    pub(crate) fn word(&self, at: usize) -> &AtomicU32 {
        assert!(at < CONTROL_SIZE as usize && at.is_multiple_of(4), "the offset must address a control word");
        // SAFETY: `map` checked that the mapping has a control page. The word is aligned, and no `Area` covers it.
        unsafe { self.base.add(at).cast::<AtomicU32>().as_ref() }
    }

    /// Pointer to `len` bytes at `at` inside `area`; panics when they are not all inside.
    #[inline]
    pub fn pointer(&self, area: Area, at: u32, len: u32) -> NonNull<u8> {
        let end = u64::from(at) + u64::from(len);
        assert!(end <= u64::from(area.size), "the range must be within the area");
        assert!(u64::from(area.offset) + end <= self.size as u64, "the range must be within the mapping");
        let start = area.offset as usize + at as usize;
        // SAFETY: inside the mapping, checked above.
        unsafe { self.base.add(start) }
    }

    /// Copies bytes out of an area; panics when they are not all inside.
    #[inline]
    pub fn read(&self, area: Area, at: u32, into: &mut [u8]) {
        let from = self.pointer(area, at, u32::try_from(into.len()).expect("the range must be within the area"));
        // SAFETY: `pointer` checked the range. A concurrent write by the peer can only change the copied bytes.
        unsafe { std::ptr::copy(from.as_ptr(), into.as_mut_ptr(), into.len()) };
        // Callers validate the copy, so the compiler must not replace a later read of the copy with a second read of
        // the shared memory.
        compiler_fence(Ordering::SeqCst);
    }

    /// Copies bytes into an area; panics when they are not all inside.
    pub fn write(&self, area: Area, at: u32, from: &[u8]) {
        let into = self.pointer(area, at, u32::try_from(from.len()).expect("the range must be within the area"));
        // SAFETY: `pointer` checked the range.
        unsafe { copy(from.as_ptr(), into.as_ptr(), from.len()) }
    }

    /// Reads the header of a record or reply exactly once, whatever the peer writes meanwhile.
    #[inline]
    pub fn read_header(&self, area: Area, at: u32) -> [u8; RECORD_HEADER as usize] {
        #[repr(C, packed)]
        struct Unaligned(u64);
        let from = self.pointer(area, at, RECORD_HEADER).cast::<Unaligned>();
        // SAFETY: `pointer` checked the range, the type needs no alignment, and every bit pattern is valid.
        let (first, second) = unsafe { (from.read_volatile().0, from.add(1).read_volatile().0) };
        let mut bytes = [0; RECORD_HEADER as usize];
        bytes[..8].copy_from_slice(&first.to_ne_bytes());
        bytes[8..].copy_from_slice(&second.to_ne_bytes());
        bytes
    }
}

/// Uses `fstat64`: in a 32-bit process, `fstat` fails if the inode number exceeds 32 bits.
fn file_size(fd: BorrowedFd<'_>) -> io::Result<i64> {
    let mut stat = MaybeUninit::uninit();
    // SAFETY: `stat` is writable, and initialized if the call succeeds.
    unsafe {
        nix::errno::Errno::result(libc::fstat64(fd.as_raw_fd(), stat.as_mut_ptr()))?;
        Ok(stat.assume_init().st_size)
    }
}

impl Drop for Memory {
    fn drop(&mut self) {
        // SAFETY: this is the range that `self` owns, and every reference into it borrows `self`.
        unsafe {
            libc::munmap(self.base.as_ptr().cast(), self.size);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic = "the offset must address a control word"]
    fn the_offset_of_a_word_does_not_wrap() {
        let (memory, _fd) = Memory::create(Welcome::accept(4096)).expect("shared memory");
        memory.word(usize::MAX - 3);
    }
}
