//! Votes and quorum devices for C programs: all that the `libvotequorum` of every generation does alike.
//!
//! The generations differ in their structures and callbacks, and in how they see devices. So a library
//! package (`ffi/votequorum/so8`, ...) has its types and what is its own. The entry points that several have are
//! in `entries.rs`, `devices.rs` and `poll.rs`, which they include: the versions of symbols are given where
//! functions are defined.
//!
//! Rules for pointers: a pointer is NULL or leads to what its type says, readable and, where the function
//! answers through it, writable, for the time of the call; names end with a NUL. NULL is refused with
//! `CS_ERR_INVALID_PARAM` where an answer or a name is needed. Nothing is kept after the call returns but the
//! context and the program's functions.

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
use evensong_runtime::arguments::done;
use evensong_runtime::control::Instance;

pub use notice::{Callbacks, Notice, OfQuorum, Votequorum};

/// Asks for something that is done or refused.
pub fn tell(handle: u64, request: Request) -> Result<(), Status> {
    done(Instance::<Votequorum>::get(handle)?.tell(request))
}

/// What is known of a node, 0 being the local one, and of votes.
pub fn info_of(handle: u64, node: u32) -> Result<Info, Status> {
    match Instance::<Votequorum>::get(handle)?.ask(Request::Info { node: NodeId(node) })? {
        Some(ControlAnswer::Votequorum(Answer::Info { info })) => Ok(info),
        _ => Err(Status::Library),
    }
}

/// The name of a quorum device.
///
/// # Safety
/// NULL or a text that ends with a NUL.
pub unsafe fn device(name: *const c_char) -> Result<Vec<u8>, Status> {
    if name.is_null() {
        return Err(Status::InvalidParam);
    }
    // SAFETY: not NULL, and the caller's promise.
    let name = unsafe { CStr::from_ptr(name) }.to_bytes();
    match name.len() {
        1..info::VOTEQUORUM_QDEVICE_MAX_NAME_LEN => Ok(name.to_vec()),
        _ => Err(Status::InvalidParam),
    }
}
