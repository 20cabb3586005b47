//! `libSaAmf.so.2`, `.so.3`: availability management, not served.

#![allow(non_snake_case)]

use evensong_saf::prelude::*;

include!("entries.rs");
include!("initialize.rs");

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
