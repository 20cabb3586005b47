//! Buffers that are mapped directly from the kernel, and returned to it when dropped. Client backlogs can briefly take
//! a large part of the host's memory, and the heap allocator would not give that back.

use std::io;
use std::ops::Deref;
use std::ptr::NonNull;

/// Capacities are rounded up to a multiple of this.
const PAGE: usize = 4096;

/// A byte buffer of fixed capacity in its own anonymous mapping.
#[derive(Debug)]
pub struct Pages {
    base: NonNull<u8>,
    size: usize,
    len: usize,
}

impl Pages {
    /// An empty buffer with a capacity of at least `size` bytes. The pages are populated at once, because they are
    /// about to be filled.
    pub fn new(size: usize) -> io::Result<Pages> {
        let size = size.max(1).next_multiple_of(PAGE);
        // SAFETY: a fresh private mapping at an address the kernel chooses; nothing else refers to it.
        let base = unsafe {
            libc::mmap(
                std::ptr::null_mut(),
                size,
                libc::PROT_READ | libc::PROT_WRITE,
                libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_POPULATE,
                -1,
                0,
            )
        };
        if base == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        let base = NonNull::new(base.cast::<u8>()).ok_or(io::ErrorKind::OutOfMemory)?;
        Ok(Pages { base, size, len: 0 })
    }

    /// Moves the mapping into a new, empty buffer, and leaves `self` with capacity 0.
    pub fn take(&mut self) -> Pages {
        let Pages { base, size, .. } = *self;
        (self.size, self.len) = (0, 0);
        Pages { base, size, len: 0 }
    }

    /// The capacity in bytes.
    pub fn size(&self) -> usize {
        self.size
    }

    /// Grows the buffer by `more` bytes and returns them for filling. Returns `None`, and leaves the buffer unchanged,
    /// if the new length would exceed the capacity.
    pub fn extend(&mut self, more: usize) -> Option<&mut [u8]> {
        let start = self.len;
        self.len = start.checked_add(more).filter(|len| *len <= self.size)?;
        // SAFETY: the range is inside the mapping (checked above), `self` is borrowed exclusively, and the kernel has
        // initialized the pages.
        Some(unsafe { std::slice::from_raw_parts_mut(self.base.as_ptr().add(start), more) })
    }
}

impl Deref for Pages {
    type Target = [u8];

    /// The bytes in use.
    fn deref(&self) -> &[u8] {
        // SAFETY: the first `len` bytes are inside the mapping, which lives as long as `self`.
        unsafe { std::slice::from_raw_parts(self.base.as_ptr(), self.len) }
    }
}

impl Drop for Pages {
    fn drop(&mut self) {
        if self.size == 0 {
            return;
        }
        // SAFETY: this is exactly the range that `new` mapped, and no reference into it remains.
        unsafe {
            libc::munmap(self.base.as_ptr().cast(), self.size);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_buffer_grows_only_to_its_capacity() {
        let mut pages = Pages::new(PAGE + 1).expect("two pages");
        assert_eq!((pages.size(), pages.len()), (2 * PAGE, 0));
        pages.extend(3).expect("room").copy_from_slice(b"abc");
        pages.extend(2 * PAGE - 3).expect("just fits")[0] = b'd';
        assert!(pages.extend(1).is_none());
        assert_eq!((&pages[..4], pages.len()), (&b"abcd"[..], 2 * PAGE));
        let taken = pages.take();
        assert_eq!((taken.len(), taken.size(), pages.size()), (0, 2 * PAGE, 0));
        assert!(pages.extend(1).is_none());
    }
}
