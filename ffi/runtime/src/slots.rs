//! Thread-local slots for the state of dispatch calls, so that the state is released even if a call never returns.
//!
//! A thread may be cancelled while a dispatch call waits or runs a callback, so the call's stack frame must have no
//! destructors (see `guard.rs`). The call keeps its state in a slot that the thread owns. When the thread ends,
//! including by cancellation or by `pthread_exit` in a callback, its unfinished calls are cleaned up.
//!
//! A thread can have many unfinished calls: nested ones, those of suspended coroutines, and those that a `longjmp` or
//! an exception has left for good. The last kind must not use up the memory, but cannot be recognized for certain. The
//! only evidence is that a later call has *displaced* a call, by beginning at the same stack address. Even that
//! happens to a live call if a coroutine library copies stacks. So displaced calls stay intact up to a generous limit,
//! and only the oldest beyond it are abandoned. If such a call continues after all, it finds that out from its ticket,
//! and never uses the slot again.

use std::cell::RefCell;
use std::mem::ManuallyDrop;
use std::ptr::NonNull;
use std::thread::LocalKey;

use evensong_proto::Status;

use crate::catch_panics;
use crate::thread_exit::at_thread_exit;

/// This many displaced calls of one [`Owner`] are kept, whatever their size.
const KEPT_CALLS: usize = 16;
/// More are kept as long as they hold at most this many bytes together.
const KEPT_BYTES: usize = 8 << 20;
/// The least that a call counts for, which limits the number of slots that each dispatch call has to search.
const CALL_BYTES: usize = 8 << 10;

/// Whose limit a displaced call counts against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    /// This handle's.
    Handle(u64),
    /// The one that all finalized handles share.
    Finalized,
}

/// The state of one dispatch call, as stored in a slot.
pub trait SlotState {
    /// Whether the call has ended, so that the slot needs no cleanup and can be reused.
    fn is_over(&self) -> bool;
    /// The owner of a call that has not ended.
    fn owner(&self) -> Owner;
    /// The bytes that abandoning the call could free.
    fn size(&self) -> usize;
    /// Ends a call that its thread is not expected to return to.
    fn abandon(&mut self);
}

struct Slot<T> {
    state: T,
    /// The number of the call among those of its thread; 0 once it is abandoned.
    ticket: u64,
    /// An address in the stack frame that began the call.
    frame: usize,
    is_displaced: bool,
}

/// The slots of one thread. Each library keeps this in a `thread_local`. It has no destructor, because a signal handler
/// that finalizes a handle reads it (see `thread_exit.rs`).
pub struct DispatchSlots<T: SlotState>(RefCell<SlotList<T>>);

struct SlotList<T> {
    /// The id of the process that allocated the first slot. It differs from the current id in a forked child.
    process: u32,
    last_ticket: u64,
    /// Leaked boxes that only the thread's exit frees, because an abandoned call may still read its slot's ticket.
    /// A forked child never frees them, and keeps the list too, so that leak checkers can still reach them.
    all: ManuallyDrop<Vec<NonNull<Slot<T>>>>,
}

impl<T: SlotState> SlotList<T> {
    fn slots(&mut self) -> impl Iterator<Item = &mut Slot<T>> {
        // SAFETY: only this thread uses the slots, and a call keeps no reference to its slot while client code runs.
        self.all.iter_mut().map(|slot| unsafe { slot.as_mut() })
    }

    fn unfinished(&mut self) -> impl Iterator<Item = &mut Slot<T>> {
        self.slots().filter(|slot| !slot.state.is_over())
    }

    fn displaced(&mut self, owner: Owner) -> impl Iterator<Item = &mut Slot<T>> {
        self.unfinished().filter(move |slot| slot.is_displaced && slot.state.owner() == owner)
    }

    /// Records that a call begins at `frame`. Every call does so, and so at most one has yet to be displaced there.
    #[inline]
    fn displace(&mut self, frame: usize) {
        let Some(slot) = self.unfinished().find(|slot| slot.frame == frame && !slot.is_displaced) else { return };
        slot.is_displaced = true;
        let owner = slot.state.owner();
        self.trim(owner);
        // Another thread may have finalized a handle.
        self.trim(Owner::Finalized);
    }

