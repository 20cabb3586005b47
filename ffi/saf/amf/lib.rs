//! `libSaAmf.so.2`, `.so.3`: availability management, not served.

#![allow(non_snake_case)]

include!("entries.rs");
not_supported! { SA_AIS_ERR_NOT_SUPPORTED: saAmfInitialize }

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
