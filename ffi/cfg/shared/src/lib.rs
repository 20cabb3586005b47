//! Node and link status, shutdown and reload for C clients: the implementation that all versions of `libcfg` share.
//!
//! The versions differ in their callback structure and their set of functions, which each library package
//! (`ffi/cfg/so7`, ...) defines. They also differ in some results, which the package describes with [`Quirks`]. The
//! entry points that all corosync versions have are in `entries.rs`. Each library compiles them through `include!`,
//! because a symbol's version must be assigned in the module that defines the function.
//!
//! Pointer rules: each pointer argument is NULL or points to a valid value of its type for the duration of the call,
//! and output pointers are writable. Strings are NUL-terminated. NULL in place of a required pointer gives
//! `CS_ERR_INVALID_PARAM`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are at the top of this file")]

mod address;
pub mod callbacks;
mod calls;
mod links;
mod text;
pub mod types;

pub use calls::{
    ask, execute, fd_get, finalize, initialize, kill, local_get, node_addresses, reply_to_shutdown, Cfg, Quirks,
    ShutdownCall,
};
pub use links::{ring_status, StatusFormat};
