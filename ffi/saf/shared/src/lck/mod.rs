//! The client side of the SA Forum lock service.

pub mod types;

use std::any::TypeId;

use evensong_proto::saf::lck::{LockStatus, Op, LOCKS_MAX};
use evensong_proto::saf::{Answer, Event, FOREVER};
use evensong_proto::Status;
use evensong_runtime::arguments::{output, to_result};
use evensong_types::saais::*;

use crate::arguments::{ensure, negotiate, Version};
use crate::object::Object;
use crate::session::{self, outcome, status_of, Api, ApiId, Callback, Completion, Session};
use crate::table::{unique, Table};
use crate::{time, Result};
use types::{SaLckLockModeT::*, SaLckLockStatusT::*, *};

pub const API: ApiId = TypeId::of::<SaLckCallbacksT>;

/// Held and pending locks.
static LOCKS: Table<Lock> = Table::new();

struct Lock {
    resource: Object,
    /// The number of asynchronous unlocks whose result is not known yet.
    unlocks: usize,
}

/// Whether the client still expects callbacks for the lock: the lock is still in `LOCKS`, and no asynchronous unlock is
/// pending.
fn is_wanted(lock: SaLckLockIdT) -> bool {
    LOCKS.with(lock, |lock| Ok(lock.unlocks == 0)).unwrap_or(false)
}

impl Api for SaLckCallbacksT {
    fn notify(&self, event: Event) -> Option<Callback> {
        let Event::LockWaiter { lock, signal, held_exclusive, wants_exclusive } = event else { return None };
        let callback = self.saLckLockWaiterCallback.filter(|_| is_wanted(lock))?;
        let mode = |exclusive| if exclusive { SA_LCK_EX_LOCK_MODE } else { SA_LCK_PR_LOCK_MODE };
        // SAFETY: the client supplied the callback.
        Some(Box::new(move |_, _| unsafe { callback(signal, lock, mode(held_exclusive), mode(wants_exclusive)) }))
    }

    fn release(&self, is_closed: &dyn Fn(&Object) -> bool) {
        LOCKS.discard_if(|lock| is_closed(&lock.resource));
    }
}

pub fn initialize(callbacks: Option<&SaLckCallbacksT>, version: Option<&mut SaVersionT>, own: Version) -> Result<u64> {
    negotiate(version, own)?;
    Session::open(Box::new(callbacks.copied().unwrap_or_default()))
}

pub fn open(session: u64, name: &[u8], flags: u32, invocation: Option<SaInvocationT>) -> Result<u64> {
    let resource = Object::new(API, session, flags, SA_LCK_RESOURCE_CREATE)?;
    let op = Op::Open { handle: resource.handle, name: name.into(), create: resource.has(SA_LCK_RESOURCE_CREATE) };
    resource.open(op.into(), invocation, resource.session.state::<SaLckCallbacksT>()?.saLckResourceOpenCallback)
}

/// The arguments of a lock call.
pub struct LockRequest {
    pub resource: SaLckResourceHandleT,
    pub id: *mut SaLckLockIdT,
    pub mode: u32,
    pub flags: SaLckLockFlagsT,
    pub signal: SaLckWaiterSignalT,
}

impl LockRequest {
    /// Validates the request, creates the lock's id, and returns it with the operation to send. The id is written to
    /// the client's output pointer before the request is sent, because another thread may run the lock's callbacks at
    /// once.
    unsafe fn register(&self, resource: &Object, timeout: u64) -> Result<(SaLckLockIdT, Op)> {
        let exclusive = self.mode == SA_LCK_EX_LOCK_MODE as u32;
        ensure(exclusive || self.mode == SA_LCK_PR_LOCK_MODE as u32, Status::InvalidParam)?;
        ensure(self.flags & !(SA_LCK_LOCK_NO_QUEUE | SA_LCK_LOCK_ORPHAN) == 0, Status::BadFlags)?;
        let lock = unique();
        // SAFETY: the client passes NULL or a valid pointer.
        unsafe { output(self.id, || LOCKS.insert(lock, Lock { resource: resource.clone(), unlocks: 0 })) }?;
        let (no_queue, orphan) = (self.flags & SA_LCK_LOCK_NO_QUEUE != 0, self.flags & SA_LCK_LOCK_ORPHAN != 0);
        Ok((lock, Op::Lock { handle: self.resource, lock, exclusive, no_queue, orphan, signal: self.signal, timeout }))
    }

