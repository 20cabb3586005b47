//! `libSaCkpt.so.1`: the SA Forum checkpoint API.
//!
//! The C entry points come from the included files, and their implementation is in `ffi/saf/shared`.

#![allow(non_snake_case)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/saf/shared")]

use evensong_saf::prelude::*;

/// The entry points validate calls by the more permissive rules of openais up to 0.78.
const RULES: Rules = Rules::Lax;

include!("../entries.rs");
include!("entries.rs");

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
