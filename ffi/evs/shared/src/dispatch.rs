//! Converts evs events to callback arguments for the dispatch loop in `evensong_runtime`.

use std::ffi::c_void;
use std::sync::atomic::Ordering;
use std::thread::LocalKey;

use evensong_connection::evs::Event;
use evensong_connection::{Connection, Mode, RingChange};
use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::Status;
use evensong_runtime::dispatch::{FinalizedStatus, LoopState, Source};
use evensong_runtime::{DispatchSlots, Handles};

use crate::instance::{Generation, Instance};

/// A message in the connection's shared-memory ring buffer.
#[derive(Clone, Copy, Debug)]
pub struct Message {
    /// The node that sent it.
    pub node: u32,
    /// Its first byte. The client may modify the message.
    pub start: *mut c_void,
    /// Its length.
    pub len: usize,
}

/// A list of node ids in the connection's ring buffer. The client may modify it.
#[derive(Clone, Copy, Debug)]
pub struct List {
    /// Its first entry.
    pub start: *mut u32,
    /// Number of entries.
    pub len: usize,
}

/// A configuration change. Its lists are in the connection's ring buffer.
#[derive(Clone, Copy, Debug)]
pub struct Configuration {
    /// The id of the Totem ring.
    pub ring: RingId,
    /// All members.
    pub members: List,
    /// The nodes that left since the previous configuration.
    pub left: List,
    /// The nodes that joined since the previous configuration.
    pub joined: List,
}

/// The arguments of one callback.
#[derive(Clone, Copy)]
pub enum Call {
    Deliver(Message),
    Configuration(Configuration),
}

/// The state of one dispatch call.
pub type DispatchState<G> = LoopState<Instance<G>>;

/// Runs the client's callbacks for pending events.
pub fn dispatch<G: Generation>(handle: u64, mode: Mode) -> Status {
    // SAFETY: the dispatch loop keeps the callback's arguments valid until this closure returns.
    let callback = move |instance: &Instance<G>, call| unsafe {
        match call {
            Call::Deliver(message) => instance.callbacks.deliver(instance, handle, message),
            Call::Configuration(change) => instance.callbacks.configuration(instance, handle, change),
        }
    };
    evensong_runtime::dispatch::dispatch(
        handle,
        mode,
        FinalizedStatus { called: G::FINALIZED, waiting: G::FINALIZED_WAITING },
        callback,
    )
}

impl<G: Generation> Source for Instance<G> {
    const IN_PLACE: bool = true;
    type Event<'a> = Event<'a>;
    type Call = Call;
    type Held = ();

    fn handles() -> &'static Handles<Self> {
        G::handles()
    }

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<G>>> {
        G::slots()
    }

    fn connection(&self) -> &Connection {
        &self.connection
    }

    fn is_finalized(&self) -> bool {
        self.finalized.load(Ordering::Acquire)
    }

    #[inline(always)]
    fn call_for(&self, event: Event<'_>, _: &mut Option<()>) -> Option<Call> {
        Some(match event {
            Event::Message { node, data } => {
                Call::Deliver(Message { node: node.0, start: data.as_mut_ptr().cast(), len: data.len() })
            }
            Event::RingChange(RingChange { ring, members, left, joined, .. }) => {
                let list = |nodes: &mut [NodeId]| List { start: nodes.as_mut_ptr().cast(), len: nodes.len() };
                let [members, left, joined] = [members, left, joined].map(list);
                Call::Configuration(Configuration { ring, members, left, joined })
            }
        })
    }
}
