//! The C types of `cfg.h` that are the same in every version of the library.

use std::ffi::{c_char, c_int};
use std::mem::MaybeUninit;

use evensong_types::CEnum;

/// Connection handle from `corosync_cfg_initialize`. 0 is never valid.
pub type corosync_cfg_handle_t = u64;

/// Whether other clients can veto a shutdown.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_shutdown_flags_t {
    /// Tracking clients are consulted and may veto.
    COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST = 0,
    /// Tracking clients are consulted, but cannot veto.
    COROSYNC_CFG_SHUTDOWN_FLAG_REGARDLESS = 1,
    /// No client is consulted.
    COROSYNC_CFG_SHUTDOWN_FLAG_IMMEDIATE = 2,
}

/// A client's reply to a shutdown request.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_shutdown_reply_flags_t {
    /// Veto the shutdown.
    COROSYNC_CFG_SHUTDOWN_FLAG_NO = 0,
    /// Allow the shutdown.
    COROSYNC_CFG_SHUTDOWN_FLAG_YES = 1,
}

/// Called when a shutdown of the local node is requested. Reply with
/// `corosync_cfg_replyto_shutdown`.
pub type corosync_cfg_shutdown_callback_t = Option<
    unsafe extern "C-unwind" fn(cfg_handle: corosync_cfg_handle_t, flags: MaybeUninit<corosync_cfg_shutdown_flags_t>),
>;

/// An address of a node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct corosync_cfg_node_address_t {
    /// Length of `address`, in bytes.
    pub address_length: c_int,
    /// A `struct sockaddr_in` or a `struct sockaddr_in6`, without a port.
    pub address: [c_char; 28],
}

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for corosync_cfg_shutdown_flags_t {}
// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for corosync_cfg_shutdown_reply_flags_t {}
const _: () = {
    assert!(size_of::<corosync_cfg_shutdown_flags_t>() == 4 && size_of::<corosync_cfg_shutdown_reply_flags_t>() == 4);
    assert!(size_of::<corosync_cfg_node_address_t>() == 32);
};
