/*
 * Cluster-wide locks: libSaLck.
 *
 * Unless noted otherwise, functions return SA_AIS_OK on success, SA_AIS_ERR_BAD_HANDLE for an
 * invalid handle, and SA_AIS_ERR_INVALID_PARAM for an invalid argument. They return
 * SA_AIS_ERR_LIBRARY if the daemon is unreachable.
 *
 * Generated from the library's sources; change those, then run
 * `cargo run -p evensong-headers`.
 * SPDX-License-Identifier: BSD-3-Clause
 */

#ifndef EVENSONG_SALCK_H
#define EVENSONG_SALCK_H

#include "saAis.h"

/**
 * Lock flag: do not wait for a busy lock.
 */
#define SA_LCK_LOCK_NO_QUEUE 1

/**
 * Lock flag: keep the lock after its holder has gone, until `saLckLockPurge`.
 */
#define SA_LCK_LOCK_ORPHAN 2

/**
 * Open flag: create the resource if it does not exist.
 */
#define SA_LCK_RESOURCE_CREATE 1

/**
 * Option: orphan locks are supported.
 */
#define SA_LCK_OPT_ORPHAN_LOCKS 1

/**
 * Option: deadlocks are detected.
 */
#define SA_LCK_OPT_DEADLOCK_DETECTION 2

/**
 * A lock mode.
 */
typedef enum {
  /**
   * Protected read: shared with other readers.
   */
  SA_LCK_PR_LOCK_MODE = 1,
  /**
   * Exclusive.
   */
  SA_LCK_EX_LOCK_MODE = 2,
} SaLckLockModeT;

/**
 * The outcome of a lock request.
 */
typedef enum {
  /**
   * The lock is held.
   */
  SA_LCK_LOCK_GRANTED = 1,
  /**
   * Granting it would cause a deadlock; never reported.
   */
  SA_LCK_LOCK_DEADLOCK = 2,
  /**
   * The lock is busy, and `SA_LCK_LOCK_NO_QUEUE` was set.
   */
  SA_LCK_LOCK_NOT_QUEUED = 3,
  /**
   * An orphan lock blocks the request.
   */
  SA_LCK_LOCK_ORPHANED = 4,
  /**
   * The limit on locks was reached; never reported. The call fails instead.
   */
  SA_LCK_LOCK_NO_MORE = 5,
  /**
   * The caller already holds the exclusive lock.
   */
  SA_LCK_LOCK_DUPLICATE_EX = 6,
} SaLckLockStatusT;

/**
 * A connection to the lock service.
 */
typedef SaUint64T SaLckHandleT;

/**
 * An open lock resource.
 */
typedef SaUint64T SaLckResourceHandleT;

/**
 * Reports the result of `saLckResourceOpenAsync`.
 */
typedef void (*SaLckResourceOpenCallbackT)(SaInvocationT invocation,
                                           SaLckResourceHandleT lockResourceHandle,
                                           SaAisErrorT error);

/**
 * Reports the result of `saLckResourceLockAsync`. The lowercase "callback" in the name is as in openais.
 */
typedef void (*SaLckLockGrantcallbackT)(SaInvocationT invocation,
                                        SaLckLockStatusT lockStatus,
                                        SaAisErrorT error);

/**
 * A value that a blocked request passes to the holders.
 */
typedef SaUint64T SaLckWaiterSignalT;

/**
 * A held or pending lock.
 */
typedef SaUint64T SaLckLockIdT;

/**
 * Tells a holder that its lock blocks a request.
 */
typedef void (*SaLckLockWaiterCallbackT)(SaLckWaiterSignalT waiterSignal,
                                         SaLckLockIdT lockId,
                                         SaLckLockModeT modeHeld,
                                         SaLckLockModeT modeRequested);

/**
 * Reports the result of `saLckResourceUnlockAsync`.
 */
typedef void (*SaLckResourceUnlockCallbackT)(SaInvocationT invocation, SaAisErrorT error);

/**
 * The callbacks of a handle. Each may be NULL.
 */
typedef struct {
  /**
   * An asynchronous open has completed.
   */
  SaLckResourceOpenCallbackT saLckResourceOpenCallback;
  /**
   * An asynchronous lock request has completed.
   */
  SaLckLockGrantcallbackT saLckLockGrantCallback;
  /**
   * A held lock blocks a request.
   */
  SaLckLockWaiterCallbackT saLckLockWaiterCallback;
  /**
   * An asynchronous unlock has completed.
   */
  SaLckResourceUnlockCallbackT saLckResourceUnlockCallback;
} SaLckCallbacksT;

/**
 * Optional features, as a bit mask.
 */
typedef SaUint32T SaLckOptionsT;

/**
 * Flags for opening a resource.
 */
typedef SaUint32T SaLckResourceOpenFlagsT;

/**
 * Flags of a lock request.
 */
typedef SaUint32T SaLckLockFlagsT;

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

/**
 * Connects to the lock service.
 *
 * Stores the new handle. `callbacks` may be NULL. `version` is replaced with the supported version: B.03.01
 * from `.so.3` on, and B.01.01 before.
 *
 * # Errors
 * - `SA_AIS_ERR_VERSION`: the release letter differs, or the major version is 0 or too high.
 * - `SA_AIS_ERR_ACCESS`: the user may not connect to the daemon.
 */
SaAisErrorT saLckInitialize(SaLckHandleT *lckHandle,
                            const SaLckCallbacksT *callbacks,
                            SaVersionT *version);

/**
 * Gets the descriptor to poll for callbacks.
 *
 * It is readable while `saLckDispatch` has work, or the daemon is gone. Do not read or close it.
 */
SaAisErrorT saLckSelectionObjectGet(SaLckHandleT lckHandle, SaSelectionObjectT *selectionObject);

