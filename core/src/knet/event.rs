//! The control packets, events and link states that the knet engine returns to its caller, and the local node's state
//! that all links share.

use std::collections::VecDeque;
use std::net::IpAddr;

use evensong_proto::ids::{LinkId, NodeId};

use super::heartbeat::PingThrottle;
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
    /// The reply to a ping.
    Pong,
    /// A path MTU probe, which IP must not fragment.
    Probe,
    /// The reply to a probe.
    ProbeReply,
}

/// A ping, pong, probe or probe reply, which the caller must encrypt and send.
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
    /// A link has come up: it answers pings.
    LinkUp(Path),
    /// A link timed out, or loses most pings.
    LinkDown(Path),
    /// A link loses most pings, and stays down until the loss ends.
    Failing(Path),
    /// A link is slow or lossy, so data prefers the others.
    Impaired(Path, LinkQuality),
    /// An impaired link has been free of faults long enough to count as good again.
    Recovered(Path),
    /// The usable links to a peer changed, in passive mode.
    BestLink {
        /// The link that carries data.
        path: Path,
        /// Its priority.
        priority: u8,
    },
    /// The usable links to a peer changed, in active or round-robin mode.
    ActiveLinks {
        /// The peer.
        node: NodeId,
        /// The number of its usable links.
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
    /// The data MTU. It keeps its last value while the link is down.
    pub mtu: u32,
}

/// The local node's state and output queues, which the code for each peer and link uses.
#[derive(Debug)]
pub(super) struct Local {
    pub node: NodeId,
    /// A random value in this process's pings, so that replayed pongs from before a restart are ignored.
    pub nonce: u64,
    /// The last data sequence number used.
    pub seq: u16,
    /// Data bytes sent to and received from all peers, by link number.
    pub carried: [u64; LINKS_MAX],
    pub throttle: PingThrottle,
    pub settings: Settings,
    pub controls: VecDeque<Control>,
    pub events: VecDeque<Event>,
}
