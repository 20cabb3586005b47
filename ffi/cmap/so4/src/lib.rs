//! The C entry points of `libcmap.so.4`, the configuration map library.
//!
//! Pointer rules: each pointer argument is NULL or points to a valid value of its type for the duration of the call,
//! and output pointers are writable. Names are NUL-terminated. NULL in place of a required pointer gives
//! `CS_ERR_INVALID_PARAM`. After a call returns, the library keeps no pointers except context pointers and the
//! callbacks and user data of trackers.
//!
//! Each function validates and converts its arguments and calls a safe function, with panics caught and thread
//! cancellation disabled. `cmap_dispatch` is the exception; see `evensong_runtime::dispatch`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are at the top of this file")]

// Exports `cs_strerror` and the error code conversions.
extern crate evensong_corosync_common;

mod arguments;
mod calls;
mod notice;
pub mod types;

use std::ffi::{c_char, c_int, c_void, CStr};
use std::mem::MaybeUninit;
use std::sync::atomic::Ordering;

use evensong_proto::cmap::Request;
use evensong_proto::{Status, Value};
use evensong_runtime::arguments::{output, required, store, to_result};
use evensong_runtime::control::{dispatch, Instance, FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};

use arguments::{key, status};
use notice::{Cmap, Tracker};
use types::*;

/// Connects to the configuration map.
///
/// Stores a new connection handle in `handle`; close it with `cmap_finalize`. The map holds the
/// local daemon's configuration and runtime state as typed keys. It is neither replicated nor
/// saved. For statistics, use `cmap_initialize_map`.
///
/// # Errors
///
/// - `CS_ERR_LIBRARY`: The daemon is not running.
/// - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
/// - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
#[no_mangle]
pub unsafe extern "C" fn cmap_initialize(handle: *mut cmap_handle_t) -> cs_error_t {
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(handle, || calls::initialize(0)) })
}

/// Connects to the configuration map or the statistics map.
///
/// Works like `cmap_initialize` for the given `map`. The statistics map is read-only, except that
/// setting a key under `stats.clear` resets counters.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: `map` is unknown.
/// - `CS_ERR_LIBRARY`: The daemon is not running.
/// - `CS_ERR_ACCESS`: The user may not connect; see `uidgid` in corosync.conf(5).
/// - `CS_ERR_NO_RESOURCES`: The daemon has reached its connection limit.
#[no_mangle]
pub unsafe extern "C" fn cmap_initialize_map(handle: *mut cmap_handle_t, map: MaybeUninit<cmap_map_t>) -> cs_error_t {
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable. C arguments are always initialized.
    status(|| unsafe { output(handle, || calls::initialize(number(map))) })
}

/// Closes a connection to a map.
///
/// Invalidates the handle, its descriptor, its iterators and its trackers. Keys that it has set
/// remain in the map.
#[no_mangle]
pub extern "C" fn cmap_finalize(handle: cmap_handle_t) -> cs_error_t {
    status(|| to_result(Instance::<Cmap>::finalize(handle)))
}

/// Gets a file descriptor to poll for events.
///
/// Stores in `fd` a descriptor for poll(2), which is readable while events are pending for
/// `cmap_dispatch` or the connection is lost. It belongs to the handle: do not read from it or
/// close it.
#[no_mangle]
pub unsafe extern "C" fn cmap_fd_get(handle: cmap_handle_t, fd: *mut c_int) -> cs_error_t {
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(fd, || Ok(Instance::<Cmap>::get(handle)?.connection.fd())) })
}

