//! Recovers from a bus error in a shared mapping, with a list of those mappings that a signal handler can search.

use std::ptr::{null_mut, NonNull};
use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicUsize, Ordering::SeqCst};
use std::sync::{Mutex, PoisonError};

pub const READ_WRITE: libc::c_int = libc::PROT_READ | libc::PROT_WRITE;
pub const ANONYMOUS: libc::c_int = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE;

/// An entry of the list that the signal handler searches. Entries are reused and never freed, so the handler needs no
/// lock.
#[derive(Debug, Default)]
pub struct Entry {
    /// Null while the entry is unused.
    start: AtomicPtr<u8>,
    len: AtomicUsize,
    lost: AtomicBool,
    next: AtomicPtr<Entry>,
}

static FIRST: AtomicPtr<Entry> = AtomicPtr::new(null_mut());
static UNUSED: Mutex<Vec<&'static Entry>> = Mutex::new(Vec::new());
static COUNT: AtomicUsize = AtomicUsize::new(0);

impl Entry {
    /// Whether [`recover`] has replaced the pages of the mapping.
    #[inline]
    pub fn is_lost(&self) -> bool {
        self.lost.load(SeqCst)
    }

    /// Hides the mapping from the signal handler, calls `unmap`, and frees the entry for reuse.
    pub fn unregister(&'static self, unmap: impl FnOnce()) {
        self.start.store(null_mut(), SeqCst);
        unmap();
        COUNT.fetch_sub(1, SeqCst);
        UNUSED.lock().unwrap_or_else(PoisonError::into_inner).push(self);
    }
}

/// The number of registered mappings.
pub fn count() -> usize {
    COUNT.load(SeqCst)
}

/// Adds a mapping to the list.
///
/// # Safety
///
/// Until [`Entry::unregister`], the range must be a mapping of the caller whose contents may change at any time.
pub unsafe fn register(start: NonNull<u8>, len: u32) -> &'static Entry {
    let mut unused = UNUSED.lock().unwrap_or_else(PoisonError::into_inner);
    let entry = unused.pop().unwrap_or_else(|| {
        let entry: &Entry = Box::leak(Box::new(Entry { next: FIRST.load(SeqCst).into(), ..Entry::default() }));
        FIRST.store(std::ptr::from_ref(entry).cast_mut(), SeqCst);
        entry
    });
    COUNT.fetch_add(1, SeqCst);
    entry.lost.store(false, SeqCst);
    entry.len.store(len as usize, SeqCst);
    entry.start.store(start.as_ptr(), SeqCst);
    entry
}

/// Handles a bus error of the calling thread: marks the mapping that contains `address` as lost, and replaces its
/// pages with zeros. Returns false if no mapping contains `address`, or if the replacement fails. Async-signal-safe.
pub fn recover(address: usize) -> bool {
    let mut next = &FIRST;
    // SAFETY: entries are never freed.
    while let Some(entry) = unsafe { next.load(SeqCst).as_ref() } {
        let (start, len) = (entry.start.load(SeqCst), entry.len.load(SeqCst));
        // Load `start` a second time, to skip an entry that another thread is reusing for a different mapping.
        if !start.is_null() && address.wrapping_sub(start.addr()) < len && entry.start.load(SeqCst) == start {
            entry.lost.store(true, SeqCst);
            // SAFETY: the faulting thread borrows this mapping, so no other thread can unmap it. Replacing its contents
            // is allowed, because they may change at any time anyway.
            let zeros = unsafe { libc::mmap(start.cast(), len, READ_WRITE, ANONYMOUS | libc::MAP_FIXED, -1, 0) };
            return zeros != libc::MAP_FAILED;
        }
        next = &entry.next;
    }
    false
}
