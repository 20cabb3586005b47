//! How 0.70 to 0.74 name a node. Later headers still show it.

use std::ffi::c_uint;

/// A node: its id and its address.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct evs_address {
    /// Its id.
    pub nodeid: c_uint,
    /// `AF_INET` or `AF_INET6`.
    pub family: u16,
    /// The bytes of its address in network order, the rest 0.
    pub addr: [u8; 16],
}

const _: () = assert!(size_of::<evs_address>() == 24);
