//! Bytes that can be copied but not borrowed, because another process may be writing to them.

use std::marker::PhantomData;
use std::ptr::NonNull;

use crate::copy::copy;
use crate::memory::Memory;

/// Bytes, usually in shared memory, that are to be copied somewhere else.
#[derive(Clone, Copy, Debug)]
pub struct Body<'a> {
    start: NonNull<u8>,
    len: u32,
    memory: PhantomData<&'a Memory>,
}

impl<'a> Body<'a> {
    /// Bytes of an ordinary slice; panics at 4 GiB or more.
    #[inline]
    pub fn of_slice(bytes: &'a [u8]) -> Body<'a> {
        let len = u32::try_from(bytes.len()).expect("a body must be shorter than 4 GiB");
        Body { start: NonNull::from(bytes).cast(), len, memory: PhantomData }
    }

    /// Bytes at an offset in the mapping; panics unless they are inside it and after the control page.
    #[inline]
    pub fn of_memory(memory: &'a Memory, at: u32, len: u32) -> Body<'a> {
        let area = memory.data();
        Body { start: memory.pointer(area, at.wrapping_sub(area.offset()), len), len, memory: PhantomData }
    }

    /// Bytes of any other mapping.
    ///
    /// # Safety
    /// The range stays readable for `'a`, and this process neither borrows it mutably nor writes to it
    /// from another thread.
    pub unsafe fn of_raw(start: NonNull<u8>, len: u32) -> Body<'a> {
        Body { start, len, memory: PhantomData }
    }

    /// The address of the first byte.
    pub fn as_ptr(self) -> *const u8 {
        self.start.as_ptr()
    }

    /// Length in bytes.
    pub fn len(self) -> u32 {
        self.len
    }

    /// Whether the length is 0.
    #[inline]
    pub fn is_empty(self) -> bool {
        self.len == 0
    }

    /// Splits off the first `len` bytes; panics if the body is shorter.
    #[inline]
    pub fn split_to(&mut self, len: u32) -> Body<'a> {
        assert!(len <= self.len, "the split point must be within the body");
        let first = Body { len, ..*self };
        // SAFETY: `start + len` is inside the range, or at its end.
        self.start = unsafe { self.start.add(len as usize) };
        self.len -= len;
        first
    }

    /// Copies the bytes into a slice of the same length.
    pub fn copy_to(self, into: &mut [u8]) {
        assert!(into.len() == self.len as usize, "the destination must have the length of the body");
        // SAFETY: both ranges have this length.
        unsafe { copy(self.start.as_ptr(), into.as_mut_ptr(), into.len()) }
    }

    /// Copies the bytes to the end of `into`.
    pub fn append_to(self, into: &mut Vec<u8>) {
        into.reserve(self.len as usize);
        // SAFETY: space was reserved; the source range was checked when the body was made. The
        // peer may write meanwhile, but that affects only the values of the copied bytes.
        unsafe {
            let end = into.as_mut_ptr().add(into.len());
            copy(self.start.as_ptr(), end, self.len as usize);
            into.set_len(into.len() + self.len as usize);
        }
    }
}
