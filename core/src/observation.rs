//! Typed facts for the daemon's diagnosis and history. They never affect the protocol.

use evensong_proto::ids::{ClientId, NodeId, RingId};
use evensong_proto::replica::Report;

use crate::time::Span;

/// Something that the node has seen happen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Observation {
    /// The evidence for why a node is leaving the ring, or stays outside.
    Departure {
        /// The node.
        node: NodeId,
        /// The class of the evidence.
        reason: Departure,
        /// The evidence in words.
        detail: String,
    },
    /// Delivery has resumed on the same ring.
    Stall {
        /// For how long it had stopped.
        duration: Span,
        /// The members that caused the stall by not answering, the worst first. Only a ring with fast membership names
        /// any.
        charged: Vec<NodeId>,
    },
    /// A regular configuration was delivered.
    Ring {
        /// Its id.
        ring: RingId,
        /// Its members.
        members: Vec<NodeId>,
        /// The members that do not come from this node's previous ring.
        joined: Vec<NodeId>,
        /// Time since the previous ring last made progress: the token's aru advanced, or all members had every frame.
        interruption: Span,
    },
    /// Services are synchronized. Lists the members that announced capabilities, with their flags.
    Synchronized(Vec<(NodeId, u64)>),
    /// The quorum provider has determined whether this node is quorate.
    Quorum(bool),
    /// The ring has delivered a request that all members reload their configuration. The value is the requesting node.
    Reload(NodeId),
    /// The ring has delivered another member's health summary.
    Summary(NodeId, Vec<u8>),
    /// A local client has said something about a group of replicas.
    Replica(ReplicaEvent),
}

/// What a local client has said about a group of replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplicaEvent {
    /// The replica that has this connection has sent a report.
    Report(ClientId, Box<Report>),
    /// A connection that has carried reports has ended.
    Closed(ClientId),
    /// An operator has retired the group with this printable name.
    Retire(String),
}

/// Why a node left. Later variants are more specific explanations, and compare greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Departure {
    /// The node stopped answering.
    Silent,
    /// The node is running, but has formed or needs another ring.
    Separated,
    /// The token passed between this node and that one, but data did not.
    NoData,
    /// The node kept the ring from delivering too often or for too long.
    Stalls,
    /// The node's daemon exited without a leave message.
    Exited,
    /// The node shut down cleanly.
    Stopped,
    /// An operator killed the node from another one.
    Killed,
    /// The node has an older `config_version`.
    Outdated,
}
