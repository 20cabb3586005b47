//! `libais.so.1`: the SA Forum availability management (stubs only), checkpoint, membership and event APIs in one
//! library.
//!
//! The C entry points come from the included files, and their implementation is in `ffi/saf/shared`.

#![allow(non_snake_case)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/saf/shared")]

use evensong_saf::prelude::*;

/// The entry points validate calls by the more permissive rules of openais up to 0.78.
const RULES: Rules = Rules::Lax;

include!("../../ckpt/entries.rs");
include!("../../ckpt/so1/entries.rs");
include!("../../clm/entries.rs");
include!("../../evt/entries.rs");
include!("../../amf/entries.rs");
include!("../../amf/so1/entries.rs");

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
