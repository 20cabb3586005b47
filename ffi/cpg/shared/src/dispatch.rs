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

use evensong_client::cpg::Piece;
use evensong_client::{Connection, Course, Event, Extent, Next};
use evensong_proto::event::{self, kind};
use evensong_proto::ids::RingId;
use evensong_proto::{Part, Status};
use evensong_runtime::{guard_quick, Active};

use crate::instance::{Generation, Instance};
use crate::types::{cpg_address, cpg_name};

/// A message, in the ring or put together from its pieces.
#[derive(Clone, Copy, Debug)]
pub struct Message {
    /// The group.
    pub group: *const cpg_name,
    /// The node that sent it.
    pub node: u32,
    /// The process that sent it.
    pub pid: u32,
    /// Its first byte; the program may write to it.
    pub start: *mut c_void,
    /// Its length.
    pub len: usize,
}

/// A list in the ring; the program may write to it.
#[derive(Clone, Copy, Debug)]
pub struct List {
    /// Its first entry.
    pub start: *mut cpg_address,
    /// Number of entries.
    pub len: usize,
}

/// A change of the group.
#[derive(Clone, Copy, Debug)]
pub struct Change {
    /// The group.
    pub group: *const cpg_name,
    /// All members after it.
    pub members: List,
    /// Who left.
    pub left: List,
    /// Who joined.
    pub joined: List,
}

/// A change of the ring.
#[derive(Clone, Copy, Debug)]
pub struct Ring {
    /// The new one.
    pub id: RingId,
    /// Its members.
    pub members: *const u32,
    /// Number of them.
    pub count: u32,
}

enum Step {
    Deliver(Message),
    Change(Change),
    Ring(Ring),
    /// Poll this descriptor.
    Wait(i32),
    /// The turn is over.
    Return(Status),
}

