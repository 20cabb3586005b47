//! The C types of `cpg.h` that are the same in every version of the library.

use std::ffi::c_char;

use evensong_types::CEnum;

/// Connection handle from `cpg_initialize`. 0 is never valid.
pub type cpg_handle_t = u64;

/// Delivery guarantee of a message.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cpg_guarantee_t {
    /// Treated as agreed order.
    CPG_TYPE_UNORDERED,
    /// Treated as agreed order.
    CPG_TYPE_FIFO,
    /// Agreed order: all members deliver messages in the same order.
    CPG_TYPE_AGREED,
    /// Safe order: agreed order, and delivered only after every node of the ring has received the message. If the ring
    /// breaks first, that covers only the nodes that stay together.
    CPG_TYPE_SAFE,
}

/// Flow control state.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cpg_flow_control_state_t {
    /// Messages may be sent.
    CPG_FLOW_CONTROL_DISABLED,
    /// The client should stop sending.
    CPG_FLOW_CONTROL_ENABLED,
}

/// Reason for an entry in a configuration change.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cpg_reason_t {
    /// No reason given (lists of all members).
    CPG_REASON_UNDEFINED = 0,
    /// The process joined the group.
    CPG_REASON_JOIN = 1,
    /// The process left the group.
    CPG_REASON_LEAVE = 2,
    /// The process's node left the ring.
    CPG_REASON_NODEDOWN = 3,
    /// The process's node joined the ring.
    CPG_REASON_NODEUP = 4,
    /// The process exited without leaving the group.
    CPG_REASON_PROCDOWN = 5,
}

/// A group member.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct cpg_address {
    /// Node id.
    pub nodeid: u32,
    /// Process id, in the member's own PID namespace.
    pub pid: u32,
    /// A `cpg_reason_t`.
    pub reason: u32,
}

/// Maximum length of a group name, in bytes.
pub const CPG_MAX_NAME_LENGTH: usize = 128;

/// A length-prefixed group name, which may contain any bytes.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct cpg_name {
    /// Number of bytes of `value` that the name uses.
    pub length: u32,
    /// The name.
    pub value: [c_char; CPG_MAX_NAME_LENGTH],
}

/// Maximum number of entries in a member list. A group may have more members.
pub const CPG_MEMBERS_MAX: usize = 128;

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for cpg_guarantee_t {}
const _: () = {
    assert!(size_of::<cpg_guarantee_t>() == 4);
    assert!(size_of::<cpg_name>() == 132);
    assert!(size_of::<cpg_address>() == 12);
};
