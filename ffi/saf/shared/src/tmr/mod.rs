//! The timer service. Timers live in the client's process and need neither the daemon nor a thread.

mod clock;
mod schedule;
pub mod types;

use std::cell::Cell;
use std::ffi::c_void;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::sync::Arc;

use evensong_connection::{lock_with_timeout, Mode};
use evensong_proto::Status;
use evensong_runtime::arguments::status;
use evensong_runtime::{heap, Handles};
use evensong_types::saais::*;
use parking_lot::Mutex;

use crate::arguments::{ensure, mode, negotiate};
use crate::Result;
use schedule::{Schedule, Timer};
use types::*;

static HANDLES: Handles<Timers> = Handles::new();

thread_local! {
    /// Keeps a handle's `selection_object` open while this thread polls it. The reference cannot live on the stack,
    /// because the thread may be cancelled in poll, and cancellation must not unwind through a destructor.
    static POLLED: Cell<Option<Arc<Timers>>> = const { Cell::new(None) };
}

struct Timers {
    callback: SaTmrTimerExpiredCallbackT,
    selection_object: OwnedFd,
    schedule: Mutex<Schedule>,
}

fn get(handle: SaTmrHandleT) -> Result<Arc<Timers>> {
    HANDLES.get(handle).ok_or(Status::BadHandle)
}

fn with<T>(handle: SaTmrHandleT, body: impl FnOnce(&mut Schedule) -> Result<T>) -> Result<T> {
    body(&mut *lock_with_timeout(&get(handle)?.schedule).ok_or(Status::TryAgain)?)
}

pub fn initialize(callbacks: Option<&SaTmrCallbacksT>, version: Option<&mut SaVersionT>) -> Result<SaTmrHandleT> {
    negotiate(version, (b'A', 1, 1))?;
    let callback = callbacks.and_then(|callbacks| callbacks.saTmrTimerExpiredCallback);
    let selection_object = clock::selection_object()?;
    HANDLES.insert(Timers { callback, schedule: Mutex::new(Schedule::new(&selection_object)?), selection_object })
}

pub fn selection_object(handle: SaTmrHandleT) -> Result<SaSelectionObjectT> {
    Ok(get(handle)?.selection_object.as_raw_fd() as u64)
}

pub fn finalize(handle: SaTmrHandleT) -> Result {
    let timers = HANDLES.remove(handle).ok_or(Status::BadHandle)?;
    if let Some(mut schedule) = lock_with_timeout(&timers.schedule) {
        schedule.wake();
    }
    Ok(())
}

pub fn start(handle: SaTmrHandleT, attributes: &SaTmrTimerAttributesT, data: *const c_void) -> Result<SaTmrTimerIdT> {
    ensure(get(handle)?.callback.is_some(), Status::Init)?;
    with(handle, |schedule| schedule.start(*attributes, data as usize))
}

pub fn reschedule(handle: SaTmrHandleT, id: SaTmrTimerIdT, attributes: &SaTmrTimerAttributesT) -> Result {
    with(handle, |schedule| schedule.reschedule(id, *attributes))
}

pub fn cancel(handle: SaTmrHandleT, id: SaTmrTimerIdT) -> Result<*mut c_void> {
    with(handle, |schedule| Ok(schedule.cancel(id)? as *mut c_void))
}

pub fn skip(handle: SaTmrHandleT, id: SaTmrTimerIdT) -> Result {
    with(handle, |schedule| schedule.skip(id))
}

pub fn remaining(handle: SaTmrHandleT, id: SaTmrTimerIdT) -> Result<SaTimeT> {
    with(handle, |schedule| schedule.remaining(id))
}

pub fn attributes(handle: SaTmrHandleT, id: SaTmrTimerIdT) -> Result<SaTmrTimerAttributesT> {
    with(handle, |schedule| Ok(schedule.get(id)?.attributes))
}

pub fn now(handle: SaTmrHandleT) -> Result<SaTimeT> {
    with(handle, |schedule| Ok(schedule.wall_clock().now()))
}

pub fn tick(handle: SaTmrHandleT) -> Result<SaTimeT> {
    with(handle, |schedule| Ok(schedule.wall_clock().resolution()))
}

#[derive(Clone, Copy)]
enum Step {
    Call(SaTmrTimerExpiredCallbackT, SaTmrTimerIdT, Timer),
    Wait(RawFd),
    Return,
}

/// Runs callbacks. The thread may be cancelled while it waits, or exit inside a callback. So, as in
/// `evensong_runtime::dispatch`, this function's stack frame has no destructor and holds no lock.
pub fn dispatch(handle: SaTmrHandleT, flags: u32) -> SaAisErrorT {
    let Some(mode) = mode(flags) else { return SaAisErrorT::SA_AIS_ERR_INVALID_PARAM };
    let mut began = None;
    loop {
        let mut step = Step::Return;
        let status = status(|| next_step(handle, mode, &mut began).map(|next| step = next));
        match step {
            Step::Call(Some(callback), id, timer) => {
                // SAFETY: the client supplied both the callback and the data pointer that is passed back to it.
                unsafe { callback(id, timer.data as *const c_void, timer.expirations) };
                if mode == Mode::One {
                    return SaAisErrorT::SA_AIS_OK;
                }
            }
            Step::Wait(fd) => evensong_runtime::dispatch::wait(fd),
            Step::Call(None, ..) | Step::Return => return SaAisErrorT::from_status(status),
        }
    }
}

/// Decides what `dispatch` does next. The first step sets `began` to the current wall-clock and monotonic times.
fn next_step(handle: SaTmrHandleT, mode: Mode, began: &mut Option<[i64; 2]>) -> Result<Step> {
    heap::prepare_thread()?;
    POLLED.set(None);
    let timers = match get(handle) {
        // The handle was finalized during this dispatch call, which then succeeds.
        Err(_) if began.is_some() => return Ok(Step::Return),
        timers => timers?,
    };
    let mut schedule = lock_with_timeout(&timers.schedule).ok_or(Status::TryAgain)?;
    let now = schedule.now();
    let began = *began.get_or_insert(now);
    // SA_DISPATCH_ALL handles only the timers that were due when the call began. Otherwise, a timer whose period is
    // shorter than its callback's run time would keep the call from returning.
    Ok(match schedule.expire(if mode == Mode::All { began } else { now }) {
        Some((id, timer)) => Step::Call(timers.callback, id, timer),
        None if mode == Mode::All => Step::Return,
        None => {
            POLLED.set(Some(timers.clone()));
            Step::Wait(timers.selection_object.as_raw_fd())
        }
    })
}
