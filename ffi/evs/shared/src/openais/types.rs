//! Types that every `evs.h` of openais has.

use evensong_proto::Status;
use evensong_types::{openais, CEnum};

/// Dispatch mode: how many events `evs_dispatch` delivers, and whether it blocks.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum evs_dispatch_t {
    /// Wait for one event and deliver it.
    EVS_DISPATCH_ONE,
    /// Deliver all pending events, without waiting for new ones.
    EVS_DISPATCH_ALL,
    /// Deliver events until the handle is finalized.
    EVS_DISPATCH_BLOCKING,
}

/// Result of a call.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum evs_error_t {
    /// The call succeeded.
    EVS_OK = 1,
    /// The connection was lost, or an internal error occurred.
    EVS_ERR_LIBRARY = 2,
    /// The operation timed out.
    EVS_ERR_TIMEOUT = 5,
    /// Temporary failure; the same call may succeed later.
    EVS_ERR_TRY_AGAIN = 6,
    /// An argument is invalid.
    EVS_ERR_INVALID_PARAM = 7,
    /// Out of memory.
    EVS_ERR_NO_MEMORY = 8,
    /// The handle is unknown or finalized.
    EVS_ERR_BAD_HANDLE = 9,
    /// Permission denied.
    EVS_ERR_ACCESS = 11,
    /// The object does not exist.
    EVS_ERR_NOT_EXIST = 12,
    /// The object already exists.
    EVS_ERR_EXIST = 14,
    /// Not supported.
    EVS_ERR_NOT_SUPPORTED = 20,
    /// Refused for security reasons.
    EVS_ERR_SECURITY = 29,
    /// More groups than allowed.
    EVS_ERR_TOO_MANY_GROUPS = 30,
}

impl evs_error_t {
    /// Converts a status to the closest code in this enum.
    pub fn from_status(status: Status) -> evs_error_t {
        match openais::error_number(status.code()) {
            1 => evs_error_t::EVS_OK,
            5 => evs_error_t::EVS_ERR_TIMEOUT,
            6 => evs_error_t::EVS_ERR_TRY_AGAIN,
            7 => evs_error_t::EVS_ERR_INVALID_PARAM,
            8 => evs_error_t::EVS_ERR_NO_MEMORY,
            9 => evs_error_t::EVS_ERR_BAD_HANDLE,
            11 => evs_error_t::EVS_ERR_ACCESS,
            12 => evs_error_t::EVS_ERR_NOT_EXIST,
            14 => evs_error_t::EVS_ERR_EXIST,
            20 => evs_error_t::EVS_ERR_NOT_SUPPORTED,
            29 => evs_error_t::EVS_ERR_SECURITY,
            30 => evs_error_t::EVS_ERR_TOO_MANY_GROUPS,
            _ => evs_error_t::EVS_ERR_LIBRARY,
        }
    }
}

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for evs_dispatch_t {}
const _: () = assert!(size_of::<evs_dispatch_t>() == 4 && size_of::<evs_error_t>() == 4);