    pub unsafe fn wait(&self, timeout: SaTimeT) -> Result<SaLckLockStatusT> {
        let resource = Object::get(API, self.resource)?;
        // SAFETY: the client passes NULL or a valid pointer.
        let (lock, op) = unsafe { self.register(&resource, time::duration(timeout)?) }?;
        match resource.session.call_waiting(op.into(), timeout != 0 && self.flags & SA_LCK_LOCK_NO_QUEUE == 0) {
            Ok(Some(Answer::Lock { status })) => Ok(settle(lock, status)),
            failure => {
                LOCKS.discard(lock);
                failure.and(Err(Status::Library))
            }
        }
    }

    pub unsafe fn submit(&self, invocation: SaInvocationT) -> Result {
        let resource = Object::get(API, self.resource)?;
        let callback = resource.session.state::<SaLckCallbacksT>()?.saLckLockGrantCallback.ok_or(Status::Init)?;
        // SAFETY: the client passes NULL or a valid pointer.
        let (lock, op) = unsafe { self.register(&resource, FOREVER) }?;
        let completion: Completion = Box::new(move |_, event| {
            let error = outcome(&event);
            let Event::Done { lock: status, .. } = event else { return None };
            // The daemon reports `SA_AIS_ERR_INTERRUPT` if an unlock has withdrawn the request.
            let is_cancelled = error == SaAisErrorT::SA_AIS_ERR_INTERRUPT || !is_wanted(lock);
            let status = settle(lock, status.unwrap_or(LockStatus::NotQueued));
            if is_cancelled {
                return None;
            }
            // SAFETY: the client supplied the callback.
            Some(Box::new(move |_, _| unsafe { callback(invocation, status, error) }))
        });
        resource.session.submit(op.into(), completion).inspect_err(|_| LOCKS.discard(lock))
    }
}

/// Converts the outcome of a lock request to its C value, and releases the lock's id unless the lock was granted.
fn settle(lock: SaLckLockIdT, status: LockStatus) -> SaLckLockStatusT {
    let refusal = match status {
        LockStatus::Granted => return SA_LCK_LOCK_GRANTED,
        LockStatus::NotQueued => SA_LCK_LOCK_NOT_QUEUED,
        LockStatus::Orphaned => SA_LCK_LOCK_ORPHANED,
        LockStatus::DuplicateExclusive => SA_LCK_LOCK_DUPLICATE_EX,
    };
    LOCKS.discard(lock);
    refusal
}

/// Calls `body` with the entry for `lock`. A lock id is not a handle in this API, so an unknown id gives
/// `SA_AIS_ERR_NOT_EXIST` instead of `SA_AIS_ERR_BAD_HANDLE`.
fn with_lock<T>(lock: SaLckLockIdT, body: impl FnOnce(&mut Lock) -> T) -> Result<T> {
    let result = LOCKS.with(lock, |lock| Ok(body(lock)));
    result.map_err(|error| if error == Status::BadHandle { Status::NotExist } else { error })
}

pub fn unlock(lock: SaLckLockIdT, invocation: Option<SaInvocationT>) -> Result {
    let Object { session, handle, .. } = with_lock(lock, |lock| lock.resource.clone())?;
    let op = Op::Unlock { handle, lock };
    let Some(invocation) = invocation else {
        let result = session.run(op);
        settle_unlock(lock, result);
        return result;
    };
    let callback = session.state::<SaLckCallbacksT>()?.saLckResourceUnlockCallback.ok_or(Status::Init)?;
    let count = move |change| with_lock(lock, |lock| lock.unlocks = lock.unlocks.saturating_add_signed(change));
    let finish = move |result| {
        if count(-1).is_ok() {
            settle_unlock(lock, result);
        }
    };
    let completion: Completion = Box::new(move |_, event| {
        finish(to_result(status_of(&event)));
        let error = outcome(&event);
        // SAFETY: the client supplied the callback.
        Some(Box::new(move |_, _| unsafe { callback(invocation, error) }))
    });
    count(1)?;
    session.submit(op.into(), completion).inspect_err(|error| finish(Err(*error)))
}

/// Handles the result of an unlock: releases the lock's id, unless the client may have to unlock again.
fn settle_unlock(lock: SaLckLockIdT, result: Result) {
    // NotExist can mean that the unlock overtook another thread's lock request, which may still be granted.
    if !matches!(result, Err(Status::TryAgain | Status::NotExist)) {
        LOCKS.discard(lock);
    }
}

pub fn purge(handle: u64) -> Result {
    Object::get(API, handle)?.session.run(Op::Purge { handle })
}

pub fn limit(session: u64, id: u32) -> Result<SaLimitValueT> {
    session::check(API, session)?;
    ensure(id == SaLckLimitIdT::SA_LCK_MAX_NUM_LOCKS_ID as u32, Status::InvalidParam)?;
    Ok(SaLimitValueT { uint64Value: LOCKS_MAX as u64 })
}
