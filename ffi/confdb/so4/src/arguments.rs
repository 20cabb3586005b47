//! Reads string arguments of confdb calls, and copies names, values and types to the client's output buffers.

use std::ffi::{c_char, c_void, CStr};

use evensong_confdb::types::*;
use evensong_confdb::{ClientValue, Type};
use evensong_proto::Status;
use evensong_runtime::arguments::required;

/// Converts a C string argument.
///
/// # Safety
/// `start` is NULL or a NUL-terminated string.
pub unsafe fn text<'a>(start: *const c_char) -> Result<&'a [u8], Status> {
    // SAFETY: the pointer is not NULL, so the caller guarantees that it is valid.
    required(start.cast_mut()).map(|start| unsafe { CStr::from_ptr(start) }.to_bytes())
}

/// Copies bytes to `out`, without a terminating NUL, and stores their number in `len`.
///
/// # Safety
/// `out` is NULL or large enough for the bytes. `len` is NULL or writable.
pub unsafe fn put(out: *mut c_void, len: *mut usize, bytes: &[u8]) -> Result<(), Status> {
    let (out, len) = (required(out)?.cast::<u8>(), required(len)?);
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe {
        out.copy_from_nonoverlapping(bytes.as_ptr(), bytes.len());
        len.write(bytes.len());
    }
    Ok(())
}

/// Copies the name of a key to `out`, with a terminating NUL.
///
/// # Safety
/// `out` is NULL or large enough for the name and the NUL.
pub unsafe fn put_name(out: *mut c_void, name: &str) -> Result<(), Status> {
    let out = required(out)?.cast::<u8>();
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe {
        out.copy_from_nonoverlapping(name.as_ptr(), name.len());
        out.add(name.len()).write(0);
    }
    Ok(())
}

/// Copies `found` to the buffer `*value`. If `*value` is NULL, a buffer is first allocated with `malloc`, one byte
/// larger than the data.
///
/// # Safety
/// `value` is NULL, or points to NULL or to a large enough buffer.
pub unsafe fn put_or_allocate(value: *mut *mut c_void, len: *mut usize, found: &ClientValue) -> Result<(), Status> {
    let (value, len) = (required(value)?, required(len)?);
    // SAFETY: the buffer is the caller's, which is large enough, or was just allocated with the required size.
    unsafe {
        if value.read().is_null() {
            value.write(libc::malloc(found.bytes.len() + 1));
        }
        if value.read().is_null() {
            return Err(Status::NoMemory);
        }
        put(value.read(), len, &found.bytes)
    }
}

/// Stores the type of a value.
///
/// # Safety
/// `out` is NULL or writable.
pub unsafe fn put_type(out: *mut confdb_value_types_t, kind: Type) -> Result<(), Status> {
    // SAFETY: the pointer is not NULL, the C enum has 32 bits, and `Type` uses its numbering.
    required(out).map(|out| unsafe { out.cast::<u32>().write(kind as u32) })
}
