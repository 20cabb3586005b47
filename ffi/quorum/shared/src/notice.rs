//! What a dispatch does for an event: one of the program's functions with its lists.

use std::thread::LocalKey;

use evensong_connection::Service;
use evensong_proto::control::ControlEvent;
use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::quorum::Event;
use evensong_runtime::control::{Instance, Library, Turn};
use evensong_runtime::{Handles, Turns};

use crate::model::*;
use crate::types::*;

static HANDLES: Handles<Instance<Quorum>> = Handles::new();

thread_local! {
    static TURNS: Turns<Turn<Quorum>> = const { Turns::new() };
}

/// This library.
pub struct Quorum;

/// The functions of a program.
#[derive(Clone, Copy)]
pub enum Callbacks {
    /// Of `QUORUM_MODEL_V0`.
    V0(quorum_notification_fn_t),
    /// Of `QUORUM_MODEL_V1`.
    V1(quorum_v1_quorum_notification_fn_t, quorum_v1_nodelist_notification_fn_t),
}

impl Callbacks {
    /// Number of the model.
    pub fn model(self) -> u32 {
        match self {
            Callbacks::V0(_) => quorum_model_t::QUORUM_MODEL_V0 as u32,
            Callbacks::V1(..) => quorum_model_t::QUORUM_MODEL_V1 as u32,
        }
    }
}

/// A list in memory that holds until the next step.
#[derive(Clone, Copy)]
pub struct List {
    start: *mut u32,
    count: u32,
}

/// A call of a function of the program.
#[derive(Clone, Copy)]
pub enum Notice {
    /// Quorum, model 0: whether, number of the ring, members.
    Old(quorum_notification_fn_t, u32, u64, List),
    /// Quorum, model 1: whether, the ring, members.
    Quorum(quorum_v1_quorum_notification_fn_t, u32, quorum_ring_id, List),
    /// Members, model 1: the ring; those now, who joined, who left.
    Nodes(quorum_v1_nodelist_notification_fn_t, quorum_ring_id, [List; 3]),
}

/// The lists of a notice.
pub type Held = [Vec<u32>; 3];

impl Library for Quorum {
    const SERVICE: Service = Service::Quorum;
    type State = Callbacks;
    type Call = Notice;
    type Held = Held;

    fn handles() -> &'static Handles<Instance<Quorum>> {
        &HANDLES
    }

    fn turns() -> &'static LocalKey<Turns<Turn<Quorum>>> {
        &TURNS
    }

    fn call(instance: &Instance<Quorum>, event: ControlEvent) -> Option<(Notice, Box<Held>)> {
        let ControlEvent::Quorum(event) = event else { return None };
        let mut held = Box::new(Held::default());
        let notice = match (instance.state, event) {
            (Callbacks::V0(call @ Some(_)), Event::Quorum { quorate, ring, members }) => {
                let members = list(&mut held[0], &members);
                Notice::Old(call, u32::from(quorate), ring.seq, members)
            }
            (Callbacks::V1(call @ Some(_), _), Event::Quorum { quorate, ring, members }) => {
                let members = list(&mut held[0], &members);
                Notice::Quorum(call, u32::from(quorate), ring_id(ring), members)
            }
            (Callbacks::V1(_, call @ Some(_)), Event::Nodes { ring, members, joined, left }) => {
                let [now, came, went] = &mut *held;
                let lists = [list(now, &members), list(came, &joined), list(went, &left)];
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

/// Puts a list where it holds.
fn list(place: &mut Vec<u32>, nodes: &[NodeId]) -> List {
    place.extend(nodes.iter().map(|node| node.0));
    List { start: place.as_mut_ptr(), count: place.len() as u32 }
}

impl Notice {
    /// Calls the program.
    ///
    /// # Safety
    /// The event that this came of has not been let go.
    pub unsafe fn run(self, handle: quorum_handle_t) {
        match self {
            Notice::Old(Some(call), quorate, seq, members) => {
                // SAFETY: the program's function; the list holds, as the caller says.
                unsafe { call(handle, quorate, seq, members.count, members.start) }
            }
            Notice::Quorum(Some(call), quorate, ring, members) => {
                // SAFETY: as above.
                unsafe { call(handle, quorate, ring, members.count, members.start) }
            }
            Notice::Nodes(Some(call), ring, [now, joined, left]) => {
                let (joined, left) = ((joined.count, joined.start), (left.count, left.start));
                // SAFETY: as above.
                unsafe { call(handle, ring, now.count, now.start, joined.0, joined.1, left.0, left.1) }
            }
            Notice::Old(None, ..) | Notice::Quorum(None, ..) | Notice::Nodes(None, ..) => {}
        }
    }
}
