//! Membership and quorum for C clients: the implementation that all versions of `libquorum` share.
//!
//! The versions differ only in their initialize functions, their dispatch flags, and the result of a dispatch call
//! whose handle is finalized. Each library package (`ffi/quorum/so5`, ...) defines these three itself. The other entry
//! points are in `entries.rs`. Each library compiles them through `include!`, because a symbol's version must be
//! assigned in the module that defines the function.
//!
//! Pointer rules: each pointer argument is NULL or points to a valid value of its type for the duration of the call,
//! and output pointers are writable. NULL in place of a required pointer gives `CS_ERR_INVALID_PARAM`. The library
//! keeps only the context pointer and the callbacks after a call returns.

#![allow(non_camel_case_types)]

pub mod model;
mod notice;
pub mod types;

use std::ffi::{c_int, c_void};
use std::sync::atomic::Ordering;

use evensong_proto::control::ControlAnswer;
use evensong_proto::quorum::{Answer, Request};
use evensong_proto::Status;
use evensong_runtime::control::Instance;

use model::{QUORUM_FREE, QUORUM_SET};
pub use notice::{Callbacks, Notice, Quorum};

/// Sends a request and returns the value in the reply.
pub fn ask(handle: u64, request: Request) -> Result<Answer, Status> {
    match Instance::<Quorum>::get(handle)?.ask(request)? {
        Some(ControlAnswer::Quorum(answer)) => Ok(answer),
        _ => Err(Status::Library),
    }
}

/// Connects to the daemon and selects the callback model. Returns the handle, and `QUORUM_SET` if a quorum provider is
/// configured or `QUORUM_FREE` if none is.
pub fn connect(callbacks: Callbacks, context: *mut c_void) -> Result<(u64, c_int), Status> {
    let handle = Instance::<Quorum>::initialize(callbacks)?;
    Instance::<Quorum>::get(handle)?.context.store(context, Ordering::Relaxed);
    match ask(handle, Request::Model { model: callbacks.model() }) {
        Ok(Answer::Provider { there }) => Ok((handle, if there { QUORUM_SET } else { QUORUM_FREE })),
        other => {
            Instance::<Quorum>::finalize(handle);
            Err(other.err().unwrap_or(Status::Library))
        }
    }
}
