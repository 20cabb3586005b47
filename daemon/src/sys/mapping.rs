//! Shared mappings of files that another process can truncate.
//!
//! Access beyond the end of such a file raises SIGBUS, and so does a missing page on a full file system. The signal
//! handler replaces the whole mapping with private zero pages and marks it as lost; the access then completes.
//!
//! Copies in and out of a mapping are not atomic, so no two threads may access one that allows copies:
//!
//! | type | access | threads |
//! |---|---|---|
//! | [`Mapping`] | copies and atomic words | one at a time |
//! | [`SharedWords`] | atomic words | any |
//!
//! Both dereference to [`Words`]. Neither a reference to that nor a [`Word`] can leave its thread.

use std::fs::File;
use std::io;
use std::ops::Deref;
use std::os::fd::AsRawFd;
use std::ptr::{null_mut, NonNull};
use std::sync::atomic::{compiler_fence, Ordering::SeqCst};
use std::sync::{Arc, OnceLock};

use evensong_shm::Body;

use super::bus_error::{self, Entry, ANONYMOUS, READ_WRITE};
use super::sysv::Segment;
use super::word::Word;

/// The maximum number of mappings at a time. It leaves part of `vm.max_map_count`, by default 65530, to the allocator.
pub const MAPPINGS_MAX: usize = 30_000;

/// The size of a memory page.
pub fn page_size() -> u32 {
    // SAFETY: takes no pointer.
    unsafe { libc::sysconf(libc::_SC_PAGESIZE) as u32 }
}

/// A writable shared mapping, as atomic words. Accessors panic on a range outside it.
#[derive(Debug)]
pub struct Words {
    start: NonNull<u8>,
    len: u32,
    entry: &'static Entry,
}

// SAFETY: the mapping belongs to the process, not to a thread.
unsafe impl Send for Words {}

/// A mapping that also allows copies.
#[derive(Debug)]
pub struct Mapping(Words);

/// A mapping that several threads use. It is unmapped when the last clone is dropped.
#[derive(Clone, Debug)]
pub struct SharedWords(Arc<AtomicOnly>);

#[derive(Debug)]
struct AtomicOnly(Words);

// SAFETY: `Words` allows only atomic access, and the `Mapping` that allowed more has been consumed.
unsafe impl Sync for AtomicOnly {}

impl From<Mapping> for SharedWords {
    fn from(Mapping(words): Mapping) -> SharedWords {
        SharedWords(Arc::new(AtomicOnly(words)))
    }
}

impl Deref for SharedWords {
    type Target = Words;

    fn deref(&self) -> &Words {
        let AtomicOnly(words) = &*self.0;
        words
    }
}

impl Deref for Mapping {
    type Target = Words;

    #[inline]
    fn deref(&self) -> &Words {
        &self.0
    }
}

impl Mapping {
    /// Maps the first `len` bytes of a file.
    pub fn new(file: &File, len: u32) -> io::Result<Mapping> {
        Mapping::repeated(file, len, 1)
    }

    /// Maps `len` bytes, a multiple of the page size, twice in a row, so that a range may wrap around their end.
    pub fn circular(file: &File, len: u32) -> io::Result<Mapping> {
        Mapping::repeated(file, len, 2)
    }

    /// Attaches a System V segment of exactly `len` bytes. Unmapping detaches it.
    pub fn attach(segment: Segment, len: u32) -> io::Result<Mapping> {
        if segment.status()?.shm_segsz != len as usize {
            return Err(nix::Error::EINVAL.into());
        }
        // SAFETY: the kernel chooses an unused range.
        let start = mapped(unsafe { libc::shmat(segment.0, std::ptr::null(), 0) })?;
        // A segment of huge pages is rejected, because an access to it can fault, and munmap(2) fails on it unless
        // `len` is a multiple of their size. To detect such a segment, call madvise(2) on a single small page, which
        // fails only within a huge page.
        // SAFETY: the advice changes no contents, and nothing refers to the segment yet.
        unsafe {
            if [libc::MADV_RANDOM, libc::MADV_NORMAL]
                .iter()
                .any(|how| libc::madvise(start.as_ptr().cast(), 1, *how) != 0)
            {
                libc::shmdt(start.as_ptr().cast());
                return Err(io::Error::other("huge pages are not supported"));
            }
        }
        // SAFETY: the range is the new mapping, which unregisters it when it is dropped.
        let entry = unsafe { bus_error::register(start, len) };
        Ok(Mapping(Words { start, len, entry }))
    }

    /// The number of mappings in this process.
    pub fn count() -> usize {
        bus_error::count()
    }

