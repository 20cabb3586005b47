//! Types of `openais/saAis.h` of openais 0.80: what the interfaces of the SA Forum have in common.

#![allow(non_snake_case)]

use std::ffi::{c_char, c_uchar};

use evensong_proto::Status;

use crate::CEnum;

/// Whether something holds.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaBoolT {
    /// It does not.
    SA_FALSE = 0,
    /// It does.
    SA_TRUE = 1,
}

/// A number.
pub type SaInt8T = i8;
/// A number.
pub type SaInt16T = i16;
/// A number.
pub type SaInt32T = i32;
/// A number.
pub type SaInt64T = i64;
/// A number.
pub type SaUint8T = u8;
/// A number.
pub type SaUint16T = u16;
/// A number.
pub type SaUint32T = u32;
/// A number.
pub type SaUint64T = u64;
/// A number.
pub type SaFloatT = f32;
/// A number.
pub type SaDoubleT = f64;
/// A text that ends with a NUL.
pub type SaStringT = *mut c_char;
/// A point in time or a span, in nanoseconds.
pub type SaTimeT = SaInt64T;
/// Number of a notification.
pub type SaNtfIdentifierT = SaUint64T;
/// A descriptor to poll.
pub type SaSelectionObjectT = SaUint64T;
/// Number of a callback that wants an answer.
pub type SaInvocationT = SaUint64T;
/// A length in bytes.
pub type SaSizeT = SaUint64T;

/// Longest name, in bytes.
pub const SA_MAX_NAME_LENGTH: usize = 256;

/// A name: a length and that many bytes.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaNameT {
    /// Bytes of `value` in use.
    pub length: SaUint16T,
    /// The bytes, not ended by a NUL.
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

/// How much a dispatch call does, and whether it waits.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaDispatchFlagsT {
    /// Wait for one event and hand it out.
    SA_DISPATCH_ONE = 1,
    /// Hand out what is there, without waiting.
    SA_DISPATCH_ALL = 2,
    /// Hand out events until the handle is finalized.
    SA_DISPATCH_BLOCKING = 3,
}

/// Result of a call.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaAisErrorT {
    /// The call succeeded.
    SA_AIS_OK = 1,
    /// The daemon went away, or something failed inside the library.
    SA_AIS_ERR_LIBRARY = 2,
    /// Version not supported.
    SA_AIS_ERR_VERSION = 3,
    /// Initialization failed.
    SA_AIS_ERR_INIT = 4,
    /// Time ran out.
    SA_AIS_ERR_TIMEOUT = 5,
    /// Not possible just now; the same call may succeed later.
    SA_AIS_ERR_TRY_AGAIN = 6,
    /// An argument is wrong.
    SA_AIS_ERR_INVALID_PARAM = 7,
    /// Out of memory.
    SA_AIS_ERR_NO_MEMORY = 8,
    /// The handle is unknown or finalized.
    SA_AIS_ERR_BAD_HANDLE = 9,
    /// In use by someone else.
    SA_AIS_ERR_BUSY = 10,
    /// Not permitted.
    SA_AIS_ERR_ACCESS = 11,
    /// What was named does not exist.
    SA_AIS_ERR_NOT_EXIST = 12,
    /// A name is longer than allowed.
    SA_AIS_ERR_NAME_TOO_LONG = 13,
    /// It exists already.
    SA_AIS_ERR_EXIST = 14,
    /// No space.
    SA_AIS_ERR_NO_SPACE = 15,
    /// Interrupted.
    SA_AIS_ERR_INTERRUPT = 16,
    /// No such name.
    SA_AIS_ERR_NAME_NOT_FOUND = 17,
    /// Out of some resource.
    SA_AIS_ERR_NO_RESOURCES = 18,
    /// Not supported.
    SA_AIS_ERR_NOT_SUPPORTED = 19,
    /// The operation is not allowed here.
    SA_AIS_ERR_BAD_OPERATION = 20,
    /// The operation failed.
    SA_AIS_ERR_FAILED_OPERATION = 21,
    /// A message is damaged.
    SA_AIS_ERR_MESSAGE_ERROR = 22,
    /// A queue is full.
    SA_AIS_ERR_QUEUE_FULL = 23,
    /// A queue is not available.
    SA_AIS_ERR_QUEUE_NOT_AVAILABLE = 24,
    /// Unknown or conflicting flags.
    SA_AIS_ERR_BAD_FLAGS = 25,
    /// Larger than the limit.
    SA_AIS_ERR_TOO_BIG = 26,
    /// Nothing left to go through.
    SA_AIS_ERR_NO_SECTIONS = 27,
    /// Refused for security reasons.
    SA_AIS_ERR_SECURITY = 29,
}

impl SaAisErrorT {
    /// The code for a status: they are the same as far as a call of ours returns any of them.
    pub fn from_status(status: Status) -> SaAisErrorT {
        match status.code() {
            1 => SaAisErrorT::SA_AIS_OK,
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
            18 => SaAisErrorT::SA_AIS_ERR_NO_RESOURCES,
            19 => SaAisErrorT::SA_AIS_ERR_NOT_SUPPORTED,
            26 => SaAisErrorT::SA_AIS_ERR_TOO_BIG,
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
