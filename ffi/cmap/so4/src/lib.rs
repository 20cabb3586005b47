//! `libcmap.so.4`: the configuration map, entry points only.
//!
//! Rules for pointers, which a function repeats only where it differs: a pointer is NULL or leads
//! to what its type says, readable and, where the function answers through it, writable, for
//! the time of the call; names end with a NUL. NULL is refused with `CS_ERR_INVALID_PARAM` where an
//! answer or an argument is needed. Nothing is kept after the call returns but contexts and the
//! functions of trackers.
//!
//! Functions check, convert and call one safe function, all inside the guard; `cmap_dispatch` is
//! the exception, see `evensong_runtime::dispatch`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in the head of this file")]

mod arguments;
mod calls;
mod notice;
pub mod types;

use std::ffi::{c_char, c_int, c_void, CStr};
use std::mem::MaybeUninit;
use std::sync::atomic::Ordering;

use evensong_proto::cmap::Request;
use evensong_proto::{Status, Value};
use evensong_runtime::arguments::{answer, done, needed, store};
use evensong_runtime::control::{dispatch, Instance, FINALIZED};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};

use arguments::{key, status};
use notice::{Cmap, Tracker};
use types::*;

/// Connects to the daemon's configuration map and stores the new handle.
#[no_mangle]
pub unsafe extern "C" fn cmap_initialize(handle: *mut cmap_handle_t) -> cs_error_t {
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe { answer(handle, || calls::initialize(0)) })
}

/// Connects to the given map of the daemon and stores the new handle.
#[no_mangle]
pub unsafe extern "C" fn cmap_initialize_map(handle: *mut cmap_handle_t, map: MaybeUninit<cmap_map_t>) -> cs_error_t {
    // SAFETY: NULL is refused, else writable; arguments of a C call are initialized.
    status(|| unsafe { answer(handle, || calls::initialize(number(map))) })
}

/// Closes the connection and invalidates the handle, its iterators and its trackers.
#[no_mangle]
pub extern "C" fn cmap_finalize(handle: cmap_handle_t) -> cs_error_t {
    status(|| done(Instance::<Cmap>::finalize(handle)))
}

/// Gets a descriptor for `poll`, which is readable while events are pending for `cmap_dispatch` or
/// the connection is lost. Do not read from it or close it.
#[no_mangle]
pub unsafe extern "C" fn cmap_fd_get(handle: cmap_handle_t, fd: *mut c_int) -> cs_error_t {
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe { answer(fd, || Ok(Instance::<Cmap>::get(handle)?.connection.fd())) })
}

/// Runs the callbacks for pending events in the calling thread. `dispatch_types` selects how many
/// events are delivered and whether the call blocks. A callback may call any function of this
/// library, including `cmap_finalize`.
#[no_mangle]
pub extern "C-unwind" fn cmap_dispatch(
    handle: cmap_handle_t,
    dispatch_types: MaybeUninit<cs_dispatch_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let flags = unsafe { number(dispatch_types) };
    // SAFETY: the pointers in a call are valid until the closure returns.
    cs_error_t::from_status(dispatch::<Cmap>(handle, flags, FINALIZED, |notice| unsafe { notice.run(handle) }))
}

/// Gets the handle's context pointer.
#[no_mangle]
pub unsafe extern "C" fn cmap_context_get(handle: cmap_handle_t, context: *mut *const c_void) -> cs_error_t {
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe {
        answer(context, || Ok(Instance::<Cmap>::get(handle)?.context.load(Ordering::Relaxed).cast_const()))
    })
}

/// Sets the handle's context pointer. The library never dereferences it.
#[no_mangle]
pub extern "C" fn cmap_context_set(handle: cmap_handle_t, context: *const c_void) -> cs_error_t {
    status(|| {
        Instance::<Cmap>::get(handle)?.context.store(context.cast_mut(), Ordering::Relaxed);
        Ok(())
    })
}

/// Creates or updates a key. The length must match the type. A string's length may exclude the
/// terminating NUL; a shorter length truncates the string.
///
/// Returns `CS_ERR_ACCESS` if the key is read-only.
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
        // SAFETY: NULL is refused inside.
        let key = unsafe { key(key_name) }?;
        Instance::<Cmap>::get(handle)?;
        // SAFETY: readable memory of that length; arguments of a C call are initialized.
        let value = unsafe { calls::value(number(r#type), std::slice::from_raw_parts(value.cast(), value_len)) }?;
        done(calls::tell(handle, Request::Set { key, value }))
    })
}

