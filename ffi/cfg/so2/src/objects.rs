//! The C types of `openais/confdb.h` in openais 0.80.6.

use std::ffi::{c_int, c_uint, c_void};

use evensong_proto::Status;
use evensong_types::openais;

/// Connection handle from `confdb_initialize`. 0 is never valid.
pub type confdb_handle_t = u64;

/// Dispatch mode; unused, because this API has no dispatch function.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum confdb_dispatch_t {
    /// One event.
    CONFDB_DISPATCH_ONE,
    /// All pending events.
    CONFDB_DISPATCH_ALL,
    /// All events, blocking.
    CONFDB_DISPATCH_BLOCKING,
}

/// Result of a call.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum confdb_error_t {
    /// The call succeeded.
    CONFDB_OK = 1,
    /// The connection was lost, or an internal error occurred.
    CONFDB_ERR_LIBRARY = 2,
    /// The operation timed out.
    CONFDB_ERR_TIMEOUT = 5,
    /// Temporary failure; the same call may succeed later.
    CONFDB_ERR_TRY_AGAIN = 6,
    /// An argument is invalid.
    CONFDB_ERR_INVALID_PARAM = 7,
    /// Out of memory.
    CONFDB_ERR_NO_MEMORY = 8,
    /// The handle is unknown or finalized.
    CONFDB_ERR_BAD_HANDLE = 9,
    /// The database rejected the request.
    CONFDB_ERR_ACCESS = 11,
    /// The object does not exist.
    CONFDB_ERR_NOT_EXIST = 12,
    /// The object already exists.
    CONFDB_ERR_EXIST = 14,
    /// No such context.
    CONFDB_ERR_CONTEXT_NOT_FOUND = 17,
    /// Not supported.
    CONFDB_ERR_NOT_SUPPORTED = 20,
    /// Refused for security reasons.
    CONFDB_ERR_SECURITY = 29,
}

impl confdb_error_t {
    /// Converts a status to the closest code in this enum.
    pub fn from_status(status: Status) -> confdb_error_t {
        match openais::error_number(status.code()) {
            1 => confdb_error_t::CONFDB_OK,
            5 => confdb_error_t::CONFDB_ERR_TIMEOUT,
            6 => confdb_error_t::CONFDB_ERR_TRY_AGAIN,
            7 => confdb_error_t::CONFDB_ERR_INVALID_PARAM,
            8 => confdb_error_t::CONFDB_ERR_NO_MEMORY,
            9 => confdb_error_t::CONFDB_ERR_BAD_HANDLE,
            11 => confdb_error_t::CONFDB_ERR_ACCESS,
            12 => confdb_error_t::CONFDB_ERR_NOT_EXIST,
            14 => confdb_error_t::CONFDB_ERR_EXIST,
            20 => confdb_error_t::CONFDB_ERR_NOT_SUPPORTED,
            29 => confdb_error_t::CONFDB_ERR_SECURITY,
            _ => confdb_error_t::CONFDB_ERR_LIBRARY,
        }
    }
}

/// Change callback; never called.
pub type confdb_change_notify_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: confdb_handle_t,
        parent_object_handle: c_uint,
        object_handle: c_uint,
        object_name: *mut c_void,
        object_name_len: c_int,
        key_name: *mut c_void,
        key_name_len: c_int,
        key_value: *mut c_void,
        key_value_len: c_int,
    ),
>;

/// Callbacks of `confdb_initialize`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct confdb_callbacks_t {
    /// Never called.
    pub confdb_change_notify_fn: confdb_change_notify_fn_t,
}

const _: () = assert!(size_of::<confdb_error_t>() == 4 && size_of::<confdb_callbacks_t>() == size_of::<usize>());
