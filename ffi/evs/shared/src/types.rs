//! The C types of `evs.h` that are the same in every version of the library.

use std::ffi::c_char;

use evensong_types::CEnum;

/// Connection handle from `evs_initialize`. 0 is never valid.
pub type evs_handle_t = u64;

/// Delivery guarantee of a message.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum evs_guarantee_t {
    /// Treated as agreed order.
    EVS_TYPE_UNORDERED,
    /// Treated as agreed order.
    EVS_TYPE_FIFO,
    /// Agreed order: all members deliver messages in the same order.
    EVS_TYPE_AGREED,
    /// Safe order: agreed order, and delivered only after every node of the ring has received the message. If the ring
    /// breaks first, that covers only the nodes that stay together.
    EVS_TYPE_SAFE,
}

/// A group name. All 32 bytes are significant.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct evs_group {
    /// The name.
    pub key: [c_char; 32],
}

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for evs_guarantee_t {}
const _: () = {
    assert!(size_of::<evs_guarantee_t>() == 4);
    assert!(size_of::<evs_group>() == 32 && align_of::<evs_group>() == 1);
};
