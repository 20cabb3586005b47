//! Types of `cpg.h` that are the same in every generation, as they lie in the memory of C programs.

use std::ffi::c_char;

use evensong_types::CEnum;

/// Handle of a connection, from `cpg_initialize`. 0 is never valid.
pub type cpg_handle_t = u64;

/// What is promised about the delivery of a message.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cpg_guarantee_t {
    /// Served as agreed.
    CPG_TYPE_UNORDERED,
    /// Served as agreed.
    CPG_TYPE_FIFO,
    /// One order for all members.
    CPG_TYPE_AGREED,
    /// As agreed, and delivered only when every member has it.
    CPG_TYPE_SAFE,
}

/// Whether a program should hold back messages.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cpg_flow_control_state_t {
    /// Messages may be sent.
    CPG_FLOW_CONTROL_DISABLED,
    /// Messages should be held back.
    CPG_FLOW_CONTROL_ENABLED,
}

/// Why a process is in a list of a configuration change.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cpg_reason_t {
    /// No reason given (lists of all members).
    CPG_REASON_UNDEFINED = 0,
    /// It joined.
    CPG_REASON_JOIN = 1,
    /// It left.
    CPG_REASON_LEAVE = 2,
    /// Its node went down.
    CPG_REASON_NODEDOWN = 3,
    /// Its node came up.
    CPG_REASON_NODEUP = 4,
    /// It ended without leaving.
    CPG_REASON_PROCDOWN = 5,
}

/// A process of a group.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct cpg_address {
    /// Its node.
    pub nodeid: u32,
    /// Its process id, as it sees it itself.
    pub pid: u32,
    /// A `cpg_reason_t`.
    pub reason: u32,
}

/// Longest name of a group, in bytes.
pub const CPG_MAX_NAME_LENGTH: usize = 128;

/// Name of a group: a length and that many bytes, which may be any.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct cpg_name {
    /// Bytes of `value` in use.
    pub length: u32,
    /// The bytes.
    pub value: [c_char; CPG_MAX_NAME_LENGTH],
}

/// Most members of a group.
pub const CPG_MEMBERS_MAX: usize = 128;

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for cpg_guarantee_t {}
const _: () = {
    assert!(size_of::<cpg_guarantee_t>() == 4);
    assert!(size_of::<cpg_name>() == 132);
    assert!(size_of::<cpg_address>() == 12);
};
