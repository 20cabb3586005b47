//! A read-only mapping of a snapshot's file, which gives the restore callback all bytes at once without a copy.

use std::ffi::c_void;
use std::fs::File;
use std::io;
use std::num::NonZeroUsize;
use std::ptr::NonNull;

use nix::sys::mman::{mmap, munmap, MapFlags, ProtFlags};

pub struct Mapping {
    start: NonNull<c_void>,
    len: NonZeroUsize,
}

impl Mapping {
    /// Maps the first `len` bytes of `file`.
    pub fn new(file: &File, len: NonZeroUsize) -> io::Result<Mapping> {
        // SAFETY: the kernel chooses an unused address, so the mapping replaces no memory.
        let mapped = unsafe { mmap(None, len, ProtFlags::PROT_READ, MapFlags::MAP_PRIVATE, file, 0) };
        match mapped {
            Ok(start) => Ok(Mapping { start, len }),
            Err(error) => Err(io::Error::other(format!("cannot map the snapshot of {len} bytes: {error}"))),
        }
    }

    /// Its first byte. The library makes no slice of it, because it cannot rule out that the file changes.
    pub fn start(&self) -> *const c_void {
        self.start.as_ptr()
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        // The call fails only for an invalid range.
        // SAFETY: this is the range that `new` has mapped, and the callback that has used it has returned.
        let _ = unsafe { munmap(self.start, self.len.get()) };
    }
}
