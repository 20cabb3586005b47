//! Votes and quorum devices for C clients: the implementation that all versions of `libvotequorum` share.
//!
//! The versions differ in their structures, callbacks and quorum device functions, which each library package
//! (`ffi/votequorum/so8`, ...) defines. The entry points that several versions have are in `entries.rs`, `devices.rs`
//! and `poll.rs`. Each library compiles them through `include!`, because a symbol's version must be assigned in the
//! module that defines the function.
//!
//! Pointer rules: each pointer argument is NULL or points to a valid value of its type for the duration of the call,
//! and output pointers are writable. Names are NUL-terminated. NULL in place of a required pointer gives
//! `CS_ERR_INVALID_PARAM`. The library keeps only the context pointer and the callbacks after a call returns.

#![allow(non_camel_case_types)]

pub mod callbacks;
pub mod early;
pub mod info;
mod notice;
pub mod ring;
pub mod types;

use std::ffi::{c_char, CStr};

use evensong_proto::control::ControlAnswer;
use evensong_proto::ids::NodeId;
use evensong_proto::votequorum::{Answer, Info, Request};
use evensong_proto::Status;
use evensong_runtime::arguments::to_result;
use evensong_runtime::control::Instance;

pub use notice::{Callbacks, Notice, QuorumCallback, Votequorum};

/// Sends a request whose reply carries only a status.
pub fn execute(handle: u64, request: Request) -> Result<(), Status> {
    to_result(Instance::<Votequorum>::get(handle)?.execute(request))
}

/// Fetches the vote and quorum information of a node (0: the local node).
pub fn info_of(handle: u64, node: u32) -> Result<Info, Status> {
    match Instance::<Votequorum>::get(handle)?.ask(Request::Info { node: NodeId(node) })? {
        Some(ControlAnswer::Votequorum(Answer::Info { info })) => Ok(info),
        _ => Err(Status::Library),
    }
}

/// Validates and copies the name of a quorum device.
///
/// # Safety
/// `name` is NULL or a NUL-terminated string.
pub unsafe fn device(name: *const c_char) -> Result<Vec<u8>, Status> {
    if name.is_null() {
        return Err(Status::InvalidParam);
    }
    // SAFETY: the pointer is not NULL, so the caller guarantees that it is valid.
    let name = unsafe { CStr::from_ptr(name) }.to_bytes();
    match name.len() {
        1..info::VOTEQUORUM_QDEVICE_MAX_NAME_LEN => Ok(name.to_vec()),
        _ => Err(Status::InvalidParam),
    }
}