/// Delivers pending events to their callbacks.
///
/// Runs the callbacks given to `cmap_track_add` in the calling thread. `dispatch_types` selects how
/// many events are delivered and whether the call blocks. In an event loop, poll the descriptor
/// from `cmap_fd_get` and use `CS_DISPATCH_ALL`.
///
/// A callback may call any function of this library, including `cmap_finalize`.
///
/// # Errors
///
/// - `CS_ERR_TRY_AGAIN`: The call was to deliver one event without blocking, and none is pending.
/// - `CS_ERR_LIBRARY`: The connection is lost. Finalize the handle and connect again.
#[no_mangle]
pub extern "C-unwind" fn cmap_dispatch(
    handle: cmap_handle_t,
    dispatch_types: MaybeUninit<cs_dispatch_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let flags = unsafe { number(dispatch_types) };
    // SAFETY: the dispatch loop keeps the callback's arguments valid until the closure returns.
    cs_error_t::from_status(dispatch::<Cmap>(handle, flags, FINALIZED, |notice| unsafe { notice.run(handle) }))
}

/// Gets the context pointer of a handle.
///
/// Stores in `context` the pointer last set for the handle, or NULL if there is none; see
/// `cmap_context_set`.
#[no_mangle]
pub unsafe extern "C" fn cmap_context_get(handle: cmap_handle_t, context: *mut *const c_void) -> cs_error_t {
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe {
        output(context, || Ok(Instance::<Cmap>::get(handle)?.context.load(Ordering::Relaxed).cast_const()))
    })
}

/// Sets the context pointer of a handle.
///
/// Associates `context` with the handle, so that callbacks can find the application's state with
/// `cmap_context_get`. The library never dereferences or frees it.
#[no_mangle]
pub extern "C" fn cmap_context_set(handle: cmap_handle_t, context: *const c_void) -> cs_error_t {
    status(|| {
        Instance::<Cmap>::get(handle)?.context.store(context.cast_mut(), Ordering::Relaxed);
        Ok(())
    })
}

/// Stores a value of any type in a key.
///
/// Creates `key_name` on the local node, or replaces its value and type, with the `value_len` bytes
/// at `value`. Trackers added with `cmap_track_add` are notified unless the value is unchanged.
///
/// For a number, `value_len` must be the size of `type`. For a string, it may exclude the
/// terminating NUL, and a shorter length truncates the string.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: `type` is unknown, the length does not match it or exceeds 16384
///   bytes, or a string contains a NUL before its last byte.
/// - `CS_ERR_TOO_BIG`: The length is about 1 MiB or more. This is checked before the other errors
///   of type and length.
/// - `CS_ERR_ACCESS`: The key is read-only.
/// - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
/// - `CS_ERR_NO_MEMORY`: The map is full.
#[no_mangle]
pub unsafe extern "C" fn cmap_set(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *const c_void,
    value_len: usize,
    r#type: MaybeUninit<cmap_value_types_t>,
) -> cs_error_t {
    status(|| {
        if value.is_null() {
            return Err(Status::InvalidParam);
        }
        // SAFETY: `key` rejects NULL, and any other name is NUL-terminated.
        let key = unsafe { key(key_name) }?;
        Instance::<Cmap>::get(handle)?;
        // SAFETY: the client guarantees `value_len` readable bytes at `value`. C arguments are always initialized.
        let (kind, bytes) = unsafe { (number(r#type), std::slice::from_raw_parts(value.cast(), value_len)) };
        to_result(calls::set(handle, key, kind, bytes))
    })
}

/// Sets a key to a value that needs no validation.
///
/// # Safety
/// `key_name` is NULL or a NUL-terminated string.
unsafe fn set(handle: cmap_handle_t, key_name: *const c_char, value: Value) -> cs_error_t {
    // SAFETY: `key` rejects NULL, and any other name is NUL-terminated.
    status(|| unsafe { to_result(calls::execute(handle, Request::Set { key: key(key_name)?, value })) })
}

/// Stores a signed 8-bit integer in a key.
///
/// Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_INT8`: `key_name` is created, or its
/// value and type are replaced.
///
/// # Errors
///
/// - `CS_ERR_ACCESS`: The key is read-only.
/// - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
/// - `CS_ERR_NO_MEMORY`: The map is full.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_int8(handle: cmap_handle_t, key_name: *const c_char, value: i8) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { set(handle, key_name, Value::I8(value)) }
}

/// Stores an unsigned 8-bit integer in a key.
///
/// Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_UINT8`: `key_name` is created, or its
/// value and type are replaced.
///
/// # Errors
///
/// - `CS_ERR_ACCESS`: The key is read-only.
/// - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
/// - `CS_ERR_NO_MEMORY`: The map is full.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_uint8(handle: cmap_handle_t, key_name: *const c_char, value: u8) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { set(handle, key_name, Value::U8(value)) }
}

/// Stores a signed 16-bit integer in a key.
///
/// Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_INT16`: `key_name` is created, or its
/// value and type are replaced.
///
/// # Errors
///
/// - `CS_ERR_ACCESS`: The key is read-only.
/// - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
/// - `CS_ERR_NO_MEMORY`: The map is full.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_int16(handle: cmap_handle_t, key_name: *const c_char, value: i16) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { set(handle, key_name, Value::I16(value)) }
}

