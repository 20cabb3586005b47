//! `libcorosync_common.so.4`: error codes and their texts, entry points only.
//!
//! Nothing here can fail or take a pointer, so there is no guard.

mod errno;

use std::ffi::{c_char, c_int};
use std::mem::MaybeUninit;

use evensong_types::text::text;
use evensong_types::{cs_error_t, number};

/// Returns the error code for a libqb result (0 or more for success, otherwise a negative errno).
#[no_mangle]
pub extern "C" fn qb_to_cs_error(result: c_int) -> cs_error_t {
    errno::from_qb(result)
}

/// Returns a static string that names an error code; never NULL.
#[no_mangle]
pub extern "C" fn cs_strerror(err: MaybeUninit<cs_error_t>) -> *const c_char {
    // SAFETY: arguments of a C call are initialized.
    let number = unsafe { number(err) };
    text(number).as_ptr()
}

/// Returns the error code for a result of `corosync/hdb.h` (0 or a negative errno).
#[no_mangle]
pub extern "C" fn hdb_error_to_cs(res: c_int) -> cs_error_t {
    errno::from_hdb(res)
}
