//! Validates an array of `struct iovec` and presents it as slices.

use std::io::IoSlice;

use evensong_proto::{fallible, Status};
use libc::iovec;

use crate::arguments::array;

/// Calls `send` with the entries of a C array and their total length.
///
/// Fails with `CS_ERR_INVALID_PARAM` if the array or an entry is NULL but not empty, and with `CS_ERR_TOO_BIG` if the
/// lengths add up to 2 GiB or more.
///
/// # Safety
/// `start` is NULL or an array of `count` entries. Entries with an address and a length describe readable memory.
#[inline(always)]
pub unsafe fn with_iovecs(
    start: *const iovec,
    count: usize,
    send: impl FnOnce(&[IoSlice<'_>], usize) -> Result<(), Status>,
) -> Result<(), Status> {
    let filtered;
    // SAFETY: the caller guarantees that the pointers are valid.
    let (entries, total) = match unsafe { array(start, count) }? {
        entries @ [one] if !one.iov_base.is_null() && one.iov_len <= TOTAL_MAX => (entries, one.iov_len),
        entries => match validate(entries)? {
            (total, false) => (entries, total),
            (total, true) => {
                filtered = without_null(entries)?;
                (&*filtered, total)
            }
        },
    };
    // SAFETY: `IoSlice` has the layout of `iovec`. No entry is NULL or too long for a slice, and all are readable.
    send(unsafe { std::slice::from_raw_parts(entries.as_ptr().cast(), entries.len()) }, total)
}

/// The longest slice that is valid on every platform, including 32-bit ones.
const TOTAL_MAX: usize = i32::MAX as usize;

/// Returns the total length, and whether any entry is both empty and NULL.
#[inline]
fn validate(entries: &[iovec]) -> Result<(usize, bool), Status> {
    let (mut total, mut has_null) = (0usize, false);
    for entry in entries {
        if entry.iov_base.is_null() {
            if entry.iov_len != 0 {
                return Err(Status::InvalidParam);
            }
            has_null = true;
        }
        total = total.saturating_add(entry.iov_len);
    }
    (total <= TOTAL_MAX).then_some((total, has_null)).ok_or(Status::TooBig)
}

/// Drops the NULL entries, because a Rust slice cannot be NULL even if it is empty.
#[cold]
fn without_null(entries: &[iovec]) -> Result<Vec<iovec>, Status> {
    fallible::collect(entries.iter().filter(|entry| !entry.iov_base.is_null()).copied())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gather(entries: &[(*const u8, usize)]) -> Result<Vec<u8>, Status> {
        let entries: Vec<_> = entries.iter().map(|(at, len)| iovec { iov_base: *at as _, iov_len: *len }).collect();
        let mut bytes = Vec::new();
        // SAFETY: the entries are readable, or rejected for their address or length.
        let result = unsafe {
            with_iovecs(entries.as_ptr(), entries.len(), |parts, total| {
                parts.iter().for_each(|part| bytes.extend_from_slice(part));
                assert_eq!(bytes.len(), total);
                Ok(())
            })
        };
        result.map(|()| bytes)
    }

    #[test]
    fn empty_null_entries_are_skipped_and_invalid_ones_rejected() {
        let (text, null) = (b"abc".as_ptr(), std::ptr::null());
        assert_eq!(gather(&[(text, 3), (null, 0), (text, 0), (text, 1)]), Ok(b"abca".to_vec()));
        assert_eq!((gather(&[]), gather(&[(null, 0)])), (Ok(Vec::new()), Ok(Vec::new())));
        assert_eq!(gather(&[(null, 1)]), Err(Status::InvalidParam));
        assert_eq!(gather(&[(text, usize::MAX)]), Err(Status::TooBig));
        assert_eq!(gather(&[(text, usize::MAX), (text, 2)]), Err(Status::TooBig));
    }
}