/// Stores an unsigned 16-bit integer in a key.
///
/// Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_UINT16`: `key_name` is created, or
/// its value and type are replaced.
///
/// # Errors
///
/// - `CS_ERR_ACCESS`: The key is read-only.
/// - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
/// - `CS_ERR_NO_MEMORY`: The map is full.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_uint16(handle: cmap_handle_t, key_name: *const c_char, value: u16) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { set(handle, key_name, Value::U16(value)) }
}

/// Stores a signed 32-bit integer in a key.
///
/// Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_INT32`: `key_name` is created, or its
/// value and type are replaced.
///
/// # Errors
///
/// - `CS_ERR_ACCESS`: The key is read-only.
/// - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
/// - `CS_ERR_NO_MEMORY`: The map is full.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_int32(handle: cmap_handle_t, key_name: *const c_char, value: i32) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { set(handle, key_name, Value::I32(value)) }
}

/// Stores an unsigned 32-bit integer in a key.
///
/// Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_UINT32`: `key_name` is created, or
/// its value and type are replaced.
///
/// # Errors
///
/// - `CS_ERR_ACCESS`: The key is read-only.
/// - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
/// - `CS_ERR_NO_MEMORY`: The map is full.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_uint32(handle: cmap_handle_t, key_name: *const c_char, value: u32) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { set(handle, key_name, Value::U32(value)) }
}

/// Stores a signed 64-bit integer in a key.
///
/// Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_INT64`: `key_name` is created, or its
/// value and type are replaced.
///
/// # Errors
///
/// - `CS_ERR_ACCESS`: The key is read-only.
/// - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
/// - `CS_ERR_NO_MEMORY`: The map is full.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_int64(handle: cmap_handle_t, key_name: *const c_char, value: i64) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { set(handle, key_name, Value::I64(value)) }
}

/// Stores an unsigned 64-bit integer in a key.
///
/// Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_UINT64`: `key_name` is created, or
/// its value and type are replaced.
///
/// # Errors
///
/// - `CS_ERR_ACCESS`: The key is read-only.
/// - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
/// - `CS_ERR_NO_MEMORY`: The map is full.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_uint64(handle: cmap_handle_t, key_name: *const c_char, value: u64) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { set(handle, key_name, Value::U64(value)) }
}

/// Stores a float in a key.
///
/// Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_FLOAT`: `key_name` is created, or its
/// value and type are replaced.
///
/// # Errors
///
/// - `CS_ERR_ACCESS`: The key is read-only.
/// - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
/// - `CS_ERR_NO_MEMORY`: The map is full.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_float(handle: cmap_handle_t, key_name: *const c_char, value: f32) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { set(handle, key_name, Value::Float(value.to_bits())) }
}

/// Stores a double in a key.
///
/// Calls `cmap_set` with `value` and the type `CMAP_VALUETYPE_DOUBLE`: `key_name` is created, or
/// its value and type are replaced.
///
/// # Errors
///
/// - `CS_ERR_ACCESS`: The key is read-only.
/// - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
/// - `CS_ERR_NO_MEMORY`: The map is full.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_double(handle: cmap_handle_t, key_name: *const c_char, value: f64) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { set(handle, key_name, Value::Double(value.to_bits())) }
}

