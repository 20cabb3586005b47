//! Extended virtual synchrony for C clients: the implementation that all ABI versions (generations) of `libevs` share.
//!
//! The generations differ in their callback types, the types of lengths, and the numbering of flags and errors. Each
//! library package (`ffi/evs/so4`, ...) has the C entry points and types, and implements [`Generation`] to call its
//! callbacks. The functions here return a `Status`, and guard against panics and thread cancellation.
//!
//! Pointer rules: each pointer argument is NULL or points to a valid value of its type for the duration of the call,
//! and output pointers are writable. NULL in place of a required pointer gives `CS_ERR_INVALID_PARAM`.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are at the top of this file")]

mod calls;
mod dispatch;
pub mod early;
mod instance;
mod joined;
pub mod openais;
mod send;
pub mod types;

pub use calls::{callbacks, context_get, context_set, fd_get, finalize, initialize, join, leave, membership};
pub use dispatch::{dispatch, Configuration, DispatchState, List, Message};
pub use evensong_connection::Mode;
pub use instance::{Generation, Instance};
pub use send::{mcast_groups, mcast_joined};
