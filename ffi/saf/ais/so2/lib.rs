//! `libais.so.2`: the SA Forum availability management (stubs only), checkpoint, membership and event APIs in one
//! library.
//!
//! The C entry points come from the included files, and their implementation is in `ffi/saf/shared`.

#![allow(non_snake_case)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/saf/shared")]

use evensong_saf::prelude::*;

/// The entry points validate calls by the stricter rules that apply from `.so.2` on.
const RULES: Rules = Rules::Strict;

include!("../../ckpt/entries.rs");
include!("../../ckpt/synchronize.rs");
include!("../../clm/entries.rs");
include!("../../evt/entries.rs");
include!("../../amf/entries.rs");
include!("../../amf/initialize.rs");

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