/// What an event means to the loop.
enum Meaning {
    Call(Step),
    /// A piece of a message, and more of them come.
    Piece,
    /// There is no function for it, which counts all the same.
    Skip,
    /// The code to give up with.
    Fatal(Status),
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
    let callbacks = unsafe { &*turn.turn().instance }.callbacks;
    loop {
        match turn.turn().step() {
            // SAFETY: the pointers hold until the next step.
            Step::Deliver(message) => unsafe { callbacks.deliver(handle, message) },
            // SAFETY: as above.
            Step::Change(change) => unsafe { callbacks.change(handle, change) },
            // SAFETY: as above.
            Step::Ring(ring) => unsafe { callbacks.ring(handle, ring) },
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
    /// An assembled message whose callback has returned, from `Box::into_raw`.
    message: *mut Vec<u8>,
}

impl<G: Generation> Turn<G> {
    fn new(instance: Arc<Instance<G>>, extent: Extent) -> Turn<G> {
        Turn { instance: Arc::into_raw(instance), course: Course::new(extent), message: std::ptr::null_mut() }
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
        self.drop_message();
        if instance.finalized.load(Ordering::Relaxed) {
            return Step::Return(G::FINALIZED);
        }
        loop {
            let mut meaning = Meaning::Skip;
            let message = &mut self.message;
            let next = self.course.next(&instance.connection, |event| {
                // SAFETY: just taken, so the body lies in the ring and is ours.
                meaning = unsafe { meaning_of(instance, event, message) };
            });
            match next {
                Next::Event(_) => {}
                Next::Wait(fd) => return Step::Wait(fd),
                Next::Over(error) => return Step::Return(error),
                Next::Gone if instance.finalized.load(Ordering::Acquire) => return Step::Return(G::FINALIZED),
                Next::Gone => return Step::Return(Status::Library),
            }
            match meaning {
                Meaning::Call(step) => {
                    self.course.serves();
                    return step;
                }
                Meaning::Piece => self.course.begins(),
                Meaning::Skip => self.course.serves(),
                Meaning::Fatal(error) => return Step::Return(error),
            }
        }
    }

    fn drop_message(&mut self) {
        if !self.message.is_null() {
            // SAFETY: from `Box::into_raw`; its callback has returned.
            drop(unsafe { Box::from_raw(self.message) });
            self.message = std::ptr::null_mut();
        }
    }

    /// The turn is over: what it had is given back.
    fn end(&mut self, last: impl FnOnce(&mut Course, &Connection)) {
        self.drop_message();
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

/// Follows an event in the ring's order and says what it means. A message that was put together from
/// pieces is left in `message`, from `Box::into_raw`.
///
/// # Safety
/// The body of the event lies in memory of ours.
unsafe fn meaning_of<G: Generation>(instance: &Instance<G>, event: &Event, message: &mut *mut Vec<u8>) -> Meaning {
    match event.kind {
        kind::CPG_DELIVER => {
            let (group, start) = (instance.names.current(), event.body.cast());
            let len = event.len as usize;
            Meaning::Call(Step::Deliver(Message { group, node: event.a, pid: event.b, start, len }))
        }
        // SAFETY: the caller's promise, for all three.
        kind::CPG_PARTIAL_DELIVER => unsafe { partial(instance, event, message) },
        // SAFETY: as above.
        kind::CPG_CONFCHG => unsafe { change(instance, event) },
        // SAFETY: as above.
        kind::CPG_TOTEM_CONFCHG => unsafe { ring(event) },
        _ => Meaning::Fatal(Status::Library),
    }
}

/// # Safety
/// The body of the event lies in memory of ours.
unsafe fn partial<G: Generation>(instance: &Instance<G>, event: &Event, message: &mut *mut Vec<u8>) -> Meaning {
    // SAFETY: the caller's promise; the daemon does not write to what it has handed over.
    let body = unsafe { std::slice::from_raw_parts(event.body, event.len as usize) };
    let Ok((part, total)) = event::decode_partial(event.flags, body) else {
        return Meaning::Fatal(Status::Library);
    };
    if !instance.callbacks.delivers() {
        return if part == Part::Last { Meaning::Skip } else { Meaning::Piece };
    }
    let piece = body.get(event::PARTIAL_PREFIX..).unwrap_or_default();
    let (node, pid) = (event.a, event.b);
    match instance.assembly.lock().piece(part, total, piece) {
        Piece::Begun => Meaning::Piece,
        Piece::Stray => Meaning::Skip,
        Piece::NoMemory => Meaning::Fatal(Status::NoMemory),
        Piece::Whole(bytes) => {
            *message = Box::into_raw(Box::new(bytes));
            // SAFETY: just made from a box, nobody else has it.
            let bytes = unsafe { &mut **message };
            let (start, len) = (bytes.as_mut_ptr().cast(), bytes.len());
            Meaning::Call(Step::Deliver(Message { group: instance.names.current(), node, pid, start, len }))
        }
    }
}

/// # Safety
/// The body of the event lies in memory of ours.
unsafe fn copy(event: &Event) -> Vec<u8> {
    // SAFETY: the caller's promise.
    unsafe { std::slice::from_raw_parts(event.body, event.len as usize) }.to_vec()
}

/// A change of the group: checked on a copy, handed out where it lies, since its lists are as C
/// has them. The lists are the last thing in the body.
///
/// # Safety
/// The body of the event lies in memory of ours.
unsafe fn change<G: Generation>(instance: &Instance<G>, event: &Event) -> Meaning {
    // SAFETY: the caller's promise.
    let Ok(change) = event::decode_cpg_confchg(&unsafe { copy(event) }) else { return Meaning::Fatal(Status::Library) };
    instance.names.enter(&change.group);
    let (members, left, joined) = (change.members.len(), change.left.len(), change.joined.len());
    let lists = event.len as usize - (members + left + joined) * size_of::<cpg_address>();
    let list = |before: usize, len: usize| {
        let at = lists + before * size_of::<cpg_address>();
        List { start: event.body.wrapping_add(at).cast(), len }
    };
    Meaning::Call(Step::Change(Change {
        group: instance.names.current(),
        members: list(0, members),
        left: list(members, left),
        joined: list(members + left, joined),
    }))
}

/// A change of the ring. The list of members comes first of three at the end of the body.
///
/// # Safety
/// The body of the event lies in memory of ours.
unsafe fn ring(event: &Event) -> Meaning {
    // SAFETY: the caller's promise.
    let Ok(change) = event::decode_totem_confchg(&unsafe { copy(event) }) else {
        return Meaning::Fatal(Status::Library);
    };
    let lists = change.members.len() + change.left.len() + change.joined.len();
    let at = event.len as usize - lists * size_of::<u32>();
    Meaning::Call(Step::Ring(Ring {
        id: change.ring,
        members: event.body.wrapping_add(at).cast_const().cast(),
        count: change.members.len() as u32,
    }))
}
