//! Types of `saTmr.h`.

use std::ffi::c_void;
use std::mem::MaybeUninit;

use evensong_types::saais::*;

/// A set of timers.
pub type SaTmrHandleT = SaUint64T;
/// A timer of a handle.
pub type SaTmrTimerIdT = SaUint64T;

/// How an expiration time is given.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaTmrTimeTypeT {
    /// As wall-clock time; it follows changes of the system clock.
    SA_TIME_ABSOLUTE = 1,
    /// As a duration from now.
    SA_TIME_DURATION = 2,
}

/// The schedule of a timer.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaTmrTimerAttributesT {
    /// How `initialExpirationTime` is given.
    pub r#type: MaybeUninit<SaTmrTimeTypeT>,
    /// The first expiration.
    pub initialExpirationTime: SaTimeT,
    /// The interval between expirations; 0 for a single-event timer.
    pub timerPeriodDuration: SaTimeT,
}

/// Reports an expired timer. `expirationCount` counts all its expirations, including skipped and missed ones.
pub type SaTmrTimerExpiredCallbackT =
    Option<unsafe extern "C-unwind" fn(timerId: SaTmrTimerIdT, timerData: *const c_void, expirationCount: SaUint64T)>;

/// The callbacks of a handle.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct SaTmrCallbacksT {
    /// A timer has expired; may be NULL.
    pub saTmrTimerExpiredCallback: SaTmrTimerExpiredCallbackT,
}

// SAFETY: a `repr(C)` enum with small values.
unsafe impl evensong_types::CEnum for SaTmrTimeTypeT {}