/// Sets a key to a value that needs no check.
///
/// # Safety
/// A name.
unsafe fn set(handle: cmap_handle_t, key_name: *const c_char, value: Value) -> cs_error_t {
    // SAFETY: NULL is refused inside.
    status(|| unsafe { done(calls::tell(handle, Request::Set { key: key(key_name)?, value })) })
}

/// Creates or updates a key with a value of this type; see `cmap_set`.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_int8(handle: cmap_handle_t, key_name: *const c_char, value: i8) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { set(handle, key_name, Value::I8(value)) }
}

/// Creates or updates a key with a value of this type; see `cmap_set`.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_uint8(handle: cmap_handle_t, key_name: *const c_char, value: u8) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { set(handle, key_name, Value::U8(value)) }
}

/// Creates or updates a key with a value of this type; see `cmap_set`.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_int16(handle: cmap_handle_t, key_name: *const c_char, value: i16) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { set(handle, key_name, Value::I16(value)) }
}

/// Creates or updates a key with a value of this type; see `cmap_set`.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_uint16(handle: cmap_handle_t, key_name: *const c_char, value: u16) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { set(handle, key_name, Value::U16(value)) }
}

/// Creates or updates a key with a value of this type; see `cmap_set`.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_int32(handle: cmap_handle_t, key_name: *const c_char, value: i32) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { set(handle, key_name, Value::I32(value)) }
}

/// Creates or updates a key with a value of this type; see `cmap_set`.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_uint32(handle: cmap_handle_t, key_name: *const c_char, value: u32) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { set(handle, key_name, Value::U32(value)) }
}

/// Creates or updates a key with a value of this type; see `cmap_set`.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_int64(handle: cmap_handle_t, key_name: *const c_char, value: i64) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { set(handle, key_name, Value::I64(value)) }
}

/// Creates or updates a key with a value of this type; see `cmap_set`.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_uint64(handle: cmap_handle_t, key_name: *const c_char, value: u64) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { set(handle, key_name, Value::U64(value)) }
}

/// Creates or updates a key with a value of this type; see `cmap_set`.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_float(handle: cmap_handle_t, key_name: *const c_char, value: f32) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { set(handle, key_name, Value::Float(value.to_bits())) }
}

/// Creates or updates a key with a value of this type; see `cmap_set`.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_double(handle: cmap_handle_t, key_name: *const c_char, value: f64) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { set(handle, key_name, Value::Double(value.to_bits())) }
}

/// Creates or updates a key with a string value; see `cmap_set`.
#[no_mangle]
pub unsafe extern "C" fn cmap_set_string(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *const c_char,
) -> cs_error_t {
    if value.is_null() {
        return cs_error_t::CS_ERR_INVALID_PARAM;
    }
    // SAFETY: a text that ends with a NUL.
    let len = unsafe { libc::strlen(value) };
    // SAFETY: readable memory of that length; the caller's promise.
    unsafe {
        cmap_set(handle, key_name, value.cast(), len, MaybeUninit::new(cmap_value_types_t::CMAP_VALUETYPE_STRING))
    }
}

/// Deletes a key.
///
/// Returns `CS_ERR_NOT_EXIST` if there is no such key, and `CS_ERR_ACCESS` if it is read-only.
#[no_mangle]
pub unsafe extern "C" fn cmap_delete(handle: cmap_handle_t, key_name: *const c_char) -> cs_error_t {
    // SAFETY: NULL is refused inside.
    status(|| unsafe { done(calls::tell(handle, Request::Delete { key: key(key_name)? })) })
}