/// Stores a string in a key.
///
/// Calls `cmap_set` with the NUL-terminated `value` and the type `CMAP_VALUETYPE_STRING`:
/// `key_name` is created, or its value and type are replaced.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: The string is longer than 16384 bytes.
/// - `CS_ERR_ACCESS`: The key is read-only.
/// - `CS_ERR_NAME_TOO_LONG`: The name is not 3 to 255 letters, digits or characters of `._-/:`.
/// - `CS_ERR_NO_MEMORY`: The map is full.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_string(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *const c_char,
) -> cs_error_t {
    if value.is_null() {
        return cs_error_t::CS_ERR_INVALID_PARAM;
    }
    // SAFETY: the pointer is not NULL, so it is a NUL-terminated string.
    let len = unsafe { libc::strlen(value) };
    // SAFETY: `value` has `len` readable bytes, and the client passes a valid key name.
    unsafe {
        cmap_set(handle, key_name, value.cast(), len, MaybeUninit::new(cmap_value_types_t::CMAP_VALUETYPE_STRING))
    }
}

/// Deletes a key.
///
/// Removes `key_name` from the local node's map and notifies its trackers. Other keys that begin
/// with this name remain; find them with `cmap_iter_init`.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_ACCESS`: The key is read-only.
#[no_mangle]
pub unsafe extern "C" fn cmap_delete(handle: cmap_handle_t, key_name: *const c_char) -> cs_error_t {
    // SAFETY: `key` rejects NULL, and any other name is NUL-terminated.
    status(|| unsafe { to_result(calls::execute(handle, Request::Delete { key: key(key_name)? })) })
}

/// Gets the value, length and type of a key.
///
/// Copies the value of `key_name` to `value` and stores its type in `type`. `value_len` holds the
/// size of the buffer on entry, and the length of the value on return, including a string's
/// terminating NUL.
///
/// Outputs that are not needed may be NULL. To size a buffer, call the function with a NULL `value`
/// first. A buffer of size 0 is treated like a NULL `value`.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_INVALID_PARAM`: The buffer is too small, or `value` is given without `value_len`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *mut c_void,
    value_len: *mut usize,
    r#type: *mut cmap_value_types_t,
) -> cs_error_t {
    status(|| {
        // SAFETY: `key` rejects NULL, and any other name is NUL-terminated.
        let key = unsafe { key(key_name) }?;
        if !value.is_null() && value_len.is_null() {
            return Err(Status::InvalidParam);
        }
        let found = calls::get(handle, key)?;
        let bytes = found.c_bytes();
        // SAFETY: each output pointer is NULL or writable, and `value` has the size that the client stated.
        unsafe {
            // A buffer of size 0 is treated like a NULL buffer.
            if !value.is_null() && *value_len != 0 {
                if *value_len < bytes.len() {
                    return Err(Status::InvalidParam);
                }
                value.cast::<u8>().copy_from_nonoverlapping(bytes.as_ptr(), bytes.len());
            }
            store(value_len, bytes.len());
            store(r#type.cast(), notice::kind(found.kind()));
        }
        Ok(())
    })
}

/// Reads a numeric key that must have the type `kind`.
///
/// # Safety
/// `name` is NULL or a NUL-terminated string. `out` is NULL or writable.
unsafe fn get<T>(handle: cmap_handle_t, name: *const c_char, out: *mut T, kind: cmap_value_types_t) -> cs_error_t {
    status(|| {
        // SAFETY: `key` rejects NULL, and any other name is NUL-terminated.
        let (key, out) = (unsafe { key(name) }?, required(out)?);
        let bytes = calls::get_as(handle, key, kind as u8)?;
        assert_eq!(bytes.len(), size_of::<T>(), "the C type must match the key type");
        // SAFETY: `out` is writable, and the assertion above has checked the size.
        unsafe { out.cast::<u8>().copy_from_nonoverlapping(bytes.as_ptr(), bytes.len()) };
        Ok(())
    })
}

/// Gets a signed 8-bit integer from a key.
///
/// Stores the value of `key_name` in `i8`. `cmap_set_int8` writes such keys, and `cmap_get` reads
/// keys of any type.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_INT8`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_int8(handle: cmap_handle_t, key_name: *const c_char, i8: *mut i8) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { get(handle, key_name, i8, cmap_value_types_t::CMAP_VALUETYPE_INT8) }
}

