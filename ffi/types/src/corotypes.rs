//! Types of `corosync/corotypes.h`: error codes, dispatch flags, names, versions.

use std::ffi::{c_char, c_uchar};

use evensong_proto::Status;

/// A timestamp or duration, in nanoseconds.
pub type cs_time_t = i64;

/// Maximum length of a `cs_name_t`, in bytes.
pub const CS_MAX_NAME_LENGTH: usize = 256;

/// A length-prefixed name.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct cs_name_t {
    /// Length of `value`, in bytes.
    pub length: u16,
    /// The name, not NUL-terminated.
    pub value: [u8; CS_MAX_NAME_LENGTH],
}

/// A version: a letter and two numbers.
#[repr(C)]
#[derive(Clone, Copy)]
#[allow(non_snake_case)]
pub struct cs_version_t {
    /// Release letter.
    pub releaseCode: c_char,
    /// Major number.
    pub majorVersion: c_uchar,
    /// Minor number.
    pub minorVersion: c_uchar,
}

/// Dispatch mode: how many events a call delivers, and whether it blocks.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cs_dispatch_flags_t {
    /// Wait for one event and deliver it.
    CS_DISPATCH_ONE = 1,
    /// Deliver all pending events, without waiting for new ones.
    CS_DISPATCH_ALL = 2,
    /// Deliver events until the handle is finalized.
    CS_DISPATCH_BLOCKING = 3,
    /// Deliver one pending event, or return `CS_ERR_TRY_AGAIN` if there is none.
    CS_DISPATCH_ONE_NONBLOCKING = 4,
}

/// Tracking flag: report the current state.
pub const CS_TRACK_CURRENT: u32 = 1;
/// Tracking flag: report the current state, then every change.
pub const CS_TRACK_CHANGES: u32 = 2;
/// Tracking flag: report every change, but not the current state.
pub const CS_TRACK_CHANGES_ONLY: u32 = 4;

/// Result of a call.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cs_error_t {
    /// The call succeeded.
    CS_OK = 1,
    /// The daemon is not running, the connection was lost, or an internal error occurred.
    CS_ERR_LIBRARY = 2,
    /// Version not supported.
    CS_ERR_VERSION = 3,
    /// Initialization failed.
    CS_ERR_INIT = 4,
    /// The operation timed out.
    CS_ERR_TIMEOUT = 5,
    /// Temporary failure; the same call may succeed later.
    CS_ERR_TRY_AGAIN = 6,
    /// An argument is invalid.
    CS_ERR_INVALID_PARAM = 7,
    /// Out of memory.
    CS_ERR_NO_MEMORY = 8,
    /// The handle is unknown or finalized.
    CS_ERR_BAD_HANDLE = 9,
    /// The resource is busy.
    CS_ERR_BUSY = 10,
    /// Permission denied.
    CS_ERR_ACCESS = 11,
    /// The object does not exist.
    CS_ERR_NOT_EXIST = 12,
    /// A name is longer than allowed.
    CS_ERR_NAME_TOO_LONG = 13,
    /// The object already exists.
    CS_ERR_EXIST = 14,
    /// No space.
    CS_ERR_NO_SPACE = 15,
    /// Interrupted.
    CS_ERR_INTERRUPT = 16,
    /// No such name.
    CS_ERR_NAME_NOT_FOUND = 17,
    /// A resource limit was reached.
    CS_ERR_NO_RESOURCES = 18,
    /// Not supported.
    CS_ERR_NOT_SUPPORTED = 19,
    /// The operation is not allowed here.
    CS_ERR_BAD_OPERATION = 20,
    /// The operation failed.
    CS_ERR_FAILED_OPERATION = 21,
    /// A message is invalid.
    CS_ERR_MESSAGE_ERROR = 22,
    /// A queue is full.
    CS_ERR_QUEUE_FULL = 23,
    /// A queue is not available.
    CS_ERR_QUEUE_NOT_AVAILABLE = 24,
    /// Unknown or conflicting flags.
    CS_ERR_BAD_FLAGS = 25,
    /// The size limit was exceeded.
    CS_ERR_TOO_BIG = 26,
    /// The iteration has ended.
    CS_ERR_NO_SECTIONS = 27,
    /// No such context.
    CS_ERR_CONTEXT_NOT_FOUND = 28,
    /// More groups than allowed.
    CS_ERR_TOO_MANY_GROUPS = 30,
    /// Refused for security reasons.
    CS_ERR_SECURITY = 100,
}

impl cs_error_t {
    /// The C code for a status.
    #[inline]
    pub fn from_status(status: Status) -> cs_error_t {
        cs_error_t::from_number(status.code())
    }

    /// Converts a number to its error code. Unassigned numbers become `CS_ERR_LIBRARY`.
    #[inline]
    pub fn from_number(number: u32) -> cs_error_t {
        match number {
            1 => cs_error_t::CS_OK,
            3 => cs_error_t::CS_ERR_VERSION,
            4 => cs_error_t::CS_ERR_INIT,
            5 => cs_error_t::CS_ERR_TIMEOUT,
            6 => cs_error_t::CS_ERR_TRY_AGAIN,
            7 => cs_error_t::CS_ERR_INVALID_PARAM,
            8 => cs_error_t::CS_ERR_NO_MEMORY,
            9 => cs_error_t::CS_ERR_BAD_HANDLE,
            10 => cs_error_t::CS_ERR_BUSY,
            11 => cs_error_t::CS_ERR_ACCESS,
            12 => cs_error_t::CS_ERR_NOT_EXIST,
            13 => cs_error_t::CS_ERR_NAME_TOO_LONG,
            14 => cs_error_t::CS_ERR_EXIST,
            15 => cs_error_t::CS_ERR_NO_SPACE,
            16 => cs_error_t::CS_ERR_INTERRUPT,
            17 => cs_error_t::CS_ERR_NAME_NOT_FOUND,
            18 => cs_error_t::CS_ERR_NO_RESOURCES,
            19 => cs_error_t::CS_ERR_NOT_SUPPORTED,
            20 => cs_error_t::CS_ERR_BAD_OPERATION,
            21 => cs_error_t::CS_ERR_FAILED_OPERATION,
            22 => cs_error_t::CS_ERR_MESSAGE_ERROR,
            23 => cs_error_t::CS_ERR_QUEUE_FULL,
            24 => cs_error_t::CS_ERR_QUEUE_NOT_AVAILABLE,
            25 => cs_error_t::CS_ERR_BAD_FLAGS,
            26 => cs_error_t::CS_ERR_TOO_BIG,
            27 => cs_error_t::CS_ERR_NO_SECTIONS,
            28 => cs_error_t::CS_ERR_CONTEXT_NOT_FOUND,
            30 => cs_error_t::CS_ERR_TOO_MANY_GROUPS,
            100 => cs_error_t::CS_ERR_SECURITY,
            _ => cs_error_t::CS_ERR_LIBRARY,
        }
    }
}
