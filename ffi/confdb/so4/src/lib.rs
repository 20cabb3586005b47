//! The C entry points of `libconfdb.so.4`, the object database library of corosync 1. Those for keys are in `keys.rs`.
//! The implementation and the pointer rules are in `ffi/confdb/shared`.
//!
//! As in corosync 1, every failure of the database is `CS_ERR_ACCESS`: a missing object or key, an invalid name, or a
//! value that does not match its type.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/confdb/shared")]

mod arguments;

use std::ffi::{c_char, c_int, c_uint, c_void};
use std::mem::MaybeUninit;
use std::sync::atomic::Ordering;

use evensong_confdb::types::*;
use evensong_confdb::{bytes, handle_of, number_of, ClientValue, Confdb, State, Type, Which};
use evensong_proto::Status;
use evensong_runtime::arguments::{output, required};
use evensong_runtime::control::{dispatch, Instance, FINALIZED_1};
use evensong_types::{cs_dispatch_flags_t, cs_error_t, number};

use arguments::{put, put_name, put_or_allocate, put_type, text};

/// Runs the body of an entry point with panics caught and thread cancellation disabled.
fn status(body: impl FnOnce() -> Result<(), Status>) -> cs_error_t {
    cs_error_t::from_status(evensong_runtime::arguments::status(body))
}

/// Connects to the daemon and stores the new handle. `callbacks` and its members may be NULL.
///
/// Returns `CS_ERR_TRY_AGAIN` if the daemon is not running.
#[no_mangle]
pub unsafe extern "C" fn confdb_initialize(
    handle: *mut confdb_handle_t,
    callbacks: *mut confdb_callbacks_t,
) -> cs_error_t {
    // SAFETY: the client passes NULL or a valid callback structure.
    let state = State::from(unsafe { callbacks.as_ref() }.copied().unwrap_or_default());
    let connect = || {
        let absent = |error| if error == Status::Library { Status::TryAgain } else { error };
        Instance::<Confdb>::initialize(state).map_err(absent)
    };
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(handle, connect) })
}

/// Closes the connection and invalidates the handle.
#[no_mangle]
pub extern "C" fn confdb_finalize(handle: confdb_handle_t) -> cs_error_t {
    cs_error_t::from_status(evensong_runtime::guard(|| Instance::<Confdb>::finalize(handle)))
}

/// Returns `CS_OK` without effect: the configuration file is never written.
#[no_mangle]
pub unsafe extern "C" fn confdb_write(
    handle: confdb_handle_t,
    error_text: *mut c_char,
    errbuf_len: usize,
) -> cs_error_t {
    let _ = (error_text, errbuf_len);
    status(|| Instance::<Confdb>::get(handle).map(|_| ()))
}

/// Reloads the configuration on all nodes. `flush` is ignored.
///
/// Returns `CS_ERR_ACCESS`, with a message in `error_text`, if the file is invalid.
#[no_mangle]
pub unsafe extern "C" fn confdb_reload(
    handle: confdb_handle_t,
    flush: c_int,
    error_text: *mut c_char,
    errbuf_len: usize,
) -> cs_error_t {
    let _ = flush;
    status(|| {
        let result = evensong_confdb::reload(handle);
        if result == Err(Status::Access) && !error_text.is_null() && errbuf_len > 0 {
            let text = b"The configuration was not applied; the daemon's log has the reason";
            let len = text.len().min(errbuf_len - 1);
            // SAFETY: the client's buffer has `errbuf_len` bytes, and `len` is smaller.
            unsafe {
                error_text.cast::<u8>().copy_from_nonoverlapping(text.as_ptr(), len);
                error_text.add(len).write(0);
            }
        }
        result
    })
}

/// Gets a descriptor for `poll`, which is readable while events are pending for `confdb_dispatch`
/// or the connection is lost. Do not read from it or close it.
#[no_mangle]
pub unsafe extern "C" fn confdb_fd_get(handle: confdb_handle_t, fd: *mut c_int) -> cs_error_t {
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(fd, || Ok(Instance::<Confdb>::get(handle)?.connection.fd())) })
}

