// The functions of `saTmr.h`.

use evensong_saf::tmr::{self, types::*};

/// Creates an empty set of timers and stores its handle.
///
/// The daemon need not be running. `timerCallbacks` may be NULL. `version` is replaced with the supported
/// version, A.01.01.
///
/// # Errors
/// - `SA_AIS_ERR_VERSION`: the release letter differs, or the major version is 0 or too high.
/// - `SA_AIS_ERR_NO_RESOURCES`: the process is out of descriptors.
#[no_mangle]
pub unsafe extern "C" fn saTmrInitialize(
    tmrHandle: *mut SaTmrHandleT,
    timerCallbacks: *const SaTmrCallbacksT,
    version: *mut SaVersionT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(tmrHandle, || tmr::initialize(timerCallbacks.as_ref(), version.as_mut())) })
}

/// Stores a descriptor that is readable while an expiration is due.
///
/// Do not read or close it.
#[no_mangle]
pub unsafe extern "C" fn saTmrSelectionObjectGet(
    tmrHandle: SaTmrHandleT,
    selectionObject: *mut SaSelectionObjectT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(selectionObject, || tmr::selection_object(tmrHandle)) })
}

/// Runs the callback for expired timers, the most overdue first.
///
/// If several periods of a timer have passed, the callback runs only once for them.
///
/// `SA_DISPATCH_ONE` waits for one expiration, `SA_DISPATCH_ALL` handles those that are due, and
/// `SA_DISPATCH_BLOCKING` continues until the handle is finalized.
#[no_mangle]
pub unsafe extern "C-unwind" fn saTmrDispatch(
    tmrHandle: SaTmrHandleT,
    dispatchFlags: MaybeUninit<SaDispatchFlagsT>,
) -> SaAisErrorT {
    // SAFETY: an argument of a C call is initialized.
    tmr::dispatch(tmrHandle, unsafe { number(dispatchFlags) })
}

/// Cancels all timers of the handle and releases it.
///
/// Threads that wait in `saTmrDispatch` return.
#[no_mangle]
pub extern "C" fn saTmrFinalize(tmrHandle: SaTmrHandleT) -> SaAisErrorT {
    call(&|| tmr::finalize(tmrHandle))
}

/// Starts a timer, and stores its id and the current wall-clock time.
///
/// The callback receives `timerData`. An absolute time in the past expires at once.
///
/// # Errors
/// - `SA_AIS_ERR_INIT`: the handle has no callback.
#[no_mangle]
pub unsafe extern "C" fn saTmrTimerStart(
    tmrHandle: SaTmrHandleT,
    timerAttributes: *const SaTmrTimerAttributesT,
    timerData: *const c_void,
    timerId: *mut SaTmrTimerIdT,
    callTime: *mut SaTimeT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        output(callTime, || tmr::now(tmrHandle))?;
        output(timerId, || tmr::start(tmrHandle, input(timerAttributes)?, timerData))
    })
}

/// Replaces the schedule of a timer, and stores the current wall-clock time.
///
/// Pending requests of `saTmrPeriodicTimerSkip` are discarded, and the expiration count continues.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: an unknown timer.
/// - `SA_AIS_ERR_INVALID_PARAM`: a single-event timer would become periodic, or the reverse.
#[no_mangle]
pub unsafe extern "C" fn saTmrTimerReschedule(
    tmrHandle: SaTmrHandleT,
    timerId: SaTmrTimerIdT,
    timerAttributes: *const SaTmrTimerAttributesT,
    callTime: *mut SaTimeT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        output(callTime, || tmr::now(tmrHandle))?;
        tmr::reschedule(tmrHandle, timerId, input(timerAttributes)?)
    })
}

/// Cancels a timer and stores the pointer that it was started with.
///
/// An expiration that has not been dispatched is discarded. As in openais, a single-event timer can be
/// cancelled after its callback; the library remembers the last 1024 such timers.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: an unknown timer.
#[no_mangle]
pub unsafe extern "C" fn saTmrTimerCancel(
    tmrHandle: SaTmrHandleT,
    timerId: SaTmrTimerIdT,
    timerData: *mut *mut c_void,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(timerData, || tmr::cancel(tmrHandle, timerId)) })
}

/// Suppresses the callback for the next expiration of a periodic timer.
///
/// Each further call suppresses one more expiration.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: there is no periodic timer with this id.
#[no_mangle]
pub extern "C" fn saTmrPeriodicTimerSkip(tmrHandle: SaTmrHandleT, timerId: SaTmrTimerIdT) -> SaAisErrorT {
    call(&|| tmr::skip(tmrHandle, timerId))
}

/// Stores the time until a timer's next expiration, or 0 if it is due.
///
/// The next expiration may be one whose callback `saTmrPeriodicTimerSkip` suppresses.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: an unknown timer.
#[no_mangle]
pub unsafe extern "C" fn saTmrTimerRemainingTimeGet(
    tmrHandle: SaTmrHandleT,
    timerId: SaTmrTimerIdT,
    remainingTime: *mut SaTimeT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(remainingTime, || tmr::remaining(tmrHandle, timerId)) })
}

/// Stores the attributes with which a timer was started or last rescheduled.
///
/// For the time that is left, use `saTmrTimerRemainingTimeGet`.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: an unknown timer.
#[no_mangle]
pub unsafe extern "C" fn saTmrTimerAttributesGet(
    tmrHandle: SaTmrHandleT,
    timerId: SaTmrTimerIdT,
    timerAttributes: *mut SaTmrTimerAttributesT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(timerAttributes, || tmr::attributes(tmrHandle, timerId)) })
}

/// Stores the wall-clock time, in nanoseconds since the epoch.
///
/// This is the clock of `SA_TIME_ABSOLUTE` timers.
#[no_mangle]
pub unsafe extern "C" fn saTmrTimeGet(tmrHandle: SaTmrHandleT, currentTime: *mut SaTimeT) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(currentTime, || tmr::now(tmrHandle)) })
}

/// Stores the resolution of the clock, in nanoseconds.
///
/// A timer never expires early, but scheduling may delay it by more than a tick.
#[no_mangle]
pub unsafe extern "C" fn saTmrClockTickGet(tmrHandle: SaTmrHandleT, clockTick: *mut SaTimeT) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(clockTick, || tmr::tick(tmrHandle)) })
}