/// Gets an unsigned 8-bit integer from a key.
///
/// Stores the value of `key_name` in `u8`. `cmap_set_uint8` writes such keys, and `cmap_get` reads
/// keys of any type.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_UINT8`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_uint8(handle: cmap_handle_t, key_name: *const c_char, u8: *mut u8) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { get(handle, key_name, u8, cmap_value_types_t::CMAP_VALUETYPE_UINT8) }
}

/// Gets a signed 16-bit integer from a key.
///
/// Stores the value of `key_name` in `i16`. `cmap_set_int16` writes such keys, and `cmap_get` reads
/// keys of any type.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_INT16`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_int16(handle: cmap_handle_t, key_name: *const c_char, i16: *mut i16) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { get(handle, key_name, i16, cmap_value_types_t::CMAP_VALUETYPE_INT16) }
}

/// Gets an unsigned 16-bit integer from a key.
///
/// Stores the value of `key_name` in `u16`. `cmap_set_uint16` writes such keys, and `cmap_get`
/// reads keys of any type.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_UINT16`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_uint16(handle: cmap_handle_t, key_name: *const c_char, u16: *mut u16) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { get(handle, key_name, u16, cmap_value_types_t::CMAP_VALUETYPE_UINT16) }
}

/// Gets a signed 32-bit integer from a key.
///
/// Stores the value of `key_name` in `i32`. `cmap_set_int32` writes such keys, and `cmap_get` reads
/// keys of any type.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_INT32`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_int32(handle: cmap_handle_t, key_name: *const c_char, i32: *mut i32) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { get(handle, key_name, i32, cmap_value_types_t::CMAP_VALUETYPE_INT32) }
}

/// Gets an unsigned 32-bit integer from a key.
///
/// Stores the value of `key_name` in `u32`. `cmap_set_uint32` writes such keys, and `cmap_get`
/// reads keys of any type.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_UINT32`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_uint32(handle: cmap_handle_t, key_name: *const c_char, u32: *mut u32) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { get(handle, key_name, u32, cmap_value_types_t::CMAP_VALUETYPE_UINT32) }
}

/// Gets a signed 64-bit integer from a key.
///
/// Stores the value of `key_name` in `i64`. `cmap_set_int64` writes such keys, and `cmap_get` reads
/// keys of any type.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_INT64`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_int64(handle: cmap_handle_t, key_name: *const c_char, i64: *mut i64) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { get(handle, key_name, i64, cmap_value_types_t::CMAP_VALUETYPE_INT64) }
}

/// Gets an unsigned 64-bit integer from a key.
///
/// Stores the value of `key_name` in `u64`. `cmap_set_uint64` writes such keys, and `cmap_get`
/// reads keys of any type.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_UINT64`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_uint64(handle: cmap_handle_t, key_name: *const c_char, u64: *mut u64) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { get(handle, key_name, u64, cmap_value_types_t::CMAP_VALUETYPE_UINT64) }
}

/// Gets a float from a key.
///
/// Stores the value of `key_name` in `flt`. `cmap_set_float` writes such keys, and `cmap_get` reads
/// keys of any type.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_FLOAT`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_float(handle: cmap_handle_t, key_name: *const c_char, flt: *mut f32) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { get(handle, key_name, flt, cmap_value_types_t::CMAP_VALUETYPE_FLOAT) }
}

