//! Closed process groups for C clients: the implementation that all ABI versions (generations) of `libcpg` share.
//!
//! The generations differ in the types of lengths, the numbering of flags and errors, and the set of functions. Each
//! library package (`ffi/cpg/so4`, ...) has the C entry points and types, and implements [`Generation`] to call its
//! callbacks. The functions here return a `Status`, and guard against panics and thread cancellation.
//!
//! Pointer rules: each pointer argument is NULL or points to a valid value of its type for the duration of the call,
//! and output pointers are writable. NULL in place of a required pointer gives `CS_ERR_INVALID_PARAM`.
//!
//! Calls validate names first, then the handle, then other arguments. As in corosync, unknown model flags are checked
//! only after connecting.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc, reason = "the pointer rules are at the top of this file")]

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
    context_get, context_set, fd_get, finalize, flow_control, get, group_of, initialize, join, leave, local_get,
    membership, output,
};
pub use dispatch::{dispatch, Change, DispatchState, List, Message, TotemChange};
pub use evensong_connection::Mode;
pub use instance::{with, Generation, Instance};
pub use names::c_name;
pub use send::mcast_joined;
