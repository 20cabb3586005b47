//! Thread-local slots for the state of dispatch calls, so that the state is released even if a call never returns.
//!
//! A thread may be cancelled while a dispatch call waits or runs a callback, so the call's stack frame must have no
//! destructors (see `guard.rs`). The call keeps its state in a slot that the thread owns. When the thread ends,
//! including by cancellation or by `pthread_exit` in a callback, its unfinished calls are cleaned up. A callback may
//! dispatch another handle, so a thread has one slot per nesting level.
//!
//! A callback may also leave through `longjmp`, and its dispatch call then never continues. This is detected when the
//! thread next dispatches from a stack frame that is no deeper than that of the unfinished call, because a nested call
//! would be deeper. The abandoned call is then cleaned up as if the thread had ended.
//!
//! If a callback forks, the child inherits the unfinished call. The event that the callback is handling belongs to the
//! parent, so a child never cleans up the calls that it inherited.

use std::cell::RefCell;
use std::ops::Range;
use std::ptr::NonNull;
use std::thread::LocalKey;

use evensong_proto::Status;

use crate::{catch_panics, heap, sys};

/// The state of one dispatch call, as stored in a slot.
pub trait SlotState {
    /// Whether the call has ended, so that the slot needs no cleanup and can be reused.
    fn is_over(&self) -> bool;
    /// Cleans up a call that its thread will never return to.
    fn abandon(&mut self);
}

/// The slots of one thread. Each library keeps this in a `thread_local`.
pub struct DispatchSlots<T: SlotState>(RefCell<SlotList<T>>);

struct SlotList<T> {
    /// The id of the process that allocated the first slot. It differs from the current id in a forked child.
    process: u32,
    /// Each slot, with the address of the stack frame that started its call.
    all: Vec<(NonNull<T>, usize)>,
    /// The address range of the thread's stack, looked up on first use.
    stack: Option<Range<usize>>,
}

impl<T: SlotState> SlotList<T> {
    /// Cleans up the lost calls, which a `longjmp` skipped: those that started at the depth of `frame` or deeper (at a
    /// lower address). Only frames on the thread's own stack are compared. A client may use other stacks too, and
    /// addresses on different stacks say nothing about nesting.
    fn abandon_lost(&mut self, frame: usize) {
        // SAFETY: the slot is a leaked box that only `drop` frees, and only this thread uses it.
        let is_lost = |(slot, begun): &(NonNull<T>, usize)| *begun <= frame && unsafe { !slot.as_ref().is_over() };
        // Check the process id second: it costs a system call, and lost calls are rare.
        if !self.all.iter().any(is_lost) || self.process != std::process::id() {
            return;
        }
        let stack = self.stack.get_or_insert_with(sys::stack);
        for (slot, begun) in &mut self.all {
            if *begun <= frame && stack.contains(begun) && stack.contains(&frame) {
                // SAFETY: as above, and the frame that used this slot no longer exists.
                let state = unsafe { slot.as_mut() };
                if !state.is_over() {
                    state.abandon();
                }
            }
        }
    }
}

impl<T: SlotState> Default for DispatchSlots<T> {
    fn default() -> DispatchSlots<T> {
        DispatchSlots::new()
    }
}

impl<T: SlotState> DispatchSlots<T> {
    /// Creates an empty set of slots.
    pub const fn new() -> DispatchSlots<T> {
        DispatchSlots(RefCell::new(SlotList { process: 0, all: Vec::new(), stack: None }))
    }

    /// Whether the caller is a signal handler that interrupted this thread while it was modifying the slots.
    fn is_interrupted(&self) -> bool {
        self.0.try_borrow_mut().is_err()
    }

    /// Stores `state` in a free slot. The slot stays taken until the state reports that its call is over. `frame` is an
    /// address in the stack frame that runs the callbacks.
    pub fn put(&self, state: T, frame: usize) -> NonNull<T> {
        let mut list = self.0.borrow_mut();
        if !list.all.is_empty() {
            list.abandon_lost(frame);
        }
        for (slot, begun) in &mut list.all {
            // SAFETY: the slot is a leaked box that only `drop` frees, and a call that is over no longer uses it.
            unsafe {
                if slot.as_ref().is_over() {
                    *begun = frame;
                    slot.write(state);
                    return *slot;
                }
            }
        }
        let slot = NonNull::from(Box::leak(Box::new(state)));
        if list.all.is_empty() {
            list.process = std::process::id();
        }
        list.all.push((slot, frame));
        slot
    }
}

