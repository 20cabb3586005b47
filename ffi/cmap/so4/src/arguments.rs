//! Arguments that only this library has.

use std::ffi::{c_char, CStr};

use evensong_proto::Status;
use evensong_runtime::arguments;
use evensong_types::cs_error_t;

use crate::calls;

/// Runs the body of an entry point inside the guard.
pub fn status(body: impl FnOnce() -> Result<(), Status>) -> cs_error_t {
    cs_error_t::from_status(arguments::status(body))
}

/// A key's name.
///
/// # Safety
/// NULL or a text that ends with a NUL.
pub unsafe fn key(name: *const c_char) -> Result<String, Status> {
    if name.is_null() {
        return Err(Status::InvalidParam);
    }
    // SAFETY: not NULL, and the caller's promise.
    calls::name(unsafe { CStr::from_ptr(name) }.to_bytes())
}
