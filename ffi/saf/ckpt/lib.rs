//! `libSaCkpt.so.2`, `.so.3`: the SA Forum checkpoint API.
//!
//! The C entry points come from the included files, and their implementation is in `ffi/saf/shared`.

#![allow(non_snake_case)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/saf/shared")]

use evensong_saf::prelude::*;

/// The entry points validate calls by the stricter rules that apply from `.so.2` on.
const RULES: Rules = Rules::Strict;

include!("entries.rs");
include!("synchronize.rs");

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
