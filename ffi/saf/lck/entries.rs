// The functions of `saLck.h` that all sonames share. The including crate defines `VERSION`.

use evensong_saf::lck::{self, types::*};

/// Connects to the lock service.
///
/// Stores the new handle. `callbacks` may be NULL. `version` is replaced with the supported version: B.03.01
/// from `.so.3` on, and B.01.01 before.
///
/// # Errors
/// - `SA_AIS_ERR_VERSION`: the release letter differs, or the major version is 0 or too high.
/// - `SA_AIS_ERR_ACCESS`: the user may not connect to the daemon.
#[no_mangle]
pub unsafe extern "C" fn saLckInitialize(
    lckHandle: *mut SaLckHandleT,
    callbacks: *const SaLckCallbacksT,
    version: *mut SaVersionT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(lckHandle, || lck::initialize(callbacks.as_ref(), version.as_mut(), VERSION)) })
}

/// Gets the descriptor to poll for callbacks.
///
/// It is readable while `saLckDispatch` has work, or the daemon is gone. Do not read or close it.
#[no_mangle]
pub unsafe extern "C" fn saLckSelectionObjectGet(
    lckHandle: SaLckHandleT,
    selectionObject: *mut SaSelectionObjectT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(selectionObject, || session::selection_object(lck::API, lckHandle)) })
}

/// Runs pending callbacks.
///
/// `SA_DISPATCH_ONE` waits for one, `SA_DISPATCH_ALL` runs those that are pending, and `SA_DISPATCH_BLOCKING`
/// continues until `saLckFinalize`. A callback may call any function of the library.
#[no_mangle]
pub unsafe extern "C-unwind" fn saLckDispatch(
    lckHandle: SaLckHandleT,
    dispatchFlags: MaybeUninit<SaDispatchFlagsT>,
) -> SaAisErrorT {
    // SAFETY: an argument of a C call is initialized.
    session::dispatch(lck::API, lckHandle, unsafe { number(dispatchFlags) })
}

/// Disconnects from the lock service.
///
/// Closes the handle's resources, as `saLckResourceClose` does. Pending callbacks are discarded.
#[no_mangle]
pub extern "C" fn saLckFinalize(lckHandle: SaLckHandleT) -> SaAisErrorT {
    call(&|| session::finalize(lck::API, lckHandle))
}

/// Gets the optional features of the lock service.
///
/// Orphan locks are supported; deadlock detection is not.
#[no_mangle]
pub unsafe extern "C" fn saLckOptionCheck(lckHandle: SaLckHandleT, lckOptions: *mut SaLckOptionsT) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { output(lckOptions, || session::check(lck::API, lckHandle).map(|()| SA_LCK_OPT_ORPHAN_LOCKS)) })
}

/// Opens or creates a lock resource.
///
/// The timeout is ignored. Release the handle with `saLckResourceClose`.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: there is no such resource, and none is to be created.
/// - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
/// - `SA_AIS_ERR_NO_RESOURCES`: the service's memory limit is reached.
#[no_mangle]
pub unsafe extern "C" fn saLckResourceOpen(
    lckHandle: SaLckHandleT,
    lockResourceName: *const SaNameT,
    resourceFlags: SaLckResourceOpenFlagsT,
    _timeout: SaTimeT,
    lockResourceHandle: *mut SaLckResourceHandleT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        output(lockResourceHandle, || lck::open(lckHandle, name(lockResourceName)?, resourceFlags, None))
    })
}

/// Opens or creates a lock resource without waiting.
///
/// The open callback receives `invocation`, and the handle or error that `saLckResourceOpen` would return.
///
/// # Errors
/// - `SA_AIS_ERR_INIT`: the handle has no open callback.
/// - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
#[no_mangle]
pub unsafe extern "C" fn saLckResourceOpenAsync(
    lckHandle: SaLckHandleT,
    invocation: SaInvocationT,
    lockResourceName: *const SaNameT,
    resourceFlags: SaLckResourceOpenFlagsT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe { lck::open(lckHandle, name(lockResourceName)?, resourceFlags, Some(invocation)).map(drop) })
}

/// Closes a lock resource.
///
/// Cancels the handle's requests and releases its locks. Those taken with `SA_LCK_LOCK_ORPHAN` stay until
/// `saLckLockPurge`.
#[no_mangle]
pub extern "C" fn saLckResourceClose(lockResourceHandle: SaLckResourceHandleT) -> SaAisErrorT {
    call(&|| object::close(lck::API, lockResourceHandle))
}

