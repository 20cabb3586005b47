//! Converts votequorum events to notices for the dispatch loop. A notice is one of the client's callbacks together with
//! its arguments.

use std::ffi::c_void;
use std::thread::LocalKey;

use evensong_connection::Service;
use evensong_proto::control::ControlEvent;
use evensong_proto::votequorum::{Event, NodeState};
use evensong_runtime::control::{DispatchState, Instance, Library};
use evensong_runtime::{DispatchSlots, Handles};

use crate::callbacks::*;
use crate::ring::votequorum_ring_id_t;
use crate::types::*;

static HANDLES: Handles<Instance<Votequorum>> = Handles::new();

thread_local! {
    static SLOTS: DispatchSlots<DispatchState<Votequorum>> = const { DispatchSlots::new() };
}

/// The marker type that specializes `Instance` for libvotequorum.
pub struct Votequorum;

/// The quorum callback of corosync 2.3.4 to 2.3.6, which also receives the ring id.
type WithRing = unsafe extern "C-unwind" fn(u64, u64, u32, votequorum_ring_id_t, u32, *mut votequorum_node_t);

/// The callback for the extra information of a quorum device.
type ExtraInfoCallback = unsafe extern "C-unwind" fn(u64, u64, u32, u32, *mut c_void);

/// The client's quorum callback, in one of its two signatures.
#[derive(Clone, Copy)]
pub enum QuorumCallback {
    /// Without a ring id.
    Plain(votequorum_quorum_notification_fn_t),
    /// With a ring id.
    WithRing(Option<WithRing>),
}

/// The client's callbacks, in a form that covers every version of the library.
#[derive(Clone, Copy)]
pub struct Callbacks {
    /// Quorum callback.
    pub quorum: QuorumCallback,
    /// Expected votes callback.
    pub expected: votequorum_expectedvotes_notification_fn_t,
    /// Membership callback.
    pub members: votequorum_nodelist_notification_fn_t,
    /// Callback for the extra information of quorum devices.
    pub extra: Option<ExtraInfoCallback>,
    /// Whether this version of the library has the membership callback. If so, `votequorum_trackstart` asks the daemon
    /// for membership events too.
    pub lists: bool,
    /// Converts a node's state to the value that this version of the library reports in node lists.
    pub state: fn(&NodeState) -> u32,
}

impl Callbacks {
    /// The callbacks of a client built for corosync before 2.4, which has no membership callback.
    pub fn early(quorum: QuorumCallback, expected: votequorum_expectedvotes_notification_fn_t) -> Callbacks {
        Callbacks { quorum, expected, members: None, extra: None, lists: false, state: |node| node.state }
    }
}

impl From<votequorum_callbacks_t> for Callbacks {
    fn from(callbacks: votequorum_callbacks_t) -> Callbacks {
        Callbacks {
            quorum: QuorumCallback::Plain(callbacks.votequorum_quorum_notify_fn),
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
        let quorum = QuorumCallback::Plain(callbacks.votequorum_notify_fn);
        Callbacks::early(quorum, callbacks.votequorum_expectedvotes_notify_fn)
    }
}

/// A callback with its arguments. The second field is always the tracking context. Pointers are valid until the
/// callback returns.
#[derive(Clone, Copy)]
pub enum Notice {
    /// Quorum notification: quorate flag, ring id, number of nodes, node list.
    Quorum(QuorumCallback, u64, u32, votequorum_ring_id_t, u32, *mut votequorum_node_t),
    /// Membership notification: ring id, number of members, member list.
    Nodes(votequorum_nodelist_notification_fn_t, u64, votequorum_ring_id_t, u32, *mut u32),
    /// New expected votes.
    Expected(votequorum_expectedvotes_notification_fn_t, u64, u32),
    /// Extra information of a quorum device: node id, size, data.
    ExtraInfo(ExtraInfoCallback, u64, u32, u32, *mut c_void),
}

/// The storage that a notice points into.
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

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Votequorum>>> {
        &SLOTS
    }

    fn call(instance: &Instance<Votequorum>, event: ControlEvent) -> Option<(Notice, Box<Held>)> {
        let ControlEvent::Votequorum(event) = event else { return None };
        let mut held = Box::new(Held::default());
        let callbacks = &instance.state;
        let notice = match event {
            Event::Quorum { context, quorate, ring, nodes } => {
                if matches!(callbacks.quorum, QuorumCallback::Plain(None) | QuorumCallback::WithRing(None)) {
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
    /// Runs the client's callback.
    ///
    /// # Safety
    /// The storage that `Library::call` returned with this value has not been dropped.
    pub unsafe fn run(self, handle: votequorum_handle_t) {
        match self {
            Notice::Quorum(QuorumCallback::Plain(Some(call)), context, quorate, _, count, nodes) => {
                // SAFETY: the client supplied the callback, and the caller guarantees that the list is still valid.
                unsafe { call(handle, context, quorate, count, nodes) }
            }
            Notice::Quorum(QuorumCallback::WithRing(Some(call)), context, quorate, ring, count, nodes) => {
                // SAFETY: as above.
                unsafe { call(handle, context, quorate, ring, count, nodes) }
            }
            Notice::Nodes(Some(call), context, ring, count, nodes) => {
                // SAFETY: as above.
                unsafe { call(handle, context, ring, count, nodes) }
            }
            Notice::Expected(Some(call), context, votes) => {
                // SAFETY: the client supplied the callback.
                unsafe { call(handle, context, votes) }
            }
            Notice::ExtraInfo(call, context, node, len, info) => {
                // SAFETY: the client supplied the callback, and the caller guarantees that the data is still valid.
                unsafe { call(handle, context, node, len, info) }
            }
            Notice::Quorum(..) | Notice::Nodes(None, ..) | Notice::Expected(None, ..) => {}
        }
    }
}
