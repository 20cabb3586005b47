//! C types that several libraries share: error codes, dispatch flags and service ids.
//!
//! Headers such as `corosync/corotypes.h` and `corosync/corodefs.h` are generated from these files, so the names and
//! their order follow the C API. Types that only one library uses are in that library's crate.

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
/// that name. A library of another ABI lacks the name, so linking such a client with it fails. A library that
/// implements several ABIs gives `$form`, which is passed to `$initialize` as an extra argument to select the ABI.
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

/// A C enum that has the size of an `int`.
///
/// # Safety
///
/// The type must be a `repr(C)` enum of four bytes.
pub unsafe trait CEnum: Copy {}

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for cs_error_t {}
// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for cs_dispatch_flags_t {}
const _: () = assert!(size_of::<cs_error_t>() == 4 && size_of::<cs_dispatch_flags_t>() == 4);

/// Returns the integer that a C caller passed as an enum. C may pass any value, and an invalid one would be undefined
/// behaviour in a Rust enum, so entry points take `MaybeUninit<T>` and call this function.
///
/// # Safety
///
/// `value` is initialized, as every argument of a C call is.
pub unsafe fn number<T: CEnum>(value: MaybeUninit<T>) -> u32 {
    // SAFETY: four initialized bytes, by the trait's and this function's contracts.
    unsafe { std::mem::transmute_copy::<MaybeUninit<T>, u32>(&value) }
}
