//! Dispatching: from events in the ring to calls of the program's functions.
//!
//! Programs cancel threads that wait here (pthread_cancel), and their functions may end the
//! thread. So [`dispatch`] waits and calls back outside the guard, in a frame where nothing needs
//! to be destroyed; between that it takes guarded steps of a [`Turn`], which lies in a place of the
//! thread. The end of a thread that was cancelled cleans it up: what the callback had is released,
//! the reference to the handle is given back. No lock is held meanwhile.

use std::ffi::c_void;
use std::sync::atomic::Ordering;
use std::sync::Arc;

use evensong_client::{Connection, Course, Event, Extent, Next};
use evensong_proto::event::{self, kind};
use evensong_proto::ids::RingId;
use evensong_proto::Status;
use evensong_runtime::{guard_quick, Active};

use crate::instance::{Generation, Instance};

/// A message in the ring.
#[derive(Clone, Copy, Debug)]
pub struct Message {
    /// The node that sent it.
    pub node: u32,
    /// Its first byte; the program may write to it.
    pub start: *mut c_void,
    /// Its length.
    pub len: usize,
}

/// A list of node ids in the ring; the program may write to it.
#[derive(Clone, Copy, Debug)]
pub struct List {
    /// Its first entry.
    pub start: *mut u32,
    /// Number of entries.
    pub len: usize,
}

/// A configuration in the ring.
#[derive(Clone, Copy, Debug)]
pub struct Configuration {
    /// Its ring.
    pub ring: RingId,
    /// All members.
    pub members: List,
    /// Who was in the one before.
    pub left: List,
    /// Who was not.
    pub joined: List,
}

enum Step {
    Deliver(Message),
    Configuration(Configuration),
    /// Poll this descriptor.
    Wait(i32),
    /// The turn is over.
    Return(Status),
}

/// Calls the program's functions for what is due. The frame has nothing to destroy, see above.
pub fn dispatch<G: Generation>(handle: u64, extent: Extent) -> Status {
    let begun = Active::begin(G::turns(), || match G::handles().get(handle) {
        Some(instance) => Ok(Turn::new(instance, extent)),
        None => Err(Status::BadHandle),
    });
    let mut turn = match begun {
        Ok(turn) => turn,
        Err(error) => return error,
    };
    // SAFETY: from `Arc::into_raw`, given back by the step that says `Return` and not before.
    let instance = unsafe { &*turn.turn().instance };
    let callbacks = instance.callbacks;
    loop {
        match turn.turn().step() {
            // SAFETY: the pointers hold until the next step.
            Step::Deliver(message) => unsafe { callbacks.deliver(instance, handle, message) },
            // SAFETY: as above.
            Step::Configuration(change) => unsafe { callbacks.configuration(instance, handle, change) },
            Step::Wait(fd) => evensong_runtime::wait(fd),
            Step::Return(error) => return error,
        }
    }
}

/// The state of one dispatch. Plain data on purpose, see the module's head.
#[derive(Clone, Copy)]
pub struct Turn<G: Generation> {
    /// From `Arc::into_raw`; null when the turn is over.
    instance: *const Instance<G>,
    course: Course,
}

impl<G: Generation> Turn<G> {
    fn new(instance: Arc<Instance<G>>, extent: Extent) -> Turn<G> {
        Turn { instance: Arc::into_raw(instance), course: Course::new(extent) }
    }

    /// Works up to the next thing that has to be done outside. Not called again after it said
    /// `Return`.
    fn step(&mut self) -> Step {
        let mut step = Step::Return(Status::Library);
        guard_quick(|| {
            step = self.advance();
            Status::Ok
        });
        if let Step::Return(_) = step {
            guard_quick(|| {
                self.end(Course::end);
                Status::Ok
            });
        }
        step
    }

    fn advance(&mut self) -> Step {
        // SAFETY: from `Arc::into_raw`, given back in `end` and not before.
        let instance = unsafe { &*self.instance };
        if instance.finalized.load(Ordering::Relaxed) {
            return Step::Return(if self.course.has_called() { G::FINALIZED } else { G::FINALIZED_WAITING });
        }
        match self.course.next(&instance.connection, |_| ()) {
            Next::Event(event) => {
                self.course.serves();
                // SAFETY: just taken, so the body lies in the ring and is ours.
                unsafe { step_for(&event) }
            }
            Next::Wait(fd) => Step::Wait(fd),
            Next::Over(error) => Step::Return(error),
            Next::Gone if instance.finalized.load(Ordering::Acquire) => Step::Return(G::FINALIZED_WAITING),
            Next::Gone => Step::Return(Status::Library),
        }
    }

    /// The turn is over: what it had is given back.
    fn end(&mut self, last: impl FnOnce(&mut Course, &Connection)) {
        if !self.instance.is_null() {
            // SAFETY: from `Arc::into_raw`, given back once: it is null from now on.
            let instance = unsafe { Arc::from_raw(self.instance) };
            self.instance = std::ptr::null();
            last(&mut self.course, &instance.connection);
        }
    }
}

impl<G: Generation> evensong_runtime::Turn for Turn<G> {
    fn is_over(&self) -> bool {
        self.instance.is_null()
    }

    fn abandon(&mut self) {
        guard_quick(|| {
            self.end(Course::abandon);
            Status::Ok
        });
    }
}

/// # Safety
/// The body of the event lies in memory of ours.
unsafe fn step_for(event: &Event) -> Step {
    match event.kind {
        kind::EVS_DELIVER => {
            Step::Deliver(Message { node: event.a, start: event.body.cast(), len: event.len as usize })
        }
        // SAFETY: the caller's promise.
        kind::EVS_CONFCHG => unsafe { configuration(event) },
        _ => Step::Return(Status::Library),
    }
}

/// A configuration: checked on a copy, handed out where it lies, since its lists are as C has
/// them. The lists are the last thing in the body.
///
/// # Safety
/// The body of the event lies in memory of ours.
unsafe fn configuration(event: &Event) -> Step {
    // SAFETY: the caller's promise; the daemon does not write to what it has handed over.
    let copy = unsafe { std::slice::from_raw_parts(event.body, event.len as usize) }.to_vec();
    let Ok(change) = event::decode_evs_confchg(&copy) else { return Step::Return(Status::Library) };
    let (members, left, joined) = (change.members.len(), change.left.len(), change.joined.len());
    let lists = copy.len() - (members + left + joined) * size_of::<u32>();
    let list = |before: usize, len: usize| {
        let at = lists + before * size_of::<u32>();
        List { start: event.body.wrapping_add(at).cast(), len }
    };
    Step::Configuration(Configuration {
        ring: change.ring,
        members: list(0, members),
        left: list(members, left),
        joined: list(members + left, joined),
    })
}
