//! The services (cpg, evs, cmap, cfg, quorum and others). Each is a replicated state machine that is driven by the
//! ring's messages and the requests of local clients. A service never sends to the network itself: it returns the
//! message to send, and acts when the ring delivers it.

pub mod capability;
pub mod cfg;
pub(crate) mod clients;
pub mod cmap;
pub mod context;
#[cfg(test)]
mod counter;
pub mod cpg;
pub mod evs;
pub mod optional;
pub mod pload;
pub mod quorum;
pub mod registry;
pub mod resources;
pub mod saf;
pub mod salt;
pub mod summary;
mod track;
pub mod votequorum;

use std::sync::Arc;

use evensong_proto::ids::{EvsGroup, GroupName};
use evensong_proto::{Part, Payload};

use crate::wire::service::GROUP_HEADER;

/// The index of a group in the cpg service's table. It is valid while the group is in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupIndex(pub u32);

/// A process that joins or leaves a cpg group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    /// The group.
    pub group: GroupName,
    /// The process.
    pub pid: u32,
    /// `CPG_REASON_JOIN`, `CPG_REASON_LEAVE` or `CPG_REASON_PROCDOWN`.
    pub reason: u32,
}

/// A service message that is to be multicast on the ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A cpg message.
    CpgMcast {
        /// Group of sender and receivers.
        group: GroupIndex,
        /// Sending process.
        pid: u32,
        /// The message.
        payload: Payload,
    },
    /// A fragment of a large cpg message.
    CpgPartial {
        /// Group of sender and receivers.
        group: GroupIndex,
        /// Sending process.
        pid: u32,
        /// The fragment's position in its message: first, middle or last.
        part: Part,
        /// Length of the whole message.
        total: u32,
        /// The fragment.
        payload: Payload,
    },
    /// A process joins.
    CpgJoin(Box<Membership>),
    /// A process leaves.
    CpgLeave(Box<Membership>),
    /// A message of any other service.
    Control(Box<context::Outgoing>),
    /// An evs message.
    EvsMcast {
        /// The message is delivered to every client that has joined one of these groups.
        groups: Arc<[EvsGroup]>,
        /// The message.
        payload: Payload,
    },
}

impl Message {
    /// The client's payload, if the message has one.
    pub fn payload(&self) -> Option<Payload> {
        match self {
            Message::CpgMcast { payload, .. }
            | Message::CpgPartial { payload, .. }
            | Message::EvsMcast { payload, .. } => Some(*payload),
            Message::CpgJoin(_) | Message::CpgLeave(_) | Message::Control(_) => None,
        }
    }

    /// The encoded size in bytes, including all service headers.
    #[inline]
    pub fn wire_len(&self) -> u64 {
        let own = match self {
            Message::CpgMcast { payload, .. } => cpg::wire::MCAST_SIZE as u64 + u64::from(payload.len()),
            Message::CpgPartial { payload, .. } => cpg::wire::PARTIAL_SIZE as u64 + u64::from(payload.len()),
            Message::CpgJoin(_) | Message::CpgLeave(_) => cpg::wire::MEMBERSHIP_SIZE as u64,
            Message::Control(message) => return message.bytes.len() as u64,
            Message::EvsMcast { groups, payload } => evs::wire::size(groups.len()) as u64 + u64::from(payload.len()),
        };
        GROUP_HEADER.len() as u64 + own
    }
}

#[cfg(test)]
mod tests;
