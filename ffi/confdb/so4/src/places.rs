//! What programs pass and where they want their answers: texts, and places for names, values and types.

use std::ffi::{c_char, c_void, CStr};

use evensong_confdb::types::*;
use evensong_confdb::{Seen, Type};
use evensong_proto::Status;
use evensong_runtime::arguments::needed;

/// A text that a program passes.
///
/// # Safety
/// NULL, or a text that ends with a NUL.
pub unsafe fn text<'a>(start: *const c_char) -> Result<&'a [u8], Status> {
    // SAFETY: not NULL, and the caller's promise.
    needed(start.cast_mut()).map(|start| unsafe { CStr::from_ptr(start) }.to_bytes())
}

/// Writes bytes and their number; a name gets a NUL behind it.
///
/// # Safety
/// There is room for them.
pub unsafe fn put(place: *mut c_void, len: *mut usize, bytes: &[u8]) -> Result<(), Status> {
    let (place, len) = (needed(place)?.cast::<u8>(), needed(len)?);
    // SAFETY: the caller's promise.
    unsafe {
        place.copy_from_nonoverlapping(bytes.as_ptr(), bytes.len());
        len.write(bytes.len());
    }
    Ok(())
}

/// Writes the name of a key, and a NUL behind it.
///
/// # Safety
/// There is room for them.
pub unsafe fn put_name(place: *mut c_void, name: &str) -> Result<(), Status> {
    let place = needed(place)?.cast::<u8>();
    // SAFETY: the caller's promise.
    unsafe {
        place.copy_from_nonoverlapping(name.as_ptr(), name.len());
        place.add(name.len()).write(0);
    }
    Ok(())
}

/// Writes a value where the program has room, or into memory from `malloc` with room for one byte more, where it
/// has none.
///
/// # Safety
/// `value` is NULL or leads to NULL or to enough room.
pub unsafe fn put_anywhere(value: *mut *mut c_void, len: *mut usize, seen: &Seen) -> Result<(), Status> {
    let (value, len) = (needed(value)?, needed(len)?);
    // SAFETY: the caller's promise; `malloc` gives what it is asked for.
    unsafe {
        if value.read().is_null() {
            value.write(libc::malloc(seen.bytes.len() + 1));
        }
        if value.read().is_null() {
            return Err(Status::NoMemory);
        }
        put(value.read(), len, &seen.bytes)
    }
}

/// Writes the type of a value.
///
/// # Safety
/// NULL or writable.
pub unsafe fn put_type(place: *mut confdb_value_types_t, kind: Type) -> Result<(), Status> {
    // SAFETY: not NULL, and as wide as the enum, whose numbers these are.
    needed(place).map(|place| unsafe { place.cast::<u32>().write(kind as u32) })
}