/// Runs the callbacks for pending events in the calling thread. `dispatch_types` selects how many
/// events are delivered and whether the call blocks. A callback may call any function of this
/// library, including `confdb_finalize`.
#[no_mangle]
pub extern "C-unwind" fn confdb_dispatch(
    handle: confdb_handle_t,
    dispatch_types: MaybeUninit<cs_dispatch_flags_t>,
) -> cs_error_t {
    // SAFETY: arguments of a C call are initialized.
    let flags = unsafe { number(dispatch_types) };
    // SAFETY: the dispatch loop keeps the callback's arguments valid until the closure returns.
    cs_error_t::from_status(dispatch::<Confdb>(handle, flags, FINALIZED_1, |notice| unsafe { notice.run(handle) }))
}

/// Tracks changes to an object's keys and children. `flags` is one of `CONFDB_TRACK_DEPTH_*`.
/// Tracking `OBJECT_PARENT_HANDLE` reports only configuration reloads.
#[no_mangle]
pub extern "C" fn confdb_track_changes(
    handle: confdb_handle_t,
    object_handle: hdb_handle_t,
    flags: c_uint,
) -> cs_error_t {
    status(|| {
        Instance::<Confdb>::get(handle)?;
        // Tracking an invalid object handle succeeds and reports nothing, as in corosync 1.
        number_of(object_handle).map_or(Ok(()), |object| evensong_confdb::track(handle, object, flags))
    })
}

/// Stops all tracking on this handle.
#[no_mangle]
pub extern "C" fn confdb_stop_track_changes(handle: confdb_handle_t) -> cs_error_t {
    status(|| evensong_confdb::untrack(handle))
}

/// Creates an object. Names consist of letters, digits and `_-/:`, and need not be unique.
#[no_mangle]
pub unsafe extern "C" fn confdb_object_create(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    object_name: *const c_void,
    object_name_len: usize,
    object_handle: *mut hdb_handle_t,
) -> cs_error_t {
    // SAFETY: the client passes a valid name and output pointer.
    status(|| unsafe {
        let name = bytes(object_name, object_name_len)?;
        let create = || {
            Instance::<Confdb>::get(handle)?;
            evensong_confdb::create(handle, number_of(parent_object_handle)?, name)
        };
        output(object_handle, || create().map(handle_of))
    })
}

/// Destroys an object, its keys and its descendants.
#[no_mangle]
pub extern "C" fn confdb_object_destroy(handle: confdb_handle_t, object_handle: hdb_handle_t) -> cs_error_t {
    status(|| {
        Instance::<Confdb>::get(handle)?;
        evensong_confdb::destroy(handle, number_of(object_handle)?)
    })
}

/// Gets the parent of an object. Stores 0 for the root object, `OBJECT_PARENT_HANDLE`.
#[no_mangle]
pub unsafe extern "C" fn confdb_object_parent_get(
    handle: confdb_handle_t,
    object_handle: hdb_handle_t,
    parent_object_handle: *mut hdb_handle_t,
) -> cs_error_t {
    let parent = || {
        Instance::<Confdb>::get(handle)?;
        Ok(evensong_confdb::parent_of(handle, number_of(object_handle)?)?.map_or(0, handle_of))
    };
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(parent_object_handle, parent) })
}

/// Gets the name of an object, not NUL-terminated. The buffer must hold 256 bytes.
#[no_mangle]
pub unsafe extern "C" fn confdb_object_name_get(
    handle: confdb_handle_t,
    object_handle: hdb_handle_t,
    object_name: *mut c_char,
    object_name_len: *mut usize,
) -> cs_error_t {
    status(|| {
        Instance::<Confdb>::get(handle)?;
        let name = evensong_confdb::name_of(handle, number_of(object_handle)?)?;
        // SAFETY: the client's buffer must hold 256 bytes, and names are shorter.
        unsafe { put(object_name.cast(), object_name_len, name.as_bytes()) }
    })
}

/// Starts a search by name among an object's children.
#[no_mangle]
pub extern "C" fn confdb_object_find_start(handle: confdb_handle_t, parent_object_handle: hdb_handle_t) -> cs_error_t {
    status(|| start_walk(handle, parent_object_handle, Which::Find))
}

