//! Arguments of C calls, checked, and answers put where the program wants them. Errors are values
//! of `cs_error_t`.

use evensong_proto::Status;

use crate::guard;

/// Runs the body of an entry point inside the guard; returns what the call does.
pub fn status(body: impl FnOnce() -> Result<(), Status>) -> Status {
    guard(|| body().map_or_else(|error| error, |()| Status::Ok))
}

/// A code as a result.
pub fn done(error: Status) -> Result<(), Status> {
    match error {
        Status::Ok => Ok(()),
        error => Err(error),
    }
}

/// The entries of a C array; NULL is rejected unless it is empty.
///
/// # Safety
/// `start` is NULL, or an array of `len` entries that does not change during `'a`.
#[inline]
pub unsafe fn array<'a, T>(start: *const T, len: usize) -> Result<&'a [T], Status> {
    if len == 0 {
        return Ok(&[]);
    }
    if start.is_null() || len > isize::MAX as usize / size_of::<T>() {
        return Err(Status::InvalidParam);
    }
    // SAFETY: this function's contract.
    Ok(unsafe { std::slice::from_raw_parts(start, len) })
}

/// The place for an answer that cannot be done without.
pub fn needed<T>(place: *mut T) -> Result<*mut T, Status> {
    match place.is_null() {
        true => Err(Status::InvalidParam),
        false => Ok(place),
    }
}

/// Stores an answer, unless the place is NULL.
///
/// # Safety
/// `place` is NULL or writable.
pub unsafe fn store<T>(place: *mut T, value: T) {
    if !place.is_null() {
        // SAFETY: not NULL, and the caller's promise.
        unsafe { place.write(value) };
    }
}

/// Stores an answer that the program needs; NULL is refused before it is made.
///
/// # Safety
/// `place` is NULL or writable.
pub unsafe fn answer<T>(place: *mut T, make: impl FnOnce() -> Result<T, Status>) -> Result<(), Status> {
    let (place, value) = (needed(place)?, make()?);
    // SAFETY: not NULL, and the caller's promise.
    unsafe { place.write(value) };
    Ok(())
}

/// Bytes for a callback, at an address that is good for every type, and zeros behind them, so that a program
/// that reads a value which is not there finds something.
pub fn aligned(bytes: &[u8]) -> Vec<u64> {
    let words = bytes.chunks(8).map(|chunk| {
        let mut word = [0; 8];
        word[..chunk.len()].copy_from_slice(chunk);
        u64::from_ne_bytes(word)
    });
    words.chain([0]).collect()
}
