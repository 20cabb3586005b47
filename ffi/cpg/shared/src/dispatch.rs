//! Converts cpg events to callback arguments for the dispatch loop in `evensong_runtime`.

use std::ffi::c_void;
use std::sync::atomic::Ordering;
use std::thread::LocalKey;

use evensong_connection::cpg::{Event, GroupChange};
use evensong_connection::{Connection, Mode, RingChange};
use evensong_proto::ids::RingId;
use evensong_proto::{CpgMember, Status};
use evensong_runtime::dispatch::{FinalizedStatus, LoopState, Source};
use evensong_runtime::{DispatchSlots, Handles};

use crate::instance::{Generation, Instance};
use crate::types::{cpg_address, cpg_name};

/// A complete message.
#[derive(Clone, Copy, Debug)]
pub struct Message {
    /// The group.
    pub group: *const cpg_name,
    /// The node that sent it.
    pub node: u32,
    /// The process that sent it.
    pub pid: u32,
    /// Its first byte. The client may modify the message.
    pub start: *mut c_void,
    /// Its length.
    pub len: usize,
}

/// A member list in the connection's shared-memory ring buffer. The client may modify it.
#[derive(Clone, Copy, Debug)]
pub struct List {
    /// Its first entry.
    pub start: *mut cpg_address,
    /// Number of entries.
    pub len: usize,
}

impl List {
    fn of(members: &mut [CpgMember]) -> List {
        const { assert!(size_of::<CpgMember>() == size_of::<cpg_address>()) };
        List { start: members.as_mut_ptr().cast(), len: members.len() }
    }
}

/// A change of the group's membership.
#[derive(Clone, Copy, Debug)]
pub struct Change {
    /// The group.
    pub group: *const cpg_name,
    /// The members after the change.
    pub members: List,
    /// The processes that left.
    pub left: List,
    /// The processes that joined.
    pub joined: List,
}

/// A change of the Totem ring's membership.
#[derive(Clone, Copy, Debug)]
pub struct TotemChange {
    /// The id of the new ring.
    pub id: RingId,
    /// The node ids of its members.
    pub members: *const u32,
    /// The number of members.
    pub count: u32,
}

/// The arguments of one callback.
#[derive(Clone, Copy)]
pub enum Call {
    Deliver(Message),
    Change(Change),
    Ring(TotemChange),
}

/// The state of one dispatch call.
pub type DispatchState<G> = LoopState<Instance<G>>;

/// Runs the client's callbacks for pending events.
pub fn dispatch<G: Generation>(handle: u64, mode: Mode) -> Status {
    // SAFETY: the dispatch loop keeps the callback's arguments valid until this closure returns.
    let callback = move |instance: &Instance<G>, call| unsafe {
        match call {
            Call::Deliver(message) => instance.callbacks.deliver(handle, message),
            Call::Change(change) => instance.callbacks.change(handle, change),
            Call::Ring(ring) => instance.callbacks.ring(handle, ring),
        }
    };
    evensong_runtime::dispatch::dispatch(handle, mode, FinalizedStatus::always(G::FINALIZED), callback)
}

impl<G: Generation> Source for Instance<G> {
    /// A message event carries no group name. It belongs to the group of the preceding configuration change, so the
    /// order of events matters.
    const ORDERED: bool = true;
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
            Event::Message(message) => Call::Deliver(Message {
                group: self.names.current(),
                node: message.node.0,
                pid: message.pid,
                start: message.data.as_mut_ptr().cast(),
                len: message.data.len(),
            }),
            Event::GroupChange(GroupChange { group, members, left, joined }) => {
                self.names.enter(&group);
                let [members, left, joined] = [members, left, joined].map(List::of);
                Call::Change(Change { group: self.names.current(), members, left, joined })
            }
            Event::RingChange(RingChange { ring, members, .. }) => {
                Call::Ring(TotemChange { id: ring, members: members.as_ptr().cast(), count: members.len() as u32 })
            }
        })
    }
}
