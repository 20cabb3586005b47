//! Closed process groups for C programs: all that the `libcpg` of every generation does alike.
//!
//! The generations differ at the edge: widths of lengths, numbers of flags and errors, functions
//! that came later. So a library package (`ffi/cpg/so4`, ...) has the entry points and its types, and
//! says through [`Generation`] how its callbacks are called; everything else is here. Functions
//! return a `Status`, panics and cancellation held off.
//!
//! Rules for pointers: a pointer is NULL or leads to what its type says, readable and, where the
//! function answers through it, writable, for the time of the call. NULL is refused with
//! `CS_ERR_INVALID_PARAM` where an answer or an argument is needed.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are in the head of this file")]

mod buffers;
mod calls;
mod dispatch;
mod instance;
mod names;
pub mod openais;
mod send;
pub mod types;

pub use buffers::{zcb_alloc, zcb_free, zcb_mcast_joined, Buffers, ZeroCopy};
pub use calls::{
    answer, context_get, context_set, fd_get, finalize, flow_control, get, group_of, initialize, join, leave,
    local_get, membership,
};
pub use dispatch::{dispatch, Change, List, Message, TotemChange, Turn};
pub use evensong_connection::Mode;
pub use instance::{with, Generation, Instance};
pub use names::c_name;
pub use send::mcast_joined;
