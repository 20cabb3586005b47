//! What a dispatch does for an event: one of the program's functions with its list.

use std::ffi::c_void;
use std::thread::LocalKey;

use evensong_connection::Service;
use evensong_proto::control::ControlEvent;
use evensong_proto::votequorum::{Event, NodeState};
use evensong_runtime::control::{Instance, Library, Turn};
use evensong_runtime::{Handles, Turns};

use crate::callbacks::*;
use crate::ring::votequorum_ring_id_t;
use crate::types::*;

static HANDLES: Handles<Instance<Votequorum>> = Handles::new();

thread_local! {
    static TURNS: Turns<Turn<Votequorum>> = const { Turns::new() };
}

/// This library.
pub struct Votequorum;

/// A function that gets quorum and the ring, as there was in corosync 2.3.4 to 2.3.6.
type WithRing = unsafe extern "C-unwind" fn(u64, u64, u32, votequorum_ring_id_t, u32, *mut votequorum_node_t);

/// A function that gets the extra information of a device.
type OfExtraInfo = unsafe extern "C-unwind" fn(u64, u64, u32, u32, *mut c_void);

/// The function for quorum.
#[derive(Clone, Copy)]
pub enum OfQuorum {
    /// Without the ring.
    Plain(votequorum_quorum_notification_fn_t),
    /// With it.
    WithRing(Option<WithRing>),
}

/// The functions of a program.
#[derive(Clone, Copy)]
pub struct Callbacks {
    /// For quorum.
    pub quorum: OfQuorum,
    /// For expected votes.
    pub expected: votequorum_expectedvotes_notification_fn_t,
    /// For members.
    pub members: votequorum_nodelist_notification_fn_t,
    /// For the extra information of devices.
    pub extra: Option<OfExtraInfo>,
    /// Whether the generation has the callback for members.
    pub lists: bool,
    /// The number that a node's state has in lists.
    pub state: fn(&NodeState) -> u32,
}

impl Callbacks {
    /// Of a program that knows no lists of members.
    pub fn early(quorum: OfQuorum, expected: votequorum_expectedvotes_notification_fn_t) -> Callbacks {
        Callbacks { quorum, expected, members: None, extra: None, lists: false, state: |node| node.state }
    }
}

impl From<votequorum_callbacks_t> for Callbacks {
    fn from(callbacks: votequorum_callbacks_t) -> Callbacks {
        Callbacks {
            quorum: OfQuorum::Plain(callbacks.votequorum_quorum_notify_fn),
            expected: callbacks.votequorum_expectedvotes_notify_fn,
            members: callbacks.votequorum_nodelist_notify_fn,
            extra: None,
            lists: true,
            state: |node| node.state,
        }
    }
}

impl From<crate::early::votequorum_callbacks_t> for Callbacks {
    fn from(callbacks: crate::early::votequorum_callbacks_t) -> Callbacks {
        let quorum = OfQuorum::Plain(callbacks.votequorum_notify_fn);
        Callbacks::early(quorum, callbacks.votequorum_expectedvotes_notify_fn)
    }
}

/// A call of a function of the program; lists hold until the next step.
#[derive(Clone, Copy)]
pub enum Notice {
    /// Quorum: whether, on which ring, how many nodes, which.
    Quorum(OfQuorum, u64, u32, votequorum_ring_id_t, u32, *mut votequorum_node_t),
    /// Members: the ring, how many, which.
    Nodes(votequorum_nodelist_notification_fn_t, u64, votequorum_ring_id_t, u32, *mut u32),
    /// Expected votes.
    Expected(votequorum_expectedvotes_notification_fn_t, u64, u32),
    /// Extra information: the node, how many bytes, which.
    ExtraInfo(OfExtraInfo, u64, u32, u32, *mut c_void),
}

/// The list of a notice.
#[derive(Default)]
pub struct Held {
    states: Vec<votequorum_node_t>,
    nodes: Vec<u32>,
    info: Vec<u8>,
}

impl Library for Votequorum {
    const SERVICE: Service = Service::Votequorum;
    type State = Callbacks;
    type Call = Notice;
    type Held = Held;

    fn handles() -> &'static Handles<Instance<Votequorum>> {
        &HANDLES
    }

    fn turns() -> &'static LocalKey<Turns<Turn<Votequorum>>> {
        &TURNS
    }

    fn call(instance: &Instance<Votequorum>, event: ControlEvent) -> Option<(Notice, Box<Held>)> {
        let ControlEvent::Votequorum(event) = event else { return None };
        let mut held = Box::new(Held::default());
        let callbacks = &instance.state;
        let notice = match event {
            Event::Quorum { context, quorate, ring, nodes } => {
                if matches!(callbacks.quorum, OfQuorum::Plain(None) | OfQuorum::WithRing(None)) {
                    return None;
                }
                let node = |node: &NodeState| votequorum_node_t { nodeid: node.node.0, state: (callbacks.state)(node) };
                held.states = nodes.iter().map(node).collect();
                let ring = votequorum_ring_id_t { nodeid: ring.rep.0, seq: ring.seq };
                let count = held.states.len() as u32;
                Notice::Quorum(callbacks.quorum, context, u32::from(quorate), ring, count, held.states.as_mut_ptr())
            }
            Event::Nodes { context, ring, members } => {
                callbacks.members?;
                held.nodes = members.iter().map(|node| node.0).collect();
                let ring = votequorum_ring_id_t { nodeid: ring.rep.0, seq: ring.seq };
                Notice::Nodes(callbacks.members, context, ring, held.nodes.len() as u32, held.nodes.as_mut_ptr())
            }
            Event::ExtraInfo { context, node, info } => {
                held.info = info;
                Notice::ExtraInfo(
                    callbacks.extra?,
                    context,
                    node.0,
                    held.info.len() as u32,
                    held.info.as_mut_ptr().cast(),
                )
            }
            Event::Expected { context, votes } => {
                callbacks.expected?;
                Notice::Expected(callbacks.expected, context, votes)
            }
        };
        Some((notice, held))
    }
}

impl Notice {
    /// Calls the program.
    ///
    /// # Safety
    /// The event that this came of has not been let go.
    pub unsafe fn run(self, handle: votequorum_handle_t) {
        match self {
            Notice::Quorum(OfQuorum::Plain(Some(call)), context, quorate, _, count, nodes) => {
                // SAFETY: the program's function; the list holds, as the caller says.
                unsafe { call(handle, context, quorate, count, nodes) }
            }
            Notice::Quorum(OfQuorum::WithRing(Some(call)), context, quorate, ring, count, nodes) => {
                // SAFETY: as above.
                unsafe { call(handle, context, quorate, ring, count, nodes) }
            }
            Notice::Nodes(Some(call), context, ring, count, nodes) => {
                // SAFETY: as above.
                unsafe { call(handle, context, ring, count, nodes) }
            }
            Notice::Expected(Some(call), context, votes) => {
                // SAFETY: the program's function.
                unsafe { call(handle, context, votes) }
            }
            Notice::ExtraInfo(call, context, node, len, info) => {
                // SAFETY: the program's function; the bytes hold, as the caller says.
                unsafe { call(handle, context, node, len, info) }
            }
            Notice::Quorum(..) | Notice::Nodes(None, ..) | Notice::Expected(None, ..) => {}
        }
    }
}
