//! The events of the debug log, which explain the node's decisions to an operator.
//!
//! The caller names the [`Topics`] that it wants with `Input::Debug`, and gets their events as `Output::Debug`. An
//! event is plain data, and becomes text only when the caller displays it. No event of another topic is built.
//!
//! Three rules hold for every event:
//!
//! - It reports a change, so an idle ring has none, and no message or token has one of its own.
//! - It holds no key and no payload.
//! - It never affects the protocol. The parts that find the changes (the modules named `explain`) only read the
//!   protocol's state, and have no timers.

#![allow(missing_docs, reason = "the text of an event, which stands in the same file, explains its fields")]

mod clients;
mod links;
mod membership;
mod services;

use std::fmt;

use evensong_proto::ids::{NodeId, RingId};

pub use self::clients::{FlowEvent, GroupEvent};
pub use self::links::{LinkEvent, LinkState, MtuLimit};
pub use self::membership::{ContactEvent, GatherReason, MembershipEvent, Occasion, Suspension};
pub use self::services::{DeviceState, SyncEvent, SyncStep, Tally, Verdict, Voter, VotesEvent};
use crate::time::Span;

/// A kind of debug line. Each has a rate limit of its own, so that a flood of one kind cannot hide another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topic {
    /// The states of the membership protocol, and rejections.
    Membership,
    /// Other nodes' answers and promises, and the proposals and restarts within a gather. A large ring has many of
    /// these in one membership change, and they must not displace that change's states.
    Contact,
    /// Service synchronization.
    Sync,
    /// Votes and quorum.
    Votes,
    /// Joins and leaves of process groups.
    Groups,
    /// Backpressure.
    Flow,
    /// The states and MTUs of knet's links.
    Links,
    /// Clients that connect and disconnect. This topic and the following ones have no events in the core.
    Connections,
    /// The keys that a reload changes.
    Reload,
    /// Single frames of the membership protocol.
    MembershipFrames,
    /// Single tokens and data frames.
    DataFrames,
}

impl Topic {
    /// All topics, in the order of their discriminants.
    pub const ALL: [Topic; 11] = [
        Topic::Membership,
        Topic::Contact,
        Topic::Sync,
        Topic::Votes,
        Topic::Groups,
        Topic::Flow,
        Topic::Links,
        Topic::Connections,
        Topic::Reload,
        Topic::MembershipFrames,
        Topic::DataFrames,
    ];
}

/// A set of topics. The default is the empty set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Topics(u16);

impl Topics {
    /// Whether the set contains `topic`.
    #[inline]
    pub fn has(self, topic: Topic) -> bool {
        self.0 & (1 << topic as u16) != 0
    }
}

impl FromIterator<Topic> for Topics {
    fn from_iter<I: IntoIterator<Item = Topic>>(topics: I) -> Topics {
        Topics(topics.into_iter().fold(0, |bits, topic| bits | (1 << topic as u16)))
    }
}

/// One line of the debug log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DebugEvent {
    Membership(MembershipEvent),
    Contact(NodeId, ContactEvent),
    Sync(SyncEvent),
    Votes(VotesEvent),
    Group(GroupEvent),
    Flow(FlowEvent),
    Link(LinkEvent),
}

impl DebugEvent {
    /// The event's topic.
    pub fn topic(&self) -> Topic {
        match self {
            DebugEvent::Membership(MembershipEvent::Proposal { .. } | MembershipEvent::GatherRestarts(_)) => {
                Topic::Contact
            }
            DebugEvent::Membership(_) => Topic::Membership,
            DebugEvent::Contact(..) => Topic::Contact,
            DebugEvent::Sync(_) => Topic::Sync,
            DebugEvent::Votes(_) => Topic::Votes,
            DebugEvent::Group(_) => Topic::Groups,
            DebugEvent::Flow(_) => Topic::Flow,
            DebugEvent::Link(_) => Topic::Links,
        }
    }
}

impl fmt::Display for DebugEvent {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DebugEvent::Membership(event) => event.fmt(out),
            DebugEvent::Contact(node, event) => event.describe(*node, out),
            DebugEvent::Sync(event) => event.fmt(out),
            DebugEvent::Votes(event) => event.fmt(out),
            DebugEvent::Group(event) => event.fmt(out),
            DebugEvent::Flow(event) => event.fmt(out),
            DebugEvent::Link(event) => event.fmt(out),
        }
    }
}

/// "node 1", "nodes 1 2" or "no node".
fn nodes(nodes: &[NodeId]) -> String {
    let ids: String = nodes.iter().map(|node| format!(" {}", node.0)).collect();
    match nodes.len() {
        0 => "no node".to_owned(),
        1 => format!("node{ids}"),
        _ => format!("nodes{ids}"),
    }
}

/// A ring id, in hexadecimal as in the other log lines.
fn ring_name(ring: RingId) -> String {
    format!("{:x}.{:x}", ring.rep.0, ring.seq)
}

fn ms(span: Span) -> String {
    format!("{} ms", span.as_millis())
}
