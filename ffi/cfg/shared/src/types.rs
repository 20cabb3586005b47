//! Types that `cfg.h` has in every generation, as they lie in the memory of C programs.

use std::ffi::{c_char, c_int};
use std::mem::MaybeUninit;

use evensong_types::CEnum;

/// Handle of a connection, from `corosync_cfg_initialize`. 0 is never valid.
pub type corosync_cfg_handle_t = u64;

/// Whether others have a say in a shutdown.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_shutdown_flags_t {
    /// Programs that track are asked, and may refuse.
    COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST = 0,
    /// They are asked, but what they answer makes no difference.
    COROSYNC_CFG_SHUTDOWN_FLAG_REGARDLESS = 1,
    /// They are not asked.
    COROSYNC_CFG_SHUTDOWN_FLAG_IMMEDIATE = 2,
}

/// The answer of a program that was asked.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_shutdown_reply_flags_t {
    /// The node must go on.
    COROSYNC_CFG_SHUTDOWN_FLAG_NO = 0,
    /// It may stop.
    COROSYNC_CFG_SHUTDOWN_FLAG_YES = 1,
}

/// Asks whether the node may stop; the answer is given by `corosync_cfg_replyto_shutdown`.
pub type corosync_cfg_shutdown_callback_t = Option<
    unsafe extern "C-unwind" fn(cfg_handle: corosync_cfg_handle_t, flags: MaybeUninit<corosync_cfg_shutdown_flags_t>),
>;

/// An address of a node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct corosync_cfg_node_address_t {
    /// Bytes of it in use.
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