impl<T: SlotState> Drop for DispatchSlots<T> {
    fn drop(&mut self) {
        let list = self.0.get_mut();
        if list.all.is_empty() || list.process != std::process::id() {
            return;
        }
        for (slot, _) in list.all.drain(..) {
            // SAFETY: the slot is a leaked box, and the thread that used it is exiting.
            let mut state = unsafe { Box::from_raw(slot.as_ptr()) };
            if !state.is_over() {
                state.abandon();
            }
        }
    }
}

/// A pointer to the slot of a running dispatch call. Only that call uses it, and only until the call is over.
pub struct Active<T>(NonNull<T>);

impl<T> Clone for Active<T> {
    fn clone(&self) -> Active<T> {
        *self
    }
}

impl<T> Copy for Active<T> {}

impl<T: SlotState + 'static> Active<T> {
    /// Creates the state of a dispatch call and stores it in one of this thread's slots.
    pub fn begin(
        slots: &'static LocalKey<DispatchSlots<T>>,
        state: impl FnOnce() -> Result<T, Status>,
    ) -> Result<Active<T>, Status> {
        heap::prepare_thread()?;
        let mut begun = Err(Status::Library);
        // The address of `begun` identifies the caller's frame, because its offset from that frame is constant.
        let frame = (&raw const begun).addr();
        catch_panics(|| {
            begun = match slots.try_with(DispatchSlots::is_interrupted) {
                Ok(true) => Err(Status::TryAgain),
                Ok(false) => state().map(|state| Active(slots.with(|slots| slots.put(state, frame)))),
                // The thread is exiting and its slots are already destroyed. Dispatching is still allowed, so leak a
                // slot.
                Err(_) => state().map(|state| Active(NonNull::from(Box::leak(Box::new(state))))),
            };
            Status::Ok
        });
        begun
    }

    /// The state of the call.
    pub fn state(&mut self) -> &mut T {
        // SAFETY: a slot is used by one call at a time, and only by its own thread.
        unsafe { self.0.as_mut() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU32, Ordering};
    use std::sync::Arc;

    struct Counted(Option<Arc<AtomicU32>>);

    impl SlotState for Counted {
        fn is_over(&self) -> bool {
            self.0.is_none()
        }

        fn abandon(&mut self) {
            if let Some(count) = self.0.take() {
                count.fetch_add(1, Ordering::Relaxed);
            }
        }
    }

    thread_local! {
        static SLOTS: DispatchSlots<Counted> = const { DispatchSlots::new() };
    }

    #[test]
    fn unfinished_calls_are_abandoned_at_thread_exit() {
        let count = Arc::new(AtomicU32::new(0));
        let given = Arc::clone(&count);
        let thread = std::thread::spawn(move || {
            SLOTS.with(|slots| {
                // The frame addresses 2 and 1 are outside the thread's stack, so `put` itself abandons no call.
                let mut first = slots.put(Counted(Some(Arc::clone(&given))), 2);
                let second = slots.put(Counted(Some(Arc::clone(&given))), 1);
                assert_ne!(first, second);
                // SAFETY: the slot belongs to this thread.
                unsafe { first.as_mut() }.0 = None;
                assert_eq!(slots.put(Counted(Some(given)), 2), first);
            });
        });
        thread.join().expect("no panic");
        assert_eq!(count.load(Ordering::Relaxed), 2);
    }

    #[test]
    fn calls_skipped_by_longjmp_are_abandoned_by_the_next_dispatch() {
        let count = Arc::new(AtomicU32::new(0));
        let given = Arc::clone(&count);
        let thread = std::thread::spawn(move || {
            let here = (&raw const given).addr();
            let abandoned = || given.load(Ordering::Relaxed);
            SLOTS.with(|slots| {
                let put = |frame| slots.put(Counted(Some(Arc::clone(&given))), frame);
                put(here);
                put(here - 64);
                assert_eq!(abandoned(), 0, "a nested dispatch must not abandon a call");
                put(usize::MAX);
                assert_eq!(abandoned(), 0, "a dispatch on another stack must not abandon a call");
                put(here - 64);
                assert_eq!(abandoned(), 1);
                put(here);
                assert_eq!(abandoned(), 3);
            });
        });
        thread.join().expect("no panic");
    }
}
