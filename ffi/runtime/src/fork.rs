//! The fork handlers that keep a callback's arguments intact in a child process.
//!
//! Only the forking thread exists in the child, so only its dispatch calls need a copy of their events.

use std::sync::atomic::Ordering;

use evensong_proto::Status;

use crate::dispatch::{LoopState, Source};
use crate::DispatchSlots;

/// Registers the handlers for the dispatch calls of `S`, unless that has been done.
#[inline]
pub fn watch<S: Source>() -> Result<(), Status> {
    if S::handles().watches_forks.load(Ordering::Acquire) {
        return Ok(());
    }
    register::<S>()
}

/// Racing threads may both register the handlers, which do no harm if they run twice.
#[cold]
fn register<S: Source>() -> Result<(), Status> {
    // SAFETY: libc removes the handlers when the library is unloaded.
    if unsafe { libc::pthread_atfork(Some(before::<S>), Some(in_parent::<S>), Some(in_child::<S>)) } != 0 {
        return Err(Status::NoMemory);
    }
    S::handles().watches_forks.store(true, Ordering::Release);
    Ok(())
}

fn for_each_call<S: Source>(visit: impl Fn(&mut LoopState<S>)) {
    DispatchSlots::for_each(S::slots(), |call, _| visit(call));
}

extern "C" fn before<S: Source>() {
    for_each_call::<S>(LoopState::before_fork);
}

extern "C" fn in_parent<S: Source>() {
    for_each_call::<S>(LoopState::after_fork_in_parent);
}

extern "C" fn in_child<S: Source>() {
    // SAFETY: a new child has one thread, and the libraries never fork inside a call on a connection.
    for_each_call::<S>(|call| unsafe { call.after_fork_in_child() });
}