    /// Abandons the oldest displaced calls of `owner` that exceed the limit.
    #[cold]
    fn trim(&mut self, owner: Owner) {
        let add = |(calls, bytes): (usize, usize), slot: &mut Slot<T>| {
            (calls + 1, bytes.saturating_add(slot.state.size().max(CALL_BYTES)))
        };
        loop {
            let (calls, bytes) = self.displaced(owner).fold((0, 0), add);
            if calls <= KEPT_CALLS || bytes <= KEPT_BYTES {
                return;
            }
            let Some(oldest) = self.displaced(owner).min_by_key(|slot| slot.ticket) else { return };
            oldest.ticket = 0;
            oldest.state.abandon();
        }
    }

    /// Stores the state of a call that begins at `frame` in a free slot.
    #[inline]
    fn put(&mut self, state: T, frame: usize) -> Active<T> {
        self.displace(frame);
        self.last_ticket += 1;
        let ticket = self.last_ticket;
        let new = Slot { state, ticket, frame, is_displaced: false };
        // SAFETY: as in `slots`.
        if let Some(&slot) = self.all.iter().find(|slot| unsafe { slot.as_ref() }.state.is_over()) {
            // SAFETY: a call that is over has nothing to drop, and no longer uses its slot.
            unsafe { slot.write(new) };
            return Active { slot, ticket };
        }
        if self.all.is_empty() {
            self.process = std::process::id();
        }
        let slot = NonNull::from(Box::leak(Box::new(new)));
        self.all.push(slot);
        Active { slot, ticket }
    }

    /// Abandons the unfinished calls of a thread that is exiting, and frees its slots.
    fn release(&mut self) {
        // A forked child leaves the cleanup to its exit, because a lock may belong to a thread that it lacks.
        if self.process != std::process::id() {
            return;
        }
        self.unfinished().for_each(|slot| slot.state.abandon());
        for slot in std::mem::take(&mut *self.all) {
            // SAFETY: the slot is a leaked box, and the thread that used it is exiting.
            drop(unsafe { Box::from_raw(slot.as_ptr()) });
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
        const { assert!(!std::mem::needs_drop::<DispatchSlots<T>>()) };
        DispatchSlots(RefCell::new(SlotList { process: 0, last_ticket: 0, all: ManuallyDrop::new(Vec::new()) }))
    }

    /// Runs `action` on this thread's slots, unless a signal handler has interrupted a change of the slots.
    fn with_list(slots: &'static LocalKey<DispatchSlots<T>>, action: impl FnOnce(&mut SlotList<T>)) {
        slots.with(|slots| {
            if let Ok(mut list) = slots.0.try_borrow_mut() {
                action(&mut list);
            }
        });
    }

    /// Visits this thread's unfinished calls. The second argument says whether the call is displaced.
    pub(crate) fn for_each(slots: &'static LocalKey<DispatchSlots<T>>, mut visit: impl FnMut(&mut T, bool)) {
        Self::with_list(slots, |list| list.unfinished().for_each(|slot| visit(&mut slot.state, slot.is_displaced)));
    }

    /// Applies the limit of finalized handles, after this thread has finalized one.
    pub(crate) fn trim_finalized(slots: &'static LocalKey<DispatchSlots<T>>) {
        Self::with_list(slots, |list| list.trim(Owner::Finalized));
    }
}

/// A dispatch call's reference to its slot.
pub struct Active<T> {
    slot: NonNull<Slot<T>>,
    ticket: u64,
}

impl<T: SlotState + 'static> Active<T> {
    /// Creates the state of a dispatch call and stores it in one of this thread's slots.
    #[inline]
    pub fn begin(
        slots: &'static LocalKey<DispatchSlots<T>>,
        state: impl FnOnce() -> Result<T, Status> + Copy,
    ) -> Result<Active<T>, Status> {
        let mut begun = Err(Status::Library);
        // The address of `begun` identifies the caller's frame, because its offset from that frame is constant.
        let frame = (&raw const begun).addr();
        catch_panics(|| {
            begun = slots.with(|own| {
                // This fails if a signal handler has interrupted this thread while it was modifying the slots.
                let mut list = own.0.try_borrow_mut().map_err(|_| Status::TryAgain)?;
                // The state pins its handle, and so comes before any allocation. A signal handler that finalizes the
                // handle would otherwise free it in the middle of `malloc`.
                let state = state()?;
                if list.all.is_empty() {
                    at_thread_exit(move || DispatchSlots::with_list(slots, SlotList::release))?;
                }
                Ok(list.put(state, frame))
            });
            Status::Ok
        });
        begun
    }