/**
 * Runs pending callbacks.
 *
 * `SA_DISPATCH_ONE` waits for one, `SA_DISPATCH_ALL` runs those that are pending, and `SA_DISPATCH_BLOCKING`
 * continues until `saLckFinalize`. A callback may call any function of the library.
 */
SaAisErrorT saLckDispatch(SaLckHandleT lckHandle,
                          SaDispatchFlagsT dispatchFlags);

/**
 * Disconnects from the lock service.
 *
 * Closes the handle's resources, as `saLckResourceClose` does. Pending callbacks are discarded.
 */
SaAisErrorT saLckFinalize(SaLckHandleT lckHandle);

/**
 * Gets the optional features of the lock service.
 *
 * Orphan locks are supported; deadlock detection is not.
 */
SaAisErrorT saLckOptionCheck(SaLckHandleT lckHandle, SaLckOptionsT *lckOptions);

/**
 * Opens or creates a lock resource.
 *
 * The timeout is ignored. Release the handle with `saLckResourceClose`.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: there is no such resource, and none is to be created.
 * - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
 * - `SA_AIS_ERR_NO_RESOURCES`: the service's memory limit is reached.
 */
SaAisErrorT saLckResourceOpen(SaLckHandleT lckHandle,
                              const SaNameT *lockResourceName,
                              SaLckResourceOpenFlagsT resourceFlags,
                              SaTimeT timeout,
                              SaLckResourceHandleT *lockResourceHandle);

/**
 * Opens or creates a lock resource without waiting.
 *
 * The open callback receives `invocation`, and the handle or error that `saLckResourceOpen` would return.
 *
 * # Errors
 * - `SA_AIS_ERR_INIT`: the handle has no open callback.
 * - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
 */
SaAisErrorT saLckResourceOpenAsync(SaLckHandleT lckHandle,
                                   SaInvocationT invocation,
                                   const SaNameT *lockResourceName,
                                   SaLckResourceOpenFlagsT resourceFlags);

/**
 * Closes a lock resource.
 *
 * Cancels the handle's requests and releases its locks. Those taken with `SA_LCK_LOCK_ORPHAN` stay until
 * `saLckLockPurge`.
 */
SaAisErrorT saLckResourceClose(SaLckResourceHandleT lockResourceHandle);

/**
 * Acquires a lock.
 *
 * The lock is held only if the call succeeds and `lockStatus` is `SA_LCK_LOCK_GRANTED`. Release it with
 * `saLckResourceUnlock`.
 *
 * An orphan lock is one that was taken with `SA_LCK_LOCK_ORPHAN` and whose holder has gone. If such a lock
 * blocks the request, at once or later, the status is `SA_LCK_LOCK_ORPHANED`. Recover the protected data, call
 * `saLckLockPurge`, and repeat the request. With `SA_LCK_LOCK_NO_QUEUE`, the status is
 * `SA_LCK_LOCK_NOT_QUEUED` whether or not the blocking lock is an orphan.
 *
 * While the request waits, the holders' waiter callbacks receive `waiterSignal`, and other threads can use the
 * handle.
 *
 * # Errors
 * - `SA_AIS_ERR_TIMEOUT`: the lock was not granted in time. The request is withdrawn.
 * - `SA_AIS_ERR_TRY_AGAIN`: the partition has no quorum.
 * - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
 * - `SA_AIS_ERR_NO_RESOURCES`: the limit on locks is reached.
 */
SaAisErrorT saLckResourceLock(SaLckResourceHandleT lockResourceHandle,
                              SaLckLockIdT *lockId,
                              SaLckLockModeT lockMode,
                              SaLckLockFlagsT lockFlags,
                              SaLckWaiterSignalT waiterSignal,
                              SaTimeT timeout,
                              SaLckLockStatusT *lockStatus);

/**
 * Requests a lock without waiting.
 *
 * The grant callback receives `invocation` and the result that `saLckResourceLock` would return.
 * `saLckResourceUnlock` cancels the request, and the grant callback is then not called.
 *
 * # Errors
 * - `SA_AIS_ERR_INIT`: the handle has no grant callback.
 * - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
 */
SaAisErrorT saLckResourceLockAsync(SaLckResourceHandleT lockResourceHandle,
                                   SaInvocationT invocation,
                                   SaLckLockIdT *lockId,
                                   SaLckLockModeT lockMode,
                                   SaLckLockFlagsT lockFlags,
                                   SaLckWaiterSignalT waiterSignal);

/**
 * Releases a lock or cancels a request.
 *
 * The timeout is ignored.
 *
 * # Errors
 * - `SA_AIS_ERR_NOT_EXIST`: the id is unknown, the lock has been released, or its resource has been closed.
 * - `SA_AIS_ERR_BAD_HANDLE`: the lock and its resource handle were lost when partitions merged.
 */
SaAisErrorT saLckResourceUnlock(SaLckLockIdT lockId,
                                SaTimeT timeout);

/**
 * Releases a lock without waiting.
 *
 * The unlock callback receives `invocation` and the result that `saLckResourceUnlock` would return.
 *
 * # Errors
 * - `SA_AIS_ERR_INIT`: the handle has no unlock callback.
 * - `SA_AIS_ERR_NOT_EXIST`: the id is unknown, the lock has been released, or its resource has been closed.
 */
SaAisErrorT saLckResourceUnlockAsync(SaInvocationT invocation,
                                     SaLckLockIdT lockId);

/**
 * Releases the orphan locks of a resource.
 *
 * These are locks taken with `SA_LCK_LOCK_ORPHAN` whose holder has closed the resource, exited or left the
 * cluster.
 */
SaAisErrorT saLckLockPurge(SaLckResourceHandleT lockResourceHandle);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  /* EVENSONG_SALCK_H */
