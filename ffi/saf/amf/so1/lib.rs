//! `libSaAmf.so.1`: availability management, not served.

#![allow(non_snake_case)]

use evensong_saf::prelude::*;

include!("../entries.rs");
include!("entries.rs");

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
