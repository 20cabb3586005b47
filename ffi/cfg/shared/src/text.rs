//! Lists of texts that C programs free.

use std::ffi::c_char;

/// A list from `malloc` with texts from `malloc`; freed on drop unless it was handed over.
pub struct List {
    start: *mut *mut c_char,
    len: usize,
}

/// Makes a list; `None` when there is no memory. A list without texts is a list too.
pub fn list<'a>(texts: impl ExactSizeIterator<Item = &'a str>) -> Option<List> {
    // SAFETY: plain allocation; `calloc` checks the product.
    let start = unsafe { libc::calloc(texts.len().max(1), size_of::<*mut c_char>()) }.cast::<*mut c_char>();
    if start.is_null() {
        return None;
    }
    let mut list = List { start, len: 0 };
    for text in texts {
        // SAFETY: the text is readable; at most so many bytes are looked at.
        let copy = unsafe { libc::strndup(text.as_ptr().cast(), text.len()) };
        if copy.is_null() {
            return None;
        }
        // SAFETY: there is room for all texts.
        unsafe { start.add(list.len).write(copy) };
        list.len += 1;
    }
    Some(list)
}

impl List {
    /// The list, to be freed by the program.
    pub fn hand_over(self) -> *mut *mut c_char {
        let start = self.start;
        std::mem::forget(self);
        start
    }
}

impl Drop for List {
    fn drop(&mut self) {
        for at in 0..self.len {
            // SAFETY: written above, freed once.
            unsafe { libc::free(self.start.add(at).read().cast()) };
        }
        // SAFETY: from `calloc`, freed once.
        unsafe { libc::free(self.start.cast()) };
    }
}