/// Gets the value, length and type of a key. Outputs that are not needed may be NULL. If `value` is
/// given, `value_len` holds the buffer size on entry and the value's length on return.
///
/// Returns `CS_ERR_NOT_EXIST` if there is no such key.
#[no_mangle]
pub unsafe extern "C" fn cmap_get(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *mut c_void,
    value_len: *mut usize,
    r#type: *mut cmap_value_types_t,
) -> cs_error_t {
    status(|| {
        // SAFETY: NULL is refused inside.
        let key = unsafe { key(key_name) }?;
        if !value.is_null() && value_len.is_null() {
            return Err(Status::InvalidParam);
        }
        let found = calls::get(handle, key)?;
        let bytes = found.c_bytes();
        // SAFETY: each place is NULL or as large as the program says.
        unsafe {
            // No room at all is the same as no place.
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

/// A number of one type.
///
/// # Safety
/// A name, and a place for a number of that type.
unsafe fn get<T>(handle: cmap_handle_t, name: *const c_char, place: *mut T, kind: cmap_value_types_t) -> cs_error_t {
    status(|| {
        // SAFETY: NULL is refused inside.
        let (key, place) = (unsafe { key(name) }?, needed(place)?);
        let bytes = calls::get_as(handle, key, kind as u8)?;
        assert_eq!(bytes.len(), size_of::<T>(), "each caller names its own type");
        // SAFETY: the place has this length.
        unsafe { place.cast::<u8>().copy_from_nonoverlapping(bytes.as_ptr(), bytes.len()) };
        Ok(())
    })
}

/// Gets the value of a key of this type.
///
/// Returns `CS_ERR_NOT_EXIST` if there is no such key, and `CS_ERR_INVALID_PARAM` if it has another
/// type.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_int8(handle: cmap_handle_t, key_name: *const c_char, i8: *mut i8) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { get(handle, key_name, i8, cmap_value_types_t::CMAP_VALUETYPE_INT8) }
}

/// Gets the value of a key of this type; see `cmap_get_int8`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_uint8(handle: cmap_handle_t, key_name: *const c_char, u8: *mut u8) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { get(handle, key_name, u8, cmap_value_types_t::CMAP_VALUETYPE_UINT8) }
}

/// Gets the value of a key of this type; see `cmap_get_int8`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_int16(handle: cmap_handle_t, key_name: *const c_char, i16: *mut i16) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { get(handle, key_name, i16, cmap_value_types_t::CMAP_VALUETYPE_INT16) }
}

/// Gets the value of a key of this type; see `cmap_get_int8`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_uint16(handle: cmap_handle_t, key_name: *const c_char, u16: *mut u16) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { get(handle, key_name, u16, cmap_value_types_t::CMAP_VALUETYPE_UINT16) }
}

/// Gets the value of a key of this type; see `cmap_get_int8`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_int32(handle: cmap_handle_t, key_name: *const c_char, i32: *mut i32) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { get(handle, key_name, i32, cmap_value_types_t::CMAP_VALUETYPE_INT32) }
}

/// Gets the value of a key of this type; see `cmap_get_int8`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_uint32(handle: cmap_handle_t, key_name: *const c_char, u32: *mut u32) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { get(handle, key_name, u32, cmap_value_types_t::CMAP_VALUETYPE_UINT32) }
}

/// Gets the value of a key of this type; see `cmap_get_int8`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_int64(handle: cmap_handle_t, key_name: *const c_char, i64: *mut i64) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { get(handle, key_name, i64, cmap_value_types_t::CMAP_VALUETYPE_INT64) }
}

/// Gets the value of a key of this type; see `cmap_get_int8`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_uint64(handle: cmap_handle_t, key_name: *const c_char, u64: *mut u64) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { get(handle, key_name, u64, cmap_value_types_t::CMAP_VALUETYPE_UINT64) }
}

/// Gets the value of a key of this type; see `cmap_get_int8`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_float(handle: cmap_handle_t, key_name: *const c_char, flt: *mut f32) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { get(handle, key_name, flt, cmap_value_types_t::CMAP_VALUETYPE_FLOAT) }
}

/// Gets the value of a key of this type; see `cmap_get_int8`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_double(handle: cmap_handle_t, key_name: *const c_char, dbl: *mut f64) -> cs_error_t {
    // SAFETY: the caller's promise.
    unsafe { get(handle, key_name, dbl, cmap_value_types_t::CMAP_VALUETYPE_DOUBLE) }
}

