/*
 * Timers: libSaTmr.
 *
 * Unless noted otherwise, functions return SA_AIS_OK on success, SA_AIS_ERR_BAD_HANDLE for an
 * invalid handle, and SA_AIS_ERR_INVALID_PARAM for an invalid argument.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */

#ifndef EVENSONG_SATMR_H
#define EVENSONG_SATMR_H

#include "saAis.h"

/**
 * How an expiration time is given.
 */
typedef enum {
  /**
   * As wall-clock time; it follows changes of the system clock.
   */
  SA_TIME_ABSOLUTE = 1,
  /**
   * As a duration from now.
   */
  SA_TIME_DURATION = 2,
} SaTmrTimeTypeT;

/**
 * A set of timers.
 */
typedef SaUint64T SaTmrHandleT;

/**
 * A timer of a handle.
 */
typedef SaUint64T SaTmrTimerIdT;

/**
 * Reports an expired timer. `expirationCount` counts all its expirations, including skipped and missed ones.
 */
typedef void (*SaTmrTimerExpiredCallbackT)(SaTmrTimerIdT timerId,
                                           const void *timerData,
                                           SaUint64T expirationCount);

/**
 * The callbacks of a handle.
 */
typedef struct {
  /**
   * A timer has expired; may be NULL.
   */
  SaTmrTimerExpiredCallbackT saTmrTimerExpiredCallback;
} SaTmrCallbacksT;

/**
 * The schedule of a timer.
 */
typedef struct {
  /**
   * How `initialExpirationTime` is given.
   */
  SaTmrTimeTypeT type;
  /**
   * The first expiration.
   */
  SaTimeT initialExpirationTime;
  /**
   * The interval between expirations; 0 for a single-event timer.
   */
  SaTimeT timerPeriodDuration;
} SaTmrTimerAttributesT;

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Creates an empty set of timers and stores its handle.
 *
 * The daemon need not be running. `timerCallbacks` may be NULL. `version` is replaced with the supported
 * version, A.01.01.
 *
 * # Errors
 * - `SA_AIS_ERR_VERSION`: the release letter differs, or the major version is 0 or too high.
 * - `SA_AIS_ERR_NO_RESOURCES`: the process is out of descriptors.
 */
SaAisErrorT saTmrInitialize(SaTmrHandleT *tmrHandle,
                            const SaTmrCallbacksT *timerCallbacks,
                            SaVersionT *version);

/**
 * Stores a descriptor that is readable while an expiration is due.
 *
 * Do not read or close it.
 */
SaAisErrorT saTmrSelectionObjectGet(SaTmrHandleT tmrHandle, SaSelectionObjectT *selectionObject);

/**
 * Runs the callback for expired timers, the most overdue first.
 *
 * If several periods of a timer have passed, the callback runs only once for them.
 *
 * `SA_DISPATCH_ONE` waits for one expiration, `SA_DISPATCH_ALL` handles those that are due, and
 * `SA_DISPATCH_BLOCKING` continues until the handle is finalized.
 */
SaAisErrorT saTmrDispatch(SaTmrHandleT tmrHandle, SaDispatchFlagsT dispatchFlags);

/**
 * Cancels all timers of the handle and releases it.
 *
 * Threads that wait in `saTmrDispatch` return.
 */
SaAisErrorT saTmrFinalize(SaTmrHandleT tmrHandle);

/**
 * Starts a timer, and stores its id and the current wall-clock time.
 *
 * The callback receives `timerData`. An absolute time in the past expires at once.
 *
 * # Errors
 * - `SA_AIS_ERR_INIT`: the handle has no callback.
 */
SaAisErrorT saTmrTimerStart(SaTmrHandleT tmrHandle,
                            const SaTmrTimerAttributesT *timerAttributes,
                            const void *timerData,
                            SaTmrTimerIdT *timerId,
                            SaTimeT *callTime);

/**
 * Replaces the schedule of a timer, and stores the current wall-clock time.
 *
 * Pending requests of `saTmrPeriodicTimerSkip` are discarded, and the expiration count continues.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: an unknown timer.
 * - `SA_AIS_ERR_INVALID_PARAM`: a single-event timer would become periodic, or the reverse.
 */
SaAisErrorT saTmrTimerReschedule(SaTmrHandleT tmrHandle,
                                 SaTmrTimerIdT timerId,
                                 const SaTmrTimerAttributesT *timerAttributes,
                                 SaTimeT *callTime);

/**
 * Cancels a timer and stores the pointer that it was started with.
 *
 * An expiration that has not been dispatched is discarded. As in openais, a single-event timer can be
 * cancelled after its callback; the library remembers the last 1024 such timers.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: an unknown timer.
 */
SaAisErrorT saTmrTimerCancel(SaTmrHandleT tmrHandle,
                             SaTmrTimerIdT timerId,
                             void **timerData);

/**
 * Suppresses the callback for the next expiration of a periodic timer.
 *
 * Each further call suppresses one more expiration.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: there is no periodic timer with this id.
 */
SaAisErrorT saTmrPeriodicTimerSkip(SaTmrHandleT tmrHandle, SaTmrTimerIdT timerId);

/**
 * Stores the time until a timer's next expiration, or 0 if it is due.
 *
 * The next expiration may be one whose callback `saTmrPeriodicTimerSkip` suppresses.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: an unknown timer.
 */
SaAisErrorT saTmrTimerRemainingTimeGet(SaTmrHandleT tmrHandle,
                                       SaTmrTimerIdT timerId,
                                       SaTimeT *remainingTime);

/**
 * Stores the attributes with which a timer was started or last rescheduled.
 *
 * For the time that is left, use `saTmrTimerRemainingTimeGet`.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: an unknown timer.
 */
SaAisErrorT saTmrTimerAttributesGet(SaTmrHandleT tmrHandle,
                                    SaTmrTimerIdT timerId,
                                    SaTmrTimerAttributesT *timerAttributes);

/**
 * Stores the wall-clock time, in nanoseconds since the epoch.
 *
 * This is the clock of `SA_TIME_ABSOLUTE` timers.
 */
SaAisErrorT saTmrTimeGet(SaTmrHandleT tmrHandle, SaTimeT *currentTime);

/**
 * Stores the resolution of the clock, in nanoseconds.
 *
 * A timer never expires early, but scheduling may delay it by more than a tick.
 */
SaAisErrorT saTmrClockTickGet(SaTmrHandleT tmrHandle, SaTimeT *clockTick);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  /* EVENSONG_SATMR_H */
