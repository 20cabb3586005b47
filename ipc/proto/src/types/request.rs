//! Client requests as typed values, independent of the IPC protocol that carried them.

use super::Note;
use crate::control::ControlRequest;
use crate::ids::{EvsGroup, GroupName};

/// Delivery guarantee of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub enum Guarantee {
    /// No order is promised. The daemon treats it as `Agreed`.
    Unordered = 0,
    /// The order of each sender. The daemon treats it as `Agreed`.
    Fifo = 1,
    /// One order on all members.
    Agreed = 2,
    /// Like `Agreed`, but a message is delivered only when every member has it.
    Safe = 3,
}

impl Guarantee {
    /// Converts a `cpg_guarantee_t` or `evs_guarantee_t`. Unknown values mean `Agreed`, as in corosync and openais.
    #[inline]
    pub fn from_c(value: u32) -> Guarantee {
        match value {
            0 => Guarantee::Unordered,
            1 => Guarantee::Fifo,
            3 => Guarantee::Safe,
            _ => Guarantee::Agreed,
        }
    }
}

/// Where the bytes of a message are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Payload {
    /// In a buffer of the caller of the core's `Node::submit`. The caller keeps the buffer valid until the outputs of
    /// that call are drained.
    Caller {
        /// The caller's id for the buffer, which the outputs refer to.
        key: u64,
        /// Length in bytes.
        len: u32,
    },
    /// In frames that the node holds; read it with `Node::payload`.
    Frame {
        /// The node's id for the message.
        key: u64,
        /// Length in bytes.
        len: u32,
    },
}

impl Payload {
    /// Length in bytes.
    pub fn len(self) -> u32 {
        match self {
            Payload::Caller { len, .. } | Payload::Frame { len, .. } => len,
        }
    }

    /// Whether there are no bytes.
    pub fn is_empty(self) -> bool {
        self.len() == 0
    }
}

/// The position of a fragment in a message that exceeds the limit of `cpg_max_atomic_msgsize_get`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Part {
    /// The first fragment.
    First = 1,
    /// Neither first nor last.
    Continued = 2,
    /// The last fragment.
    Last = 3,
}

/// The scope of a cpg iteration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub enum IterationKind {
    /// Names of all groups.
    NameOnly = 1,
    /// Members of one group.
    OneGroup = 2,
    /// Members of all groups.
    All = 3,
}

/// A request of a client. Synchronous ones are answered by one [`crate::Reply`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// cpg_join (synchronous).
    CpgJoin {
        /// Process id of the caller.
        pid: u32,
        /// Group to join.
        group: Box<GroupName>,
        /// Model flags. Bit 0 asks for the initial totem configuration, and bits 16 to 18 are `JOIN_NATIVE_FLAGS`.
        flags: u32,
    },
    /// cpg_leave (synchronous).
    CpgLeave {
        /// Process id of the caller.
        pid: u32,
        /// Group to leave.
        group: Box<GroupName>,
    },
    /// cpg_finalize (synchronous): no more events; the disconnect follows.
    CpgFinalize,
    /// cpg_mcast_joined (no reply).
    CpgMcast {
        /// The requested guarantee.
        guarantee: Guarantee,
        /// The message.
        payload: Payload,
    },
    /// A fragment of a large message (synchronous, as in corosync).
    CpgPartialMcast {
        /// The requested guarantee.
        guarantee: Guarantee,
        /// The fragment's position in the message.
        part: Part,
        /// Length of the whole message.
        total: u32,
        /// The fragment.
        payload: Payload,
    },
    /// A note for another member of the group (no reply).
    CpgNote(Box<Note>),
    /// cpg_membership_get (synchronous).
    CpgMembership {
        /// Group asked about.
        group: Box<GroupName>,
    },
    /// cpg_local_get (synchronous).
    CpgLocalGet,
    /// cpg_iteration_initialize (synchronous).
    CpgIterationStart {
        /// The scope of the iteration.
        kind: IterationKind,
        /// The group, for [`IterationKind::OneGroup`].
        group: Box<GroupName>,
    },
    /// cpg_iteration_next (synchronous).
    CpgIterationNext {
        /// The id that `CpgIterationStart` returned.
        iteration: u64,
    },
    /// cpg_iteration_finalize (synchronous).
    CpgIterationEnd {
        /// The id that `CpgIterationStart` returned.
        iteration: u64,
    },
    /// evs_join (synchronous).
    EvsJoin {
        /// Groups to join.
        groups: Vec<EvsGroup>,
    },
    /// evs_leave (synchronous).
    EvsLeave {
        /// Groups to leave.
        groups: Vec<EvsGroup>,
    },
    /// evs_mcast_joined (no reply).
    EvsMcastJoined {
        /// The requested guarantee.
        guarantee: Guarantee,
        /// The message.
        payload: Payload,
    },
    /// evs_mcast_groups (no reply).
    EvsMcastGroups {
        /// The requested guarantee.
        guarantee: Guarantee,
        /// Groups to send to.
        groups: Vec<EvsGroup>,
        /// The message.
        payload: Payload,
    },
    /// evs_membership_get (synchronous).
    EvsMembership,
    /// Addresses of the nodes, for the oldest version of the evs library (synchronous).
    EvsAddresses,
    /// A request to a control service, such as cmap or quorum (synchronous, except for `saf::Request::Publish`).
    Control(Box<ControlRequest>),
}

impl Request {
    /// The message that the request carries, if any.
    #[inline]
    pub fn payload(&self) -> Option<Payload> {
        match self {
            Request::CpgMcast { payload, .. }
            | Request::CpgPartialMcast { payload, .. }
            | Request::EvsMcastJoined { payload, .. }
            | Request::EvsMcastGroups { payload, .. } => Some(*payload),
            _ => None,
        }
    }

    /// Whether the request must pass flow control, because executing it sends a message on the ring. Flow control
    /// admits every other request at once. That includes all requests to control services other than cfg, even those
    /// that cause a message on the ring.
    pub fn needs_ring(&self) -> bool {
        match self {
            Request::CpgJoin { .. } | Request::CpgLeave { .. } => true,
            Request::Control(request) => crate::cfg::goes_to_the_ring(request.kind()),
            _ => self.payload().is_some(),
        }
    }

    /// The service that handles it.
    pub fn service(&self) -> crate::Service {
        match self {
            Request::CpgJoin { .. }
            | Request::CpgLeave { .. }
            | Request::CpgFinalize
            | Request::CpgMcast { .. }
            | Request::CpgPartialMcast { .. }
            | Request::CpgNote(_)
            | Request::CpgMembership { .. }
            | Request::CpgLocalGet
            | Request::CpgIterationStart { .. }
            | Request::CpgIterationNext { .. }
            | Request::CpgIterationEnd { .. } => crate::Service::Cpg,
            Request::EvsJoin { .. }
            | Request::EvsLeave { .. }
            | Request::EvsMcastJoined { .. }
            | Request::EvsMcastGroups { .. }
            | Request::EvsMembership
            | Request::EvsAddresses => crate::Service::Evs,
            Request::Control(request) => request.service(),
        }
    }
}
