//! Decodes evs events into callbacks for the common dispatcher.

use std::ffi::c_void;
use std::sync::atomic::Ordering;
use std::thread::LocalKey;

use evensong_client::{Connection, Event, Extent};
use evensong_proto::event::{self, kind};
use evensong_proto::ids::RingId;
use evensong_proto::Status;
use evensong_runtime::dispatch::{Decoded, Dispatch, Finalized, Source};
use evensong_runtime::{Handles, Turns};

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

/// The arguments of one callback.
#[derive(Clone, Copy)]
pub enum Call {
    Deliver(Message),
    Configuration(Configuration),
}

/// The state of one dispatch call.
pub type Turn<G> = Dispatch<Instance<G>>;

/// Runs the client's callbacks for pending events.
pub fn dispatch<G: Generation>(handle: u64, extent: Extent) -> Status {
    // SAFETY: the pointers in a call are valid until this closure returns.
    let callback = move |instance: &Instance<G>, call| unsafe {
        match call {
            Call::Deliver(message) => instance.callbacks.deliver(instance, handle, message),
            Call::Configuration(change) => instance.callbacks.configuration(instance, handle, change),
        }
    };
    evensong_runtime::dispatch::dispatch(
        handle,
        extent,
        Finalized { called: G::FINALIZED, waiting: G::FINALIZED_WAITING },
        callback,
    )
}

impl<G: Generation> Source for Instance<G> {
    type Call = Call;
    type Held = ();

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

    #[inline]
    unsafe fn decode(&self, event: &Event, _: &mut Option<()>) -> Decoded<Call> {
        match event.kind {
            kind::EVS_DELIVER => Decoded::Call(Call::Deliver(Message {
                node: event.a,
                start: event.body.cast(),
                len: event.len as usize,
            })),
            // SAFETY: the event has not been released.
            kind::EVS_CONFCHG => unsafe { configuration(event) },
            _ => Decoded::Fatal(Status::Library),
        }
    }
}

/// A configuration: checked on a copy, handed out where it lies, since its lists are as C has
/// them. The lists are the last thing in the body.
///
/// # Safety
/// The body of the event lies in memory of ours.
unsafe fn configuration(event: &Event) -> Decoded<Call> {
    // SAFETY: the caller's promise; the daemon does not write to what it has handed over.
    let copy = unsafe { std::slice::from_raw_parts(event.body, event.len as usize) }.to_vec();
    let Ok(change) = event::decode_evs_confchg(&copy) else { return Decoded::Fatal(Status::Library) };
    let (members, left, joined) = (change.members.len(), change.left.len(), change.joined.len());
    let lists = copy.len() - (members + left + joined) * size_of::<u32>();
    let list = |before: usize, len: usize| {
        let at = lists + before * size_of::<u32>();
        List { start: event.body.wrapping_add(at).cast(), len }
    };
    Decoded::Call(Call::Configuration(Configuration {
        ring: change.ring,
        members: list(0, members),
        left: list(members, left),
        joined: list(members + left, joined),
    }))
}
