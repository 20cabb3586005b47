//! `libSaLck.so.1`, `.so.2`: the SA Forum lock API.
//!
//! The C entry points come from the included files, and their implementation is in `ffi/saf/shared`.

#![allow(non_snake_case)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/saf/shared")]

use evensong_saf::prelude::*;

/// The version of the SA Forum specification that the library reports to clients.
const VERSION: Version = (b'B', 1, 1);

include!("entries.rs");

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
