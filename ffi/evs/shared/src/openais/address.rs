//! The structure that identifies a node in libevs of openais 0.70 to 0.74. Later headers still declare it.

use std::ffi::c_uint;

/// A node: its id and its address.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct evs_address {
    /// Node id.
    pub nodeid: c_uint,
    /// `AF_INET` or `AF_INET6`.
    pub family: u16,
    /// The address in network byte order, zero-padded.
    pub addr: [u8; 16],
}

const _: () = assert!(size_of::<evs_address>() == 24);
