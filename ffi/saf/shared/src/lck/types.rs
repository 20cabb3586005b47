//! Types and constants of `saLck.h`.

use evensong_types::saais::*;

/// A connection to the lock service.
pub type SaLckHandleT = SaUint64T;
/// A held or pending lock.
pub type SaLckLockIdT = SaUint64T;
/// An open lock resource.
pub type SaLckResourceHandleT = SaUint64T;
/// Flags of a lock request.
pub type SaLckLockFlagsT = SaUint32T;
/// Flags for opening a resource.
pub type SaLckResourceOpenFlagsT = SaUint32T;
/// Optional features, as a bit mask.
pub type SaLckOptionsT = SaUint32T;
/// A value that a blocked request passes to the holders.
pub type SaLckWaiterSignalT = SaUint64T;
/// Lock flag: do not wait for a busy lock.
pub const SA_LCK_LOCK_NO_QUEUE: u32 = 1;
/// Lock flag: keep the lock after its holder has gone, until `saLckLockPurge`.
pub const SA_LCK_LOCK_ORPHAN: u32 = 2;
/// Open flag: create the resource if it does not exist.
pub const SA_LCK_RESOURCE_CREATE: u32 = 1;
/// Option: orphan locks are supported.
pub const SA_LCK_OPT_ORPHAN_LOCKS: u32 = 1;
/// Option: deadlocks are detected.
pub const SA_LCK_OPT_DEADLOCK_DETECTION: u32 = 2;

/// The outcome of a lock request.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaLckLockStatusT {
    /// The lock is held.
    SA_LCK_LOCK_GRANTED = 1,
    /// Granting it would cause a deadlock; never reported.
    SA_LCK_LOCK_DEADLOCK = 2,
    /// The lock is busy, and `SA_LCK_LOCK_NO_QUEUE` was set.
    SA_LCK_LOCK_NOT_QUEUED = 3,
    /// An orphan lock blocks the request.
    SA_LCK_LOCK_ORPHANED = 4,
    /// The limit on locks was reached; never reported. The call fails instead.
    SA_LCK_LOCK_NO_MORE = 5,
    /// The caller already holds the exclusive lock.
    SA_LCK_LOCK_DUPLICATE_EX = 6,
}

/// A lock mode.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaLckLockModeT {
    /// Protected read: shared with other readers.
    SA_LCK_PR_LOCK_MODE = 1,
    /// Exclusive.
    SA_LCK_EX_LOCK_MODE = 2,
}

/// A limit of the service (since version B.03 of the specification).
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaLckLimitIdT {
    /// Locks in the cluster.
    SA_LCK_MAX_NUM_LOCKS_ID = 1,
}

/// Reports the result of `saLckResourceOpenAsync`.
pub type SaLckResourceOpenCallbackT = Option<
    unsafe extern "C-unwind" fn(
        invocation: SaInvocationT,
        lockResourceHandle: SaLckResourceHandleT,
        error: SaAisErrorT,
    ),
>;

/// Reports the result of `saLckResourceLockAsync`. The lowercase "callback" in the name is as in openais.
pub type SaLckLockGrantcallbackT =
    Option<unsafe extern "C-unwind" fn(invocation: SaInvocationT, lockStatus: SaLckLockStatusT, error: SaAisErrorT)>;

/// Tells a holder that its lock blocks a request.
pub type SaLckLockWaiterCallbackT = Option<
    unsafe extern "C-unwind" fn(
        waiterSignal: SaLckWaiterSignalT,
        lockId: SaLckLockIdT,
        modeHeld: SaLckLockModeT,
        modeRequested: SaLckLockModeT,
    ),
>;

/// Reports the result of `saLckResourceUnlockAsync`.
pub type SaLckResourceUnlockCallbackT =
    Option<unsafe extern "C-unwind" fn(invocation: SaInvocationT, error: SaAisErrorT)>;

/// The callbacks of a handle. Each may be NULL.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct SaLckCallbacksT {
    /// An asynchronous open has completed.
    pub saLckResourceOpenCallback: SaLckResourceOpenCallbackT,
    /// An asynchronous lock request has completed.
    pub saLckLockGrantCallback: SaLckLockGrantcallbackT,
    /// A held lock blocks a request.
    pub saLckLockWaiterCallback: SaLckLockWaiterCallbackT,
    /// An asynchronous unlock has completed.
    pub saLckResourceUnlockCallback: SaLckResourceUnlockCallbackT,
}

// SAFETY: a `repr(C)` enum with small values.
unsafe impl evensong_types::CEnum for SaLckLockModeT {}
// SAFETY: a `repr(C)` enum with small values.
unsafe impl evensong_types::CEnum for SaLckLimitIdT {}
