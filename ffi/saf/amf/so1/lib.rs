//! `libSaAmf.so.1`: stubs of the SA Forum availability management API (AMF), which evensong does not implement.
//!
//! The C entry points come from the included files.

#![allow(non_snake_case)]

use evensong_saf::prelude::*;

include!("../entries.rs");
include!("entries.rs");

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
