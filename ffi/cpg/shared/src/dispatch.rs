//! Decodes cpg events into callbacks for the common dispatcher.

use std::ffi::c_void;
use std::sync::atomic::Ordering;
use std::thread::LocalKey;

use evensong_client::cpg::Piece;
use evensong_client::{Connection, Event, Extent};
use evensong_proto::event::{self, kind};
use evensong_proto::ids::RingId;
use evensong_proto::{Part, Status};
use evensong_runtime::dispatch::{Decoded, Dispatch, Finalized, Source};
use evensong_runtime::{Handles, Turns};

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

/// The arguments of one callback.
#[derive(Clone, Copy)]
pub enum Call {
    Deliver(Message),
    Change(Change),
    Ring(Ring),
}

/// The state of one dispatch call.
pub type Turn<G> = Dispatch<Instance<G>>;

/// Runs the client's callbacks for pending events.
pub fn dispatch<G: Generation>(handle: u64, extent: Extent) -> Status {
    // SAFETY: the pointers in a call are valid until this closure returns.
    let callback = move |instance: &Instance<G>, call| unsafe {
        match call {
            Call::Deliver(message) => instance.callbacks.deliver(handle, message),
            Call::Change(change) => instance.callbacks.change(handle, change),
            Call::Ring(ring) => instance.callbacks.ring(handle, ring),
        }
    };
    evensong_runtime::dispatch::dispatch(handle, extent, Finalized::always(G::FINALIZED), callback)
}

impl<G: Generation> Source for Instance<G> {
    /// Reassembly and the current group name depend on the order.
    const DECODES_IN_ORDER: bool = true;
    type Call = Call;
    /// A reassembled message.
    type Held = Vec<u8>;

    fn handles() -> &'static Handles<Self> {
        G::handles()
    }

    fn turns() -> &'static LocalKey<Turns<Turn<G>>> {
        G::turns()
    }

    fn connection(&self) -> &Connection {
        &self.connection
    }

    fn is_finalized(&self) -> bool {
        self.finalized.load(Ordering::Acquire)
    }

    #[inline(always)]
    unsafe fn decode(&self, event: &Event, message: &mut Option<Vec<u8>>) -> Decoded<Call> {
        match event.kind {
            kind::CPG_DELIVER => {
                let (group, start) = (self.names.current(), event.body.cast());
                let len = event.len as usize;
                Decoded::Call(Call::Deliver(Message { group, node: event.a, pid: event.b, start, len }))
            }
            // SAFETY: the caller's promise, for all three.
            kind::CPG_PARTIAL_DELIVER => unsafe { partial(self, event, message) },
            // SAFETY: as above.
            kind::CPG_CONFCHG => unsafe { change(self, event) },
            // SAFETY: as above.
            kind::CPG_TOTEM_CONFCHG => unsafe { ring(event) },
            _ => Decoded::Fatal(Status::Library),
        }
    }
}

/// # Safety
/// The body of the event lies in memory of ours.
#[cold]
unsafe fn partial<G: Generation>(
    instance: &Instance<G>,
    event: &Event,
    message: &mut Option<Vec<u8>>,
) -> Decoded<Call> {
    // SAFETY: the caller's promise; the daemon does not write to what it has handed over.
    let body = unsafe { std::slice::from_raw_parts(event.body, event.len as usize) };
    let Ok((part, total)) = event::decode_partial(event.flags, body) else {
        return Decoded::Fatal(Status::Library);
    };
    if !instance.callbacks.delivers() {
        return if part == Part::Last { Decoded::Skip } else { Decoded::Fragment };
    }
    let piece = body.get(event::PARTIAL_PREFIX..).unwrap_or_default();
    let (node, pid) = (event.a, event.b);
    match instance.assembly.lock().piece(part, total, piece) {
        Piece::Begun => Decoded::Fragment,
        Piece::Stray => Decoded::Skip,
        Piece::NoMemory => Decoded::Fatal(Status::NoMemory),
        Piece::Whole(bytes) => {
            let bytes = message.insert(bytes);
            let (start, len) = (bytes.as_mut_ptr().cast(), bytes.len());
            Decoded::Call(Call::Deliver(Message { group: instance.names.current(), node, pid, start, len }))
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
#[cold]
unsafe fn change<G: Generation>(instance: &Instance<G>, event: &Event) -> Decoded<Call> {
    // SAFETY: the caller's promise.
    let Ok(change) = event::decode_cpg_confchg(&unsafe { copy(event) }) else { return Decoded::Fatal(Status::Library) };
    instance.names.enter(&change.group);
    let (members, left, joined) = (change.members.len(), change.left.len(), change.joined.len());
    let lists = event.len as usize - (members + left + joined) * size_of::<cpg_address>();
    let list = |before: usize, len: usize| {
        let at = lists + before * size_of::<cpg_address>();
        List { start: event.body.wrapping_add(at).cast(), len }
    };
    Decoded::Call(Call::Change(Change {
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
#[cold]
unsafe fn ring(event: &Event) -> Decoded<Call> {
    // SAFETY: the caller's promise.
    let Ok(change) = event::decode_totem_confchg(&unsafe { copy(event) }) else {
        return Decoded::Fatal(Status::Library);
    };
    let lists = change.members.len() + change.left.len() + change.joined.len();
    let at = event.len as usize - lists * size_of::<u32>();
    Decoded::Call(Call::Ring(Ring {
        id: change.ring,
        members: event.body.wrapping_add(at).cast_const().cast(),
        count: change.members.len() as u32,
    }))
}
