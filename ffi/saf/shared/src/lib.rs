//! The SA Forum client APIs: one implementation for every soname of `libSa*` and `libais`.
//!
//! Each soname's crate includes the `entries.rs` of each service that it exports. That file holds the C functions and
//! their documentation. The linker drops the services that a library does not export.
//!
//! # Pointers
//! Every pointer that a client passes, also inside a structure, is NULL or valid for the stated size during the
//! call. That is the contract of each `unsafe` function here. Memory that the client must release comes from `malloc`.

#![allow(non_camel_case_types, non_snake_case)]
#![allow(missing_docs, clippy::missing_safety_doc, reason = "the C functions that call these are documented")]

pub mod amf;
mod arguments;
pub mod ckpt;
pub mod clm;
pub mod evt;
pub mod lck;
mod link;
pub mod msg;
pub mod object;
pub mod session;
mod table;
mod time;
pub mod tmr;
mod tracking;

pub type Result<T = ()> = std::result::Result<T, evensong_proto::Status>;

/// The rules by which a soname validates checkpoint and event calls. `Strict` applies from `.so.2` on.
#[derive(Clone, Copy, PartialEq)]
pub enum Rules {
    /// The more permissive rules of `.so.1` (openais up to 0.78).
    Lax,
    Strict,
}

/// The names that the `entries.rs` files use.
pub mod prelude {
    pub use std::ffi::c_void;
    pub use std::mem::MaybeUninit;

    pub use evensong_runtime::arguments::{output, required, store};
    pub use evensong_types::number;
    pub use evensong_types::saais::*;

    pub use crate::arguments::{bytes, call, input, name, Version};
    pub use crate::{object, session, Rules};
}