/// Gets a double from a key.
///
/// Stores the value of `key_name` in `dbl`. `cmap_set_double` writes such keys, and `cmap_get`
/// reads keys of any type.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_DOUBLE`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_double(handle: cmap_handle_t, key_name: *const c_char, dbl: *mut f64) -> cs_error_t {
    // SAFETY: the caller guarantees that the pointers are valid.
    unsafe { get(handle, key_name, dbl, cmap_value_types_t::CMAP_VALUETYPE_DOUBLE) }
}

/// Gets a string from a key.
///
/// Stores a NUL-terminated copy of the value of `key_name` in `str`. The caller must `free` it.
/// `cmap_set_string` writes such keys, and `cmap_get` reads keys of any type.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_INVALID_PARAM`: The key's type is not `CMAP_VALUETYPE_STRING`.
/// - `CS_ERR_NO_MEMORY`: The copy could not be allocated.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_string(
    handle: cmap_handle_t,
    key_name: *const c_char,
    str: *mut *mut c_char,
) -> cs_error_t {
    status(|| {
        // SAFETY: `key` rejects NULL, and any other name is NUL-terminated.
        let (key, out) = (unsafe { key(key_name) }?, required(str)?);
        let text = calls::get_as(handle, key, cmap_value_types_t::CMAP_VALUETYPE_STRING as u8)?;
        // SAFETY: the allocation has the size of the string, and is filled before the client receives it.
        unsafe {
            let memory = libc::malloc(text.len());
            if memory.is_null() {
                return Err(Status::NoMemory);
            }
            memory.cast::<u8>().copy_from_nonoverlapping(text.as_ptr(), text.len());
            out.write(memory.cast());
        }
        Ok(())
    })
}

/// Increments an integer key.
///
/// Atomically adds 1 to `key_name`, which keeps its type and wraps on overflow. `cmap_dec` is the
/// inverse.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_INVALID_PARAM`: The value is not an integer.
/// - `CS_ERR_ACCESS`: The key is read-only.
#[no_mangle]
pub unsafe extern "C" fn cmap_inc(handle: cmap_handle_t, key_name: *const c_char) -> cs_error_t {
    // SAFETY: `key` rejects NULL, and any other name is NUL-terminated.
    status(|| unsafe { to_result(calls::execute(handle, Request::Adjust { key: key(key_name)?, step: 1 })) })
}

/// Decrements an integer key.
///
/// Atomically subtracts 1 from `key_name`, which keeps its type and wraps on underflow. `cmap_inc`
/// is the inverse.
///
/// # Errors
///
/// - `CS_ERR_NOT_EXIST`: There is no such key.
/// - `CS_ERR_INVALID_PARAM`: The value is not an integer.
/// - `CS_ERR_ACCESS`: The key is read-only.
#[no_mangle]
pub unsafe extern "C" fn cmap_dec(handle: cmap_handle_t, key_name: *const c_char) -> cs_error_t {
    // SAFETY: `key` rejects NULL, and any other name is NUL-terminated.
    status(|| unsafe { to_result(calls::execute(handle, Request::Adjust { key: key(key_name)?, step: -1 })) })
}

/// Starts an iteration over keys.
///
/// Stores in `cmap_iter_handle` an iterator over the keys that begin with `prefix`, or over all
/// keys if that is NULL. Read it with `cmap_iter_next` and release it with `cmap_iter_finalize`.
///
/// Keys are returned in name order. The iterator is not a snapshot: keys may be added and deleted
/// while it is open.
///
/// # Errors
///
/// - `CS_ERR_NO_RESOURCES`: The connection already has 4096 iterators.
#[no_mangle]
pub unsafe extern "C" fn cmap_iter_init(
    handle: cmap_handle_t,
    prefix: *const c_char,
    cmap_iter_handle: *mut cmap_iter_handle_t,
) -> cs_error_t {
    status(|| {
        let out = required(cmap_iter_handle)?;
        let prefix = match prefix.is_null() {
            true => &[],
            // SAFETY: the pointer is not NULL, so it is a NUL-terminated string.
            false => unsafe { CStr::from_ptr(prefix) }.to_bytes(),
        };
        // SAFETY: checked for NULL above.
        unsafe { output(out, || calls::iterate(handle, prefix)) }
    })
}

