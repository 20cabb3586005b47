//! Converts quorum events to notices for the dispatch loop. A notice is one of the client's callbacks together with its
//! arguments.

use std::thread::LocalKey;

use evensong_connection::Service;
use evensong_proto::control::ControlEvent;
use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::quorum::Event;
use evensong_runtime::control::{DispatchState, Instance, Library};
use evensong_runtime::{DispatchSlots, Handles};

use crate::model::*;
use crate::types::*;

static HANDLES: Handles<Instance<Quorum>> = Handles::new();

thread_local! {
    static SLOTS: DispatchSlots<DispatchState<Quorum>> = const { DispatchSlots::new() };
}

/// The marker type that specializes `Instance` for libquorum.
pub struct Quorum;

/// The client's callbacks.
#[derive(Clone, Copy)]
pub enum Callbacks {
    /// The callback of `QUORUM_MODEL_V0`.
    V0(quorum_notification_fn_t),
    /// The quorum and membership callbacks of `QUORUM_MODEL_V1`.
    V1(quorum_v1_quorum_notification_fn_t, quorum_v1_nodelist_notification_fn_t),
}

impl Callbacks {
    /// The `quorum_model_t` value of these callbacks.
    pub fn model(self) -> u32 {
        match self {
            Callbacks::V0(_) => quorum_model_t::QUORUM_MODEL_V0 as u32,
            Callbacks::V1(..) => quorum_model_t::QUORUM_MODEL_V1 as u32,
        }
    }
}

/// A list of node ids that is valid until the callback returns.
#[derive(Clone, Copy)]
pub struct List {
    start: *mut u32,
    count: u32,
}

/// A callback with its arguments.
#[derive(Clone, Copy)]
pub enum Notice {
    /// Model 0 quorum notification: quorate flag, ring sequence number, members.
    QuorumV0(quorum_notification_fn_t, u32, u64, List),
    /// Model 1 quorum notification: quorate flag, ring id, members.
    Quorum(quorum_v1_quorum_notification_fn_t, u32, quorum_ring_id, List),
    /// Model 1 membership notification: ring id, and the lists of members, joined nodes and left nodes.
    Nodes(quorum_v1_nodelist_notification_fn_t, quorum_ring_id, [List; 3]),
}

/// The storage for the node lists of a notice.
pub type Held = [Vec<u32>; 3];

impl Library for Quorum {
    const SERVICE: Service = Service::Quorum;
    type State = Callbacks;
    type Call = Notice;
    type Held = Held;

    fn handles() -> &'static Handles<Instance<Quorum>> {
        &HANDLES
    }

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Quorum>>> {
        &SLOTS
    }

    fn call(instance: &Instance<Quorum>, event: ControlEvent) -> Option<(Notice, Box<Held>)> {
        let ControlEvent::Quorum(event) = event else { return None };
        let mut held = Box::new(Held::default());
        let notice = match (instance.state, event) {
            (Callbacks::V0(call @ Some(_)), Event::Quorum { quorate, ring, members }) => {
                let members = list(&mut held[0], &members);
                Notice::QuorumV0(call, u32::from(quorate), ring.seq, members)
            }
            (Callbacks::V1(call @ Some(_), _), Event::Quorum { quorate, ring, members }) => {
                let members = list(&mut held[0], &members);
                Notice::Quorum(call, u32::from(quorate), ring_id(ring), members)
            }
            (Callbacks::V1(_, call @ Some(_)), Event::Nodes { ring, members, joined, left }) => {
                let [first, second, third] = &mut *held;
                let lists = [list(first, &members), list(second, &joined), list(third, &left)];
                Notice::Nodes(call, ring_id(ring), lists)
            }
            _ => return None,
        };
        Some((notice, held))
    }
}

fn ring_id(ring: RingId) -> quorum_ring_id {
    quorum_ring_id { nodeid: ring.rep.0, seq: ring.seq }
}

/// Copies node ids into `storage` and returns a list that points into it.
fn list(storage: &mut Vec<u32>, nodes: &[NodeId]) -> List {
    storage.extend(nodes.iter().map(|node| node.0));
    List { start: storage.as_mut_ptr(), count: storage.len() as u32 }
}

impl Notice {
    /// Runs the client's callback.
    ///
    /// # Safety
    /// The storage that `Library::call` returned with this value has not been dropped.
    pub unsafe fn run(self, handle: quorum_handle_t) {
        match self {
            Notice::QuorumV0(Some(call), quorate, seq, members) => {
                // SAFETY: the client supplied the callback, and the caller guarantees that the list is still valid.
                unsafe { call(handle, quorate, seq, members.count, members.start) }
            }
            Notice::Quorum(Some(call), quorate, ring, members) => {
                // SAFETY: as above.
                unsafe { call(handle, quorate, ring, members.count, members.start) }
            }
            Notice::Nodes(Some(call), ring, [members, joined, left]) => {
                let (joined, left) = ((joined.count, joined.start), (left.count, left.start));
                // SAFETY: as above.
                unsafe { call(handle, ring, members.count, members.start, joined.0, joined.1, left.0, left.1) }
            }
            Notice::QuorumV0(None, ..) | Notice::Quorum(None, ..) | Notice::Nodes(None, ..) => {}
        }
    }
}
