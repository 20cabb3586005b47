//! Builds arrays of C strings that the client releases with `free`.

use std::ffi::c_char;

/// An array of strings, all from `malloc`. Dropping it frees them, unless it was handed over to the client.
pub struct List {
    start: *mut *mut c_char,
    len: usize,
}

/// Copies strings into a new array. Returns `None` if allocation fails. An empty array is allocated too.
pub fn list<'a>(texts: impl ExactSizeIterator<Item = &'a str>) -> Option<List> {
    // SAFETY: `calloc` accepts any arguments, and itself checks their product for overflow.
    let start = unsafe { libc::calloc(texts.len().max(1), size_of::<*mut c_char>()) }.cast::<*mut c_char>();
    if start.is_null() {
        return None;
    }
    let mut list = List { start, len: 0 };
    for text in texts {
        // SAFETY: `strndup` reads at most `text.len()` bytes, which are valid.
        let copy = unsafe { libc::strndup(text.as_ptr().cast(), text.len()) };
        if copy.is_null() {
            return None;
        }
        // SAFETY: the array has an element for each string.
        unsafe { start.add(list.len).write(copy) };
        list.len += 1;
    }
    Some(list)
}

impl List {
    /// Gives up ownership and returns the array, which the client must free.
    pub fn hand_over(self) -> *mut *mut c_char {
        let start = self.start;
        std::mem::forget(self);
        start
    }
}

impl Drop for List {
    fn drop(&mut self) {
        for at in 0..self.len {
            // SAFETY: `list` has filled the first `len` elements with strings from `strndup`. Each is freed once.
            unsafe { libc::free(self.start.add(at).read().cast()) };
        }
        // SAFETY: the array comes from `calloc`, and is freed once.
        unsafe { libc::free(self.start.cast()) };
    }
}