/// Gets the next key of an iteration.
///
/// Advances `iter_handle` and copies the key's name to `key_name`, which must hold
/// `CMAP_KEYNAME_MAXLEN` + 1 bytes. Unless they are NULL, `value_len` and `type` receive the length
/// and type of the value. Read the value with `cmap_get`.
///
/// # Errors
///
/// - `CS_ERR_NO_SECTIONS`: There are no more keys.
#[no_mangle]
pub unsafe extern "C" fn cmap_iter_next(
    handle: cmap_handle_t,
    iter_handle: cmap_iter_handle_t,
    key_name: *mut c_char,
    value_len: *mut usize,
    r#type: *mut cmap_value_types_t,
) -> cs_error_t {
    status(|| {
        let out = required(key_name)?.cast::<u8>();
        let (key, value) = calls::next(handle, iter_handle)?;
        // SAFETY: the client's buffer must hold the longest key name and its NUL. The other outputs are NULL or
        // writable.
        unsafe {
            out.copy_from_nonoverlapping(key.as_ptr(), key.len());
            out.add(key.len()).write(0);
            store(value_len, value.c_bytes().len());
            store(r#type.cast(), notice::kind(value.kind()));
        }
        Ok(())
    })
}

/// Ends an iteration over keys.
///
/// Releases `iter_handle`, an iterator from `cmap_iter_init`. It need not have reached its end.
#[no_mangle]
pub extern "C" fn cmap_iter_finalize(handle: cmap_handle_t, iter_handle: cmap_iter_handle_t) -> cs_error_t {
    status(|| to_result(calls::execute(handle, Request::IterationEnd { iteration: iter_handle })))
}

/// Subscribes to changes of a key or prefix.
///
/// `cmap_dispatch` calls `notify_fn` with `user_data` for each change of `key_name` that matches
/// `track_type`, a bitwise OR of `CMAP_TRACK_*`. The key need not exist, and NULL is treated as an
/// empty string. `cmap_track_handle` receives the handle for `cmap_track_delete`.
///
/// Counters in the statistics map are checked for changes every 1.5 seconds.
///
/// # Errors
///
/// - `CS_ERR_INVALID_PARAM`: `notify_fn` is NULL, or `track_type` has unknown bits.
/// - `CS_ERR_NOT_SUPPORTED`: A prefix of the statistics map is tracked without both
///   `CMAP_TRACK_ADD` and `CMAP_TRACK_DELETE`.
/// - `CS_ERR_NO_RESOURCES`: The connection already has 4096 trackers, or the node has 131,072.
#[no_mangle]
pub unsafe extern "C" fn cmap_track_add(
    handle: cmap_handle_t,
    key_name: *const c_char,
    track_type: i32,
    notify_fn: cmap_notify_fn_t,
    user_data: *mut c_void,
    cmap_track_handle: *mut cmap_track_handle_t,
) -> cs_error_t {
    status(|| {
        let out = required(cmap_track_handle)?;
        if notify_fn.is_none() {
            return Err(Status::InvalidParam);
        }
        // Report an invalid handle before an invalid name, as corosync does.
        Instance::<Cmap>::get(handle)?;
        let key = match key_name.is_null() {
            true => String::new(),
            // SAFETY: the pointer is not NULL, so it is a NUL-terminated string.
            false => unsafe { key(key_name) }?,
        };
        let tracker = Tracker { notify: notify_fn, user_data };
        // SAFETY: checked for NULL above.
        unsafe { output(out, || notice::track(handle, key, track_type as u32, tracker)) }
    })
}

/// Unsubscribes from changes of a key or prefix.
///
/// Removes `track_handle`, a tracker from `cmap_track_add`, and discards its pending notifications.
#[no_mangle]
pub extern "C" fn cmap_track_delete(handle: cmap_handle_t, track_handle: cmap_track_handle_t) -> cs_error_t {
    status(|| to_result(notice::untrack(handle, track_handle)))
}

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