/// Acquires a lock.
///
/// The lock is held only if the call succeeds and `lockStatus` is `SA_LCK_LOCK_GRANTED`. Release it with
/// `saLckResourceUnlock`.
///
/// An orphan lock is one that was taken with `SA_LCK_LOCK_ORPHAN` and whose holder has gone. If such a lock
/// blocks the request, at once or later, the status is `SA_LCK_LOCK_ORPHANED`. Recover the protected data, call
/// `saLckLockPurge`, and repeat the request. With `SA_LCK_LOCK_NO_QUEUE`, the status is
/// `SA_LCK_LOCK_NOT_QUEUED` whether or not the blocking lock is an orphan.
///
/// While the request waits, the holders' waiter callbacks receive `waiterSignal`, and other threads can use the
/// handle.
///
/// # Errors
/// - `SA_AIS_ERR_TIMEOUT`: the lock was not granted in time. The request is withdrawn.
/// - `SA_AIS_ERR_TRY_AGAIN`: the partition has no quorum.
/// - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
/// - `SA_AIS_ERR_NO_RESOURCES`: the limit on locks is reached.
#[no_mangle]
pub unsafe extern "C" fn saLckResourceLock(
    lockResourceHandle: SaLckResourceHandleT,
    lockId: *mut SaLckLockIdT,
    lockMode: MaybeUninit<SaLckLockModeT>,
    lockFlags: SaLckLockFlagsT,
    waiterSignal: SaLckWaiterSignalT,
    timeout: SaTimeT,
    lockStatus: *mut SaLckLockStatusT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        let (resource, mode) = (lockResourceHandle, number(lockMode));
        let request = lck::LockRequest { resource, id: lockId, mode, flags: lockFlags, signal: waiterSignal };
        output(lockStatus, || request.wait(timeout))
    })
}

/// Requests a lock without waiting.
///
/// The grant callback receives `invocation` and the result that `saLckResourceLock` would return.
/// `saLckResourceUnlock` cancels the request, and the grant callback is then not called.
///
/// # Errors
/// - `SA_AIS_ERR_INIT`: the handle has no grant callback.
/// - `SA_AIS_ERR_BAD_FLAGS`: a flag is unknown.
#[no_mangle]
pub unsafe extern "C" fn saLckResourceLockAsync(
    lockResourceHandle: SaLckResourceHandleT,
    invocation: SaInvocationT,
    lockId: *mut SaLckLockIdT,
    lockMode: MaybeUninit<SaLckLockModeT>,
    lockFlags: SaLckLockFlagsT,
    waiterSignal: SaLckWaiterSignalT,
) -> SaAisErrorT {
    // SAFETY: the C caller passes NULL or valid pointers.
    call(&|| unsafe {
        let (resource, mode) = (lockResourceHandle, number(lockMode));
        lck::LockRequest { resource, id: lockId, mode, flags: lockFlags, signal: waiterSignal }.submit(invocation)
    })
}

/// Releases a lock or cancels a request.
///
/// The timeout is ignored.
///
/// # Errors
/// - `SA_AIS_ERR_NOT_EXIST`: the id is unknown, the lock has been released, or its resource has been closed.
/// - `SA_AIS_ERR_BAD_HANDLE`: the lock and its resource handle were lost when partitions merged.
#[no_mangle]
pub extern "C" fn saLckResourceUnlock(lockId: SaLckLockIdT, _timeout: SaTimeT) -> SaAisErrorT {
    call(&|| lck::unlock(lockId, None))
}

/// Releases a lock without waiting.
///
/// The unlock callback receives `invocation` and the result that `saLckResourceUnlock` would return.
///
/// # Errors
/// - `SA_AIS_ERR_INIT`: the handle has no unlock callback.
/// - `SA_AIS_ERR_NOT_EXIST`: the id is unknown, the lock has been released, or its resource has been closed.
#[no_mangle]
pub extern "C" fn saLckResourceUnlockAsync(invocation: SaInvocationT, lockId: SaLckLockIdT) -> SaAisErrorT {
    call(&|| lck::unlock(lockId, Some(invocation)))
}

/// Releases the orphan locks of a resource.
///
/// These are locks taken with `SA_LCK_LOCK_ORPHAN` whose holder has closed the resource, exited or left the
/// cluster.
#[no_mangle]
pub extern "C" fn saLckLockPurge(lockResourceHandle: SaLckResourceHandleT) -> SaAisErrorT {
    call(&|| lck::purge(lockResourceHandle))
}
