//! Types of `openais/saAis.h`, which all SA Forum APIs share.

#![allow(non_snake_case)]

use std::ffi::{c_char, c_uchar};

use evensong_proto::Status;

use crate::CEnum;

/// A Boolean value.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaBoolT {
    /// False.
    SA_FALSE = 0,
    /// True.
    SA_TRUE = 1,
}

/// A fixed-width numeric type.
pub type SaInt8T = i8;
/// A fixed-width numeric type.
pub type SaInt16T = i16;
/// A fixed-width numeric type.
pub type SaInt32T = i32;
/// A fixed-width numeric type.
pub type SaInt64T = i64;
/// A fixed-width numeric type.
pub type SaUint8T = u8;
/// A fixed-width numeric type.
pub type SaUint16T = u16;
/// A fixed-width numeric type.
pub type SaUint32T = u32;
/// A fixed-width numeric type.
pub type SaUint64T = u64;
/// A fixed-width numeric type.
pub type SaFloatT = f32;
/// A fixed-width numeric type.
pub type SaDoubleT = f64;
/// A NUL-terminated string.
pub type SaStringT = *mut c_char;
/// A timestamp or duration, in nanoseconds.
pub type SaTimeT = SaInt64T;
/// Notification id.
pub type SaNtfIdentifierT = SaUint64T;
/// A descriptor to poll.
pub type SaSelectionObjectT = SaUint64T;
/// Id that links a callback with the asynchronous call or the response that belongs to it.
pub type SaInvocationT = SaUint64T;
/// A length in bytes.
pub type SaSizeT = SaUint64T;

/// Maximum length of a name, in bytes.
pub const SA_MAX_NAME_LENGTH: usize = 256;

/// A length-prefixed name.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaNameT {
    /// Length of `value`, in bytes.
    pub length: SaUint16T,
    /// The name, not NUL-terminated.
    pub value: [SaUint8T; SA_MAX_NAME_LENGTH],
}

/// A version: a letter and two numbers.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaVersionT {
    /// Release letter.
    pub releaseCode: c_char,
    /// Major number.
    pub majorVersion: c_uchar,
    /// Minor number.
    pub minorVersion: c_uchar,
}

/// The value of an implementation limit.
#[repr(C)]
#[derive(Clone, Copy)]
pub union SaLimitValueT {
    /// A signed number.
    pub int64Value: SaInt64T,
    /// A count or size.
    pub uint64Value: SaUint64T,
    /// A duration.
    pub timeValue: SaTimeT,
    /// A single-precision number.
    pub floatValue: SaFloatT,
    /// A double-precision number.
    pub doubleValue: SaDoubleT,
}

/// Dispatch mode: how many events a call delivers, and whether it blocks.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaDispatchFlagsT {
    /// Wait for one event and deliver it.
    SA_DISPATCH_ONE = 1,
    /// Deliver all pending events, without waiting for new ones.
    SA_DISPATCH_ALL = 2,
    /// Deliver events until the handle is finalized.
    SA_DISPATCH_BLOCKING = 3,
}

