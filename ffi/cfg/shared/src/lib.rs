//! Nodes, links and stopping them for C programs: all that the `libcfg` of every generation does alike.
//!
//! The generations differ at the edge, in the structure of callbacks and in functions that came and
//! went. So a library package (`ffi/cfg/so7`, ...) has its types and what is its own, and says through [`Ways`]
//! where answers differ. The entry points that all of corosync's have are in `entries.rs`, which each
//! includes: the versions of symbols are given where functions are defined.
//!
//! Rules for pointers: a pointer is NULL or leads to what its type says, readable and, where the
//! function answers through it, writable, for the time of the call; text ends with a NUL. NULL is refused
//! with `CS_ERR_INVALID_PARAM` where an answer or an argument is needed.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in the head of this file")]

mod address;
pub mod callbacks;
mod calls;
mod links;
mod text;
pub mod types;

pub use calls::{
    ask, fd_get, finalize, initialize, kill, local_get, node_addresses, reply_to_shutdown, tell, Ask, Cfg, Ways,
};
pub use links::{ring_status, Words};
