//! The native IPC protocol between client libraries and the daemon: the layout of the shared memory, the handshake, and
//! codecs for requests, events and replies.
//!
//! This crate does no I/O; its callers own the memory and the sockets. Numbers are in host byte order, because both
//! ends run on one machine.

#![forbid(unsafe_code)]

pub mod cfg;
pub mod cmap;
pub mod coded;
pub mod control;
#[cfg(feature = "test-service")]
pub mod counter;
pub mod cursor;
pub mod event;
pub mod fallible;
mod fields;
pub mod ids;
mod layout;
pub mod pload;
pub mod quorum;
pub mod replica;
pub mod reply;
pub mod request;
pub mod saf;
mod status;
pub mod text;
mod types;
mod value;
pub mod votequorum;

pub use layout::*;
pub use status::Status;
pub use types::*;
pub use value::{Value, VALUE_MAX};

/// The corosync release whose interfaces evensong implements. The commands and pkg-config print this version, because
/// scripts check which release of corosync is installed.
pub const COROSYNC_VERSION: &str = "3.1.10";

#[cfg(test)]
mod tests;