/// Result of a call.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaAisErrorT {
    /// The call succeeded.
    SA_AIS_OK = 1,
    /// The connection was lost, or an internal error occurred.
    SA_AIS_ERR_LIBRARY = 2,
    /// Version not supported.
    SA_AIS_ERR_VERSION = 3,
    /// The call needs a callback that was not supplied when the handle was initialized.
    SA_AIS_ERR_INIT = 4,
    /// The operation timed out.
    SA_AIS_ERR_TIMEOUT = 5,
    /// Temporary failure; the same call may succeed later.
    SA_AIS_ERR_TRY_AGAIN = 6,
    /// An argument is invalid.
    SA_AIS_ERR_INVALID_PARAM = 7,
    /// Out of memory.
    SA_AIS_ERR_NO_MEMORY = 8,
    /// The handle is unknown or finalized.
    SA_AIS_ERR_BAD_HANDLE = 9,
    /// The resource is busy.
    SA_AIS_ERR_BUSY = 10,
    /// Permission denied.
    SA_AIS_ERR_ACCESS = 11,
    /// The object does not exist.
    SA_AIS_ERR_NOT_EXIST = 12,
    /// A name is longer than allowed.
    SA_AIS_ERR_NAME_TOO_LONG = 13,
    /// The object already exists.
    SA_AIS_ERR_EXIST = 14,
    /// No space.
    SA_AIS_ERR_NO_SPACE = 15,
    /// Interrupted.
    SA_AIS_ERR_INTERRUPT = 16,
    /// No such name.
    SA_AIS_ERR_NAME_NOT_FOUND = 17,
    /// A resource limit was reached.
    SA_AIS_ERR_NO_RESOURCES = 18,
    /// Not supported.
    SA_AIS_ERR_NOT_SUPPORTED = 19,
    /// The operation is not allowed here.
    SA_AIS_ERR_BAD_OPERATION = 20,
    /// The operation failed.
    SA_AIS_ERR_FAILED_OPERATION = 21,
    /// A message is invalid.
    SA_AIS_ERR_MESSAGE_ERROR = 22,
    /// A queue is full.
    SA_AIS_ERR_QUEUE_FULL = 23,
    /// A queue is not available.
    SA_AIS_ERR_QUEUE_NOT_AVAILABLE = 24,
    /// Unknown or conflicting flags.
    SA_AIS_ERR_BAD_FLAGS = 25,
    /// The size limit was exceeded.
    SA_AIS_ERR_TOO_BIG = 26,
    /// The iteration has ended.
    SA_AIS_ERR_NO_SECTIONS = 27,
    /// Refused for security reasons.
    SA_AIS_ERR_SECURITY = 29,
}

impl SaAisErrorT {
    /// Converts a status to the SA Forum code of the same name, or to `SA_AIS_ERR_LIBRARY` if there is none.
    #[inline(never)]
    pub fn from_status(status: Status) -> SaAisErrorT {
        match status.code() {
            1 => SaAisErrorT::SA_AIS_OK,
            3 => SaAisErrorT::SA_AIS_ERR_VERSION,
            4 => SaAisErrorT::SA_AIS_ERR_INIT,
            5 => SaAisErrorT::SA_AIS_ERR_TIMEOUT,
            6 => SaAisErrorT::SA_AIS_ERR_TRY_AGAIN,
            7 => SaAisErrorT::SA_AIS_ERR_INVALID_PARAM,
            8 => SaAisErrorT::SA_AIS_ERR_NO_MEMORY,
            9 => SaAisErrorT::SA_AIS_ERR_BAD_HANDLE,
            10 => SaAisErrorT::SA_AIS_ERR_BUSY,
            11 => SaAisErrorT::SA_AIS_ERR_ACCESS,
            12 => SaAisErrorT::SA_AIS_ERR_NOT_EXIST,
            13 => SaAisErrorT::SA_AIS_ERR_NAME_TOO_LONG,
            14 => SaAisErrorT::SA_AIS_ERR_EXIST,
            15 => SaAisErrorT::SA_AIS_ERR_NO_SPACE,
            16 => SaAisErrorT::SA_AIS_ERR_INTERRUPT,
            17 => SaAisErrorT::SA_AIS_ERR_NAME_NOT_FOUND,
            18 => SaAisErrorT::SA_AIS_ERR_NO_RESOURCES,
            19 => SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED,
            20 => SaAisErrorT::SA_AIS_ERR_BAD_OPERATION,
            21 => SaAisErrorT::SA_AIS_ERR_FAILED_OPERATION,
            22 => SaAisErrorT::SA_AIS_ERR_MESSAGE_ERROR,
            23 => SaAisErrorT::SA_AIS_ERR_QUEUE_FULL,
            24 => SaAisErrorT::SA_AIS_ERR_QUEUE_NOT_AVAILABLE,
            25 => SaAisErrorT::SA_AIS_ERR_BAD_FLAGS,
            26 => SaAisErrorT::SA_AIS_ERR_TOO_BIG,
            27 => SaAisErrorT::SA_AIS_ERR_NO_SECTIONS,
            100 => SaAisErrorT::SA_AIS_ERR_SECURITY,
            _ => SaAisErrorT::SA_AIS_ERR_LIBRARY,
        }
    }
}

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for SaDispatchFlagsT {}
const _: () = {
    assert!(size_of::<SaDispatchFlagsT>() == 4 && size_of::<SaAisErrorT>() == 4);
    assert!(size_of::<SaNameT>() == 258 && size_of::<SaVersionT>() == 3);
};
