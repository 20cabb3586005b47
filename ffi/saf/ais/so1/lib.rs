//! `libais.so.1`: AMF, CKPT, CLM and EVT in one library.

#![allow(non_snake_case)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in ffi/saf/shared")]

use evensong_saf::prelude::*;

const RULES: Rules = Rules::Lax;

include!("../../ckpt/entries.rs");
include!("../../ckpt/so1/entries.rs");
include!("../../clm/entries.rs");
include!("../../evt/entries.rs");
include!("../../amf/entries.rs");
include!("../../amf/so1/entries.rs");

#[cfg(not(test))]
include!(concat!(env!("OUT_DIR"), "/symver.rs"));
