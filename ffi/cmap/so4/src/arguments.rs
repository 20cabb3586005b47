//! Helpers for the entry points of libcmap: the panic guard and the conversion of key names.

use std::ffi::{c_char, CStr};

use evensong_proto::Status;
use evensong_runtime::arguments;
use evensong_types::cs_error_t;

use crate::calls;

/// Runs the body of an entry point with panics caught and thread cancellation disabled.
pub fn status(body: impl FnOnce() -> Result<(), Status>) -> cs_error_t {
    cs_error_t::from_status(arguments::status(body))
}

/// Converts a key name.
///
/// # Safety
/// `name` is NULL or a NUL-terminated string.
pub unsafe fn key(name: *const c_char) -> Result<String, Status> {
    if name.is_null() {
        return Err(Status::InvalidParam);
    }
    // SAFETY: the pointer is not NULL, so the caller guarantees that it is valid.
    calls::name(unsafe { CStr::from_ptr(name) }.to_bytes())
}
