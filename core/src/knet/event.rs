//! What the engine hands to its caller, other than frames.

use std::collections::VecDeque;
use std::net::IpAddr;

use evensong_proto::ids::{LinkId, NodeId};

use super::heartbeat::Restraint;
use super::settings::Settings;
use super::LINKS_MAX;
use crate::stats::knet::LinkQuality;

/// One link to one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Path {
    /// The peer.
    pub node: NodeId,
    /// The link number.
    pub link: LinkId,
}

/// The type of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A frame or a fragment.
    Data,
    /// A heartbeat.
    Ping,
    /// Its answer.
    Pong,
    /// A path MTU probe, which IP must not fragment.
    Probe,
    /// Its answer.
    ProbeReply,
}

/// A packet of the protocol itself, to be sealed and sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Control {
    /// Its destination.
    pub path: Path,
    /// Its type.
    pub kind: Kind,
    /// Its bytes.
    pub packet: Vec<u8>,
}

/// A change of state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// A link answers pings.
    LinkUp(Path),
    /// A link timed out, or is failing.
    LinkDown(Path),
    /// A link loses most pings, and stays down until that ends.
    Failing(Path),
    /// A link is slow or lossy, so data prefers the others.
    Impaired(Path, LinkQuality),
    /// It has proved itself again.
    Recovered(Path),
    /// The usable links to a peer changed, in passive mode.
    BestLink {
        /// The link that carries data.
        path: Path,
        /// Its priority.
        priority: u8,
    },
    /// The same in the other modes.
    ActiveLinks {
        /// The peer.
        node: NodeId,
        /// Its usable links.
        count: u32,
    },
    /// A peer lost its last usable link.
    Unreachable(NodeId),
    /// A link's data MTU changed.
    LinkMtu {
        /// The link.
        path: Path,
        /// The old value.
        from: u32,
        /// The new value.
        to: u32,
    },
    /// A path silently drops packets that the local route allows.
    BlackHole {
        /// The link.
        path: Path,
        /// The IP MTU of the route.
        route: u32,
        /// The largest IP packet that arrived.
        found: u32,
    },
    /// A link answers pings but drops packets of the minimum MTU, and is unusable.
    MtuTooSmall(Path),
    /// The lowest data MTU of all links in use changed.
    DataMtu(u32),
}

/// The state of one link to one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkStatus {
    /// The link.
    pub path: Path,
    /// The peer's address.
    pub address: Option<IpAddr>,
    /// Whether the link is up and has a valid MTU.
    pub connected: bool,
    /// The data MTU; it stays while the link is down.
    pub mtu: u32,
}

/// The local node's state and output queues, as hosts and links use them.
#[derive(Debug)]
pub(super) struct Local {
    pub node: NodeId,
    /// Marks this run's pings, so that replayed pongs of an earlier run are ignored.
    pub nonce: u64,
    /// The last data sequence number used.
    pub seq: u16,
    /// Data bytes sent to and received from all peers, by link number.
    pub carried: [u64; LINKS_MAX],
    pub restraint: Restraint,
    pub settings: Settings,
    pub controls: VecDeque<Control>,
    pub events: VecDeque<Event>,
}
