//! Helpers for the C entry points: they validate pointer arguments and store results through output pointers. Errors
//! are `Status` values, which have the numbers of `cs_error_t`.

use evensong_proto::Status;

use crate::guard;

/// Runs the body of an entry point with panics caught and thread cancellation disabled, and returns its status.
pub fn status(body: impl FnOnce() -> Result<(), Status>) -> Status {
    guard(|| body().map_or_else(|error| error, |()| Status::Ok))
}

/// Converts a status to a `Result`: `CS_OK` becomes `Ok(())`.
pub fn to_result(error: Status) -> Result<(), Status> {
    match error {
        Status::Ok => Ok(()),
        error => Err(error),
    }
}

/// The entries of a C array. A NULL `start` is rejected unless `len` is 0. A `len` that is too large for a slice is
/// rejected too.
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
    // SAFETY: `start` is not NULL, so the caller guarantees that it points to `len` entries.
    Ok(unsafe { std::slice::from_raw_parts(start, len) })
}

/// Returns a required pointer argument, or `CS_ERR_INVALID_PARAM` if it is NULL.
pub fn required<T>(out: *mut T) -> Result<*mut T, Status> {
    match out.is_null() {
        true => Err(Status::InvalidParam),
        false => Ok(out),
    }
}

/// Stores `value` through an optional output pointer. Does nothing if the pointer is NULL.
///
/// # Safety
/// `out` is NULL or writable.
pub unsafe fn store<T>(out: *mut T, value: T) {
    if !out.is_null() {
        // SAFETY: the pointer is not NULL, so the caller guarantees that it is valid.
        unsafe { out.write(value) };
    }
}

/// Stores the result of `make` through a required output pointer. A NULL pointer gives `CS_ERR_INVALID_PARAM` before
/// `make` runs.
///
/// # Safety
/// `out` is NULL or writable.
pub unsafe fn output<T>(out: *mut T, make: impl FnOnce() -> Result<T, Status>) -> Result<(), Status> {
    let (out, value) = (required(out)?, make()?);
    // SAFETY: the pointer is not NULL, so the caller guarantees that it is valid.
    unsafe { out.write(value) };
    Ok(())
}

/// Copies bytes for a callback into a buffer with 8-byte alignment, so that the client can cast it to any numeric type.
/// A zero word follows the bytes, so that a client that reads a number from an empty value gets 0 and stays within the
/// buffer.
pub fn aligned(bytes: &[u8]) -> Vec<u64> {
    let words = bytes.chunks(8).map(|chunk| {
        let mut word = [0; 8];
        word[..chunk.len()].copy_from_slice(chunk);
        u64::from_ne_bytes(word)
    });
    words.chain([0]).collect()
}
