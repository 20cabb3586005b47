//! Types of `evs.h` that are the same in every generation, as they lie in the memory of C programs.

use std::ffi::c_char;

use evensong_types::CEnum;

/// Handle of a connection, from `evs_initialize`. 0 is never valid.
pub type evs_handle_t = u64;

/// What is promised about the delivery of a message.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum evs_guarantee_t {
    /// Served as agreed.
    EVS_TYPE_UNORDERED,
    /// Served as agreed.
    EVS_TYPE_FIFO,
    /// One order for all members.
    EVS_TYPE_AGREED,
    /// As agreed, and delivered only when every member has it.
    EVS_TYPE_SAFE,
}

/// A group: 32 bytes, compared as such.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct evs_group {
    /// The bytes.
    pub key: [c_char; 32],
}

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for evs_guarantee_t {}
const _: () = {
    assert!(size_of::<evs_guarantee_t>() == 4);
    assert!(size_of::<evs_group>() == 32 && align_of::<evs_group>() == 1);
};