/// Gets a copy of a string value, which the caller must `free`; see `cmap_get_int8`.
#[no_mangle]
pub unsafe extern "C" fn cmap_get_string(
    handle: cmap_handle_t,
    key_name: *const c_char,
    str: *mut *mut c_char,
) -> cs_error_t {
    status(|| {
        // SAFETY: NULL is refused inside.
        let (key, place) = (unsafe { key(key_name) }?, needed(str)?);
        let text = calls::get_as(handle, key, cmap_value_types_t::CMAP_VALUETYPE_STRING as u8)?;
        // SAFETY: memory of this length, filled before anybody sees it.
        unsafe {
            let memory = libc::malloc(text.len());
            if memory.is_null() {
                return Err(Status::NoMemory);
            }
            memory.cast::<u8>().copy_from_nonoverlapping(text.as_ptr(), text.len());
            place.write(memory.cast());
        }
        Ok(())
    })
}

/// Increments an integer key, wrapping on overflow.
#[no_mangle]
pub unsafe extern "C" fn cmap_inc(handle: cmap_handle_t, key_name: *const c_char) -> cs_error_t {
    // SAFETY: NULL is refused inside.
    status(|| unsafe { done(calls::tell(handle, Request::Adjust { key: key(key_name)?, step: 1 })) })
}

/// Decrements an integer key, wrapping on underflow.
#[no_mangle]
pub unsafe extern "C" fn cmap_dec(handle: cmap_handle_t, key_name: *const c_char) -> cs_error_t {
    // SAFETY: NULL is refused inside.
    status(|| unsafe { done(calls::tell(handle, Request::Adjust { key: key(key_name)?, step: -1 })) })
}

/// Starts an ordered iteration over the keys that begin with `prefix`, or over all keys if it is
/// NULL.
#[no_mangle]
pub unsafe extern "C" fn cmap_iter_init(
    handle: cmap_handle_t,
    prefix: *const c_char,
    cmap_iter_handle: *mut cmap_iter_handle_t,
) -> cs_error_t {
    status(|| {
        let place = needed(cmap_iter_handle)?;
        let prefix = match prefix.is_null() {
            true => &[],
            // SAFETY: a text that ends with a NUL.
            false => unsafe { CStr::from_ptr(prefix) }.to_bytes(),
        };
        // SAFETY: writable.
        unsafe { answer(place, || calls::iterate(handle, prefix)) }
    })
}

/// Gets the next key and, optionally, the length and type of its value. `key_name` must hold
/// `CMAP_KEYNAME_MAXLEN` + 1 bytes.
///
/// Returns `CS_ERR_NO_SECTIONS` after the last key.
#[no_mangle]
pub unsafe extern "C" fn cmap_iter_next(
    handle: cmap_handle_t,
    iter_handle: cmap_iter_handle_t,
    key_name: *mut c_char,
    value_len: *mut usize,
    r#type: *mut cmap_value_types_t,
) -> cs_error_t {
    status(|| {
        let place = needed(key_name)?.cast::<u8>();
        let (key, value) = calls::next(handle, iter_handle)?;
        // SAFETY: names of keys are no longer than what there is room for; the others are NULL or
        // writable.
        unsafe {
            place.copy_from_nonoverlapping(key.as_ptr(), key.len());
            place.add(key.len()).write(0);
            store(value_len, value.c_bytes().len());
            store(r#type.cast(), notice::kind(value.kind()));
        }
        Ok(())
    })
}

/// Ends an iteration and invalidates its handle.
#[no_mangle]
pub extern "C" fn cmap_iter_finalize(handle: cmap_handle_t, iter_handle: cmap_iter_handle_t) -> cs_error_t {
    status(|| done(calls::tell(handle, Request::IterationEnd { iteration: iter_handle })))
}

/// Tracks a key: `cmap_dispatch` calls `notify_fn` for each change that matches `track_type`, a
/// bitwise OR of `CMAP_TRACK_*`. A NULL `key_name` is treated as an empty string.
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
        let place = needed(cmap_track_handle)?;
        if notify_fn.is_none() {
            return Err(Status::InvalidParam);
        }
        let key = match key_name.is_null() {
            true => String::new(),
            // SAFETY: not NULL.
            false => unsafe { key(key_name) }?,
        };
        let tracker = Tracker { notify: notify_fn, user_data };
        // SAFETY: writable.
        unsafe { answer(place, || notice::track(handle, key, track_type as u32, tracker)) }
    })
}

/// Removes a tracker and discards its pending notifications.
#[no_mangle]
pub extern "C" fn cmap_track_delete(handle: cmap_handle_t, track_handle: cmap_track_handle_t) -> cs_error_t {
    status(|| done(notice::untrack(handle, track_handle)))
}

#[cfg(not(any(test, feature = "unversioned")))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
