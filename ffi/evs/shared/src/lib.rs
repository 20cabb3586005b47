//! Extended virtual synchrony for C programs: all that the `libevs` of every generation does alike.
//!
//! The generations differ at the edge: types of the callbacks, widths of lengths, numbers of flags
//! and errors. So a library package (`ffi/evs/so4`, ...) has the entry points and its types, and says
//! through [`Generation`] how its callbacks are called; everything else is here. Functions answer
//! with `cs_error_t` numbers, panics and cancellation held off.
//!
//! Rules for pointers: a pointer is NULL or leads to what its type says, readable and, where the
//! function answers through it, writable, for the time of the call. NULL is refused with
//! `CS_ERR_INVALID_PARAM` where an answer or an argument is needed.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in the head of this file")]

mod calls;
mod dispatch;
pub mod early;
mod instance;
mod joined;
pub mod openais;
mod send;
pub mod types;

pub use calls::{callbacks, context_get, context_set, fd_get, finalize, initialize, join, leave, membership};
pub use dispatch::{dispatch, Configuration, List, Message, Turn};
pub use evensong_connection::Mode;
pub use instance::{Generation, Instance};
pub use send::{mcast_groups, mcast_joined};