    fn repeated(file: &File, len: u32, times: u32) -> io::Result<Mapping> {
        static HANDLER: OnceLock<nix::Result<()>> = OnceLock::new();
        (*HANDLER.get_or_init(|| super::fatal::catch(nix::sys::signal::SIGBUS)))?;
        let total = len.checked_mul(times).filter(|_| Mapping::count() < MAPPINGS_MAX).ok_or(nix::Error::ENOMEM)?;
        // SAFETY: the kernel chooses an unused range.
        let start = mapped(unsafe { libc::mmap(null_mut(), total as usize, libc::PROT_NONE, ANONYMOUS, -1, 0) })?;
        // SAFETY: the range is the new mapping, which unregisters it when it is dropped.
        let entry = unsafe { bus_error::register(start, total) };
        let mapping = Mapping(Words { start, len: total, entry });
        for copy in 0..times {
            let (at, flags) = (mapping.pointer(copy * len, len).as_ptr().cast(), libc::MAP_SHARED | libc::MAP_FIXED);
            // SAFETY: replaces part of the range that was just reserved.
            mapped(unsafe { libc::mmap(at, len as usize, READ_WRITE, flags, file.as_raw_fd(), 0) })?;
        }
        // The cluster waits for a crashed daemon until its core dump is written, so client memory is left out of the
        // dump.
        // SAFETY: the range is this mapping, and the advice changes no contents.
        unsafe { libc::madvise(mapping.pointer(0, len).as_ptr().cast(), total as usize, libc::MADV_DONTDUMP) };
        Ok(mapping)
    }

    /// A range as the source of a copy.
    #[inline]
    pub fn body(&self, at: u32, len: u32) -> Body<'_> {
        // SAFETY: the range is readable as long as `self` lives, and no other thread can access this mapping meanwhile.
        unsafe { Body::of_raw(self.pointer(at, len), len) }
    }

    /// Copies bytes out.
    #[inline]
    pub fn read(&self, at: u32, into: &mut [u8]) {
        self.body(at, into.len() as u32).copy_to(into);
    }

    /// Copies bytes in.
    #[inline]
    pub fn write(&self, at: u32, bytes: Body<'_>) {
        // SAFETY: both ranges are valid for this length, no slice refers to the destination, and no other thread can
        // access this mapping.
        unsafe { std::ptr::copy(bytes.as_ptr(), self.pointer(at, bytes.len()).as_ptr(), bytes.len() as usize) }
    }
}

impl Words {
    /// The number of accessible bytes. For a circular mapping, that is twice the length given to `circular`.
    pub fn size(&self) -> u32 {
        self.len
    }

    /// Whether an access has faulted. After a fault, the memory is no longer shared.
    #[inline]
    pub fn is_lost(&self) -> bool {
        compiler_fence(SeqCst);
        self.entry.is_lost()
    }

    #[inline]
    fn pointer(&self, at: u32, len: u32) -> NonNull<u8> {
        assert!(at <= self.len && len <= self.len - at, "range outside the mapping");
        // SAFETY: the offset is within the mapping.
        unsafe { self.start.add(at as usize) }
    }

    /// The word at an aligned offset.
    #[inline]
    pub fn word(&self, at: u32) -> Word<'_> {
        assert!(at.is_multiple_of(4), "unaligned word");
        // SAFETY: aligned, valid with any contents, and mapped as long as `self` lives.
        Word::new(unsafe { self.pointer(at, 4).cast().as_ref() })
    }
}

impl Drop for Words {
    fn drop(&mut self) {
        self.entry.unregister(|| {
            // SAFETY: the range is this value's own, and nothing borrows it any more.
            unsafe { libc::munmap(self.start.as_ptr().cast(), self.len as usize) };
        });
    }
}

fn mapped(address: *mut libc::c_void) -> io::Result<NonNull<u8>> {
    NonNull::new(address.cast()).filter(|_| address != libc::MAP_FAILED).ok_or_else(io::Error::last_os_error)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `NotSync::<_>::check` is ambiguous, and so does not compile, for a type that is `Sync`. The same holds for
    /// `NotSend`.
    trait NotSync<Choice> {
        fn check() {}
    }
    impl<T> NotSync<()> for T {}
    impl<T: Sync> NotSync<u8> for T {}

    trait NotSend<Choice> {
        fn check() {}
    }
    impl<T> NotSend<()> for T {}
    impl<T: Send> NotSend<u8> for T {}

    #[test]
    fn only_a_mapping_without_copies_is_shared_between_threads() -> io::Result<()> {
        <Mapping as NotSync<_>>::check();
        <Words as NotSync<_>>::check();
        <Word<'_> as NotSync<_>>::check();
        <Word<'_> as NotSend<_>>::check();
        let file = tempfile::tempfile()?;
        file.set_len(4)?;
        let words = SharedWords::from(Mapping::new(&file, 4)?);
        std::thread::scope(|scope| _ = scope.spawn(|| words.word(0).store(7, SeqCst)));
        assert_eq!(words.word(0).load(SeqCst), 7);
        Ok(())
    }

    #[test]
    fn truncation_loses_only_the_mapping_that_faults() -> io::Result<()> {
        let (file, page, mut bytes) = (tempfile::tempfile()?, page_size(), [0; 2]);
        file.set_len(u64::from(2 * page))?;
        let (ring, head) = (Mapping::circular(&file, 2 * page)?, Mapping::new(&file, 2)?);
        ring.write(2 * page - 2, Body::of_slice(b"wrap"));
        file.set_len(page.into())?;
        assert_eq!((ring.word(2 * page - 4).load(SeqCst), ring.is_lost()), (0, true));
        ring.write(0, Body::of_slice(b"no"));
        head.read(0, &mut bytes);
        assert_eq!((&bytes, head.is_lost()), (b"ap", false));
        drop(ring);
        assert!(!Mapping::new(&file, 2)?.is_lost() && !bus_error::recover(bytes.as_ptr().addr()));
        Ok(())
    }
}
