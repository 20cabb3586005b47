//! C types that several libraries share: error codes, dispatch flags, service numbers.
//!
//! The files are also what the headers `corosync/corotypes.h` and `corosync/corodefs.h` are
//! generated from, so names and order are the C side's. Types of one library alone live with
//! that library.

#![allow(non_camel_case_types)]

pub mod corodefs;
pub mod corodefs1;
pub mod corotypes;
pub mod openais;
pub mod saais;
pub mod text;

use std::mem::MaybeUninit;

pub use corotypes::{cs_dispatch_flags_t, cs_error_t};

/// Exports an `*_initialize` function under a second name that identifies its ABI. Legacy headers redirect calls to
/// that name, so linking them with a library of another generation fails. `$form` is an extra argument for
/// libraries that serve several ABIs.
#[macro_export]
macro_rules! abi_alias {
    ($alias:ident = $initialize:ident $(, $form:path)?) => {
        #[no_mangle]
        unsafe extern "C" fn $alias(handle: *mut u64, callbacks: *mut std::ffi::c_void) -> u32 {
            // SAFETY: the header declares the alias with the function's prototype.
            unsafe { $initialize(handle, callbacks.cast() $(, $form)?) as u32 }
        }
    };
}

/// An enum of C as wide as an `int`.
///
/// # Safety
///
/// The type must be an enum with `repr(C)` and have four bytes.
pub unsafe trait CEnum: Copy {}

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for cs_error_t {}
// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for cs_dispatch_flags_t {}
const _: () = assert!(size_of::<cs_error_t>() == 4 && size_of::<cs_dispatch_flags_t>() == 4);

/// The number that C passed as an enum. Any number can come, so it never becomes a Rust enum.
///
/// # Safety
///
/// `value` is initialized, as every argument of a C call is.
pub unsafe fn number<T: CEnum>(value: MaybeUninit<T>) -> u32 {
    // SAFETY: four initialized bytes, by the trait's and this function's contracts.
    unsafe { std::mem::transmute_copy::<MaybeUninit<T>, u32>(&value) }
}
