//! Members and quorum for C programs: all that the `libquorum` of every generation does alike.
//!
//! The generations differ in how a program begins. So a library package (`ffi/quorum/so5`, ...) has those
//! functions; the other entry points are in `entries.rs`, which each includes: the versions of symbols are
//! given where functions are defined.
//!
//! Rules for pointers: a pointer is NULL or leads to what its type says, readable and, where the function
//! answers through it, writable, for the time of the call. NULL is refused with `CS_ERR_INVALID_PARAM` where
//! an answer is needed. Nothing is kept after the call returns but the context and the program's functions.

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

/// Asks for something that is answered.
pub fn ask(handle: u64, request: Request) -> Result<Answer, Status> {
    match Instance::<Quorum>::get(handle)?.ask(request)? {
        Some(ControlAnswer::Quorum(answer)) => Ok(answer),
        _ => Err(Status::Library),
    }
}

/// Connects, and tells the daemon which events are wanted; returns the handle and whether there
/// is a quorum provider.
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