    /// The state of the call, or `None` if the call has been abandoned.
    #[inline]
    pub fn state(&mut self) -> Option<&mut T> {
        // SAFETY: the slot lives as long as its thread, and only that thread uses it.
        let slot = unsafe { self.slot.as_mut() };
        (slot.ticket == self.ticket).then_some(&mut slot.state)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    /// A call that is unfinished as long as it holds its reference.
    struct Call(Option<Arc<()>>, Owner, usize);

    impl SlotState for Call {
        fn is_over(&self) -> bool {
            self.0.is_none()
        }

        fn owner(&self) -> Owner {
            self.1
        }

        fn size(&self) -> usize {
            self.2
        }

        fn abandon(&mut self) {
            self.0 = None;
        }
    }

    fn put(slots: &DispatchSlots<Call>, owner: Owner, size: usize, frame: usize) -> Active<Call> {
        slots.0.borrow_mut().put(Call(Some(Arc::new(())), owner, size), frame)
    }

    fn intact(calls: &mut [Active<Call>]) -> Vec<usize> {
        (0..calls.len()).filter(|at| calls[*at].state().is_some()).collect()
    }

    #[test]
    fn a_finished_call_frees_its_slot() {
        let slots = DispatchSlots::new();
        let [mut first, _second] = [2, 1].map(|frame| put(&slots, Owner::Handle(1), 0, frame));
        first.state().expect("it is intact").0 = None;
        assert_eq!(put(&slots, Owner::Handle(1), 0, 2).slot, first.slot);
    }

    #[test]
    fn the_exit_of_a_thread_ends_its_calls_in_every_set_of_slots() {
        thread_local! {
            static FIRST: DispatchSlots<Call> = const { DispatchSlots::new() };
            static SECOND: DispatchSlots<Call> = const { DispatchSlots::new() };
        }
        let reference = Arc::new(());
        let shared = Arc::clone(&reference);
        let thread = std::thread::spawn(move || {
            for slots in [&FIRST, &SECOND, &FIRST] {
                let call = || Ok(Call(Some(Arc::clone(&shared)), Owner::Handle(1), 0));
                assert!(Active::begin(slots, call).is_ok());
            }
            assert_eq!(Arc::strong_count(&shared), 5);
        });
        thread.join().expect("no panic");
        assert_eq!(Arc::strong_count(&reference), 1);
    }

    #[test]
    fn calls_at_different_addresses_or_of_different_handles_stay_intact() {
        let slots = DispatchSlots::new();
        let mut calls = Vec::from_iter((0..2000).map(|frame| put(&slots, Owner::Handle(1), 1 << 30, frame)));
        calls.extend((2..2002).map(|handle| put(&slots, Owner::Handle(handle), 1 << 30, 5000)));
        assert_eq!(intact(&mut calls).len(), 4000);
    }

    #[test]
    fn only_the_oldest_displaced_calls_beyond_the_limit_are_abandoned() {
        for (owner, size, kept) in
            [(Owner::Handle(1), 10, 1024), (Owner::Handle(1), 1 << 18, 32), (Owner::Finalized, 1 << 30, 16)]
        {
            let slots = DispatchSlots::new();
            let mut calls = Vec::from_iter((0..1500).map(|_| put(&slots, owner, size, 1)));
            // The last call is not displaced.
            assert_eq!(intact(&mut calls), Vec::from_iter(1499 - kept..1500));
            assert_eq!(slots.0.borrow().all.len(), kept + 1, "the slots of abandoned calls must be reused");
        }
    }
}