/// Gets the next child with the given name.
///
/// Returns `CS_ERR_CONTEXT_NOT_FOUND` if `confdb_object_find_start` was not called, and
/// `CS_ERR_ACCESS` if no such child remains.
#[no_mangle]
pub unsafe extern "C" fn confdb_object_find(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    object_name: *const c_void,
    object_name_len: usize,
    object_handle: *mut hdb_handle_t,
) -> cs_error_t {
    // SAFETY: the client passes a valid name and output pointer.
    status(|| unsafe {
        let name = bytes(object_name, object_name_len)?;
        output(object_handle, || {
            Instance::<Confdb>::get(handle)?;
            evensong_confdb::find(handle, number_of(parent_object_handle)?, Which::Find, name).map(handle_of)
        })
    })
}

/// Ends a search.
///
/// Returns `CS_ERR_LIBRARY` if none was started, and `CS_ERR_ACCESS` if it was already exhausted.
#[no_mangle]
pub extern "C" fn confdb_object_find_destroy(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
) -> cs_error_t {
    status(|| end_walk(handle, parent_object_handle, Which::Find))
}

/// Starts an iteration over an object's children.
#[no_mangle]
pub extern "C" fn confdb_object_iter_start(handle: confdb_handle_t, parent_object_handle: hdb_handle_t) -> cs_error_t {
    status(|| start_walk(handle, parent_object_handle, Which::Iterate))
}

/// Gets the next child and its name, not NUL-terminated. The buffer must hold 256 bytes.
///
/// Returns `CS_ERR_CONTEXT_NOT_FOUND` if `confdb_object_iter_start` was not called, and
/// `CS_ERR_ACCESS` if no child remains.
#[no_mangle]
pub unsafe extern "C" fn confdb_object_iter(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
    object_handle: *mut hdb_handle_t,
    object_name: *mut c_void,
    object_name_len: *mut usize,
) -> cs_error_t {
    status(|| {
        let out = required(object_handle)?;
        Instance::<Confdb>::get(handle)?;
        let (object, name) = evensong_confdb::iterate(handle, number_of(parent_object_handle)?)?;
        // SAFETY: `out` was checked for NULL. The client's buffer must hold 256 bytes, and names are shorter.
        unsafe {
            out.write(handle_of(object));
            put(object_name, object_name_len, name.as_bytes())
        }
    })
}

/// Ends an iteration over objects.
///
/// Returns `CS_ERR_LIBRARY` if none was started, and `CS_ERR_ACCESS` if it was already exhausted.
#[no_mangle]
pub extern "C" fn confdb_object_iter_destroy(
    handle: confdb_handle_t,
    parent_object_handle: hdb_handle_t,
) -> cs_error_t {
    status(|| end_walk(handle, parent_object_handle, Which::Iterate))
}

fn start_walk(handle: confdb_handle_t, object: hdb_handle_t, which: Which) -> Result<(), Status> {
    Instance::<Confdb>::get(handle)?;
    // Starting on an invalid object handle succeeds. The first step then fails.
    number_of(object).map_or(Ok(()), |object| evensong_confdb::start_walk(handle, object, which))
}

fn end_walk(handle: confdb_handle_t, object: hdb_handle_t, which: Which) -> Result<(), Status> {
    Instance::<Confdb>::get(handle)?;
    number_of(object).map_or(Err(Status::Library), |object| evensong_confdb::end_walk(handle, object, which))
}

/// Gets the handle's context pointer.
#[no_mangle]
pub unsafe extern "C" fn confdb_context_get(handle: confdb_handle_t, context: *mut *const c_void) -> cs_error_t {
    let stored_context = || Ok(Instance::<Confdb>::get(handle)?.context.load(Ordering::Relaxed).cast_const());
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(context, stored_context) })
}

/// Sets the handle's context pointer. The library never dereferences it.
#[no_mangle]
pub extern "C" fn confdb_context_set(handle: confdb_handle_t, context: *const c_void) -> cs_error_t {
    status(|| {
        Instance::<Confdb>::get(handle)?.context.store(context.cast_mut(), Ordering::Relaxed);
        Ok(())
    })
}

include!("keys.rs");

evensong_types::abi_alias!(confdb_initialize_so4 = confdb_initialize);

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
