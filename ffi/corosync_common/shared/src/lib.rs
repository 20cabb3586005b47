//! The C entry points of `libcorosync_common.so.4`: error code conversions and `cs_strerror`.
//!
//! Since corosync 2, the other libraries depend on that one, so `dlsym` finds these functions through any of them.
//! Evensong's libraries export the functions themselves, by linking this crate. A dependency would stop a program from
//! loading if it ships only one library, or finds it through a run path, which does not apply to dependencies.
//!
//! These functions cannot fail and take no pointers, so they need no guard against panics.

mod errno;

use std::ffi::{c_char, c_int};
use std::mem::MaybeUninit;

use evensong_types::text::text;
use evensong_types::{cs_error_t, number};

/// Converts a libqb result to an error code.
///
/// `result` is 0 or more for success, and otherwise a negative errno. `cs_strerror` names the code.
///
/// # Returns
///
/// `CS_OK` for success, the matching code for a known errno (such as `CS_ERR_TRY_AGAIN` for
/// `-EAGAIN`), and `CS_ERR_LIBRARY` for any other.
#[no_mangle]
pub extern "C" fn qb_to_cs_error(result: c_int) -> cs_error_t {
    errno::from_qb(result)
}

/// Gets the name of an error code.
///
/// Converts `err` to text for messages. The function is thread-safe and needs no daemon.
///
/// # Returns
///
/// A static string, never NULL: the name of the constant, "success" for `CS_OK`, or "unknown
/// error".
#[no_mangle]
pub extern "C" fn cs_strerror(err: MaybeUninit<cs_error_t>) -> *const c_char {
    // SAFETY: arguments of a C call are initialized.
    let number = unsafe { number(err) };
    text(number).as_ptr()
}

/// Converts a handle database result to an error code.
///
/// `res` is the result of a function in `corosync/hdb.h`: 0 or a negative errno. `cs_strerror`
/// names the code.
///
/// # Returns
///
/// `CS_OK` for 0, `CS_ERR_BAD_HANDLE` for `-EBADF`, `CS_ERR_NO_MEMORY` for `-ENOMEM`,
/// `CS_ERR_NO_RESOURCES` for `-EMFILE`, `CS_ERR_ACCESS` for `-EACCES`, and `CS_ERR_LIBRARY` for any
/// other value.
#[no_mangle]
pub extern "C" fn hdb_error_to_cs(res: c_int) -> cs_error_t {
    errno::from_hdb(res)
}
