//! The lasting reasons for which a node's services refuse or drop work while its ring runs.

use evensong_proto::ids::NodeId;

use super::Remedy;

/// Why a service refuses or drops work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// An optional service has panicked, and is off until the daemon restarts.
    Stopped {
        /// The service's name.
        service: &'static str,
        /// The panic's message.
        message: String,
    },
    /// The node has left the SA Forum services for lack of memory, until the daemon restarts.
    SafWithdrawn,
    /// The SA Forum objects of one kind are at or near a limit that applies to the whole cluster.
    SafLimit {
        /// The kind, in the plural.
        objects: &'static str,
        /// The unit of `used` and `limit`.
        unit: &'static str,
        /// The amount in use.
        used: u64,
        /// The limit.
        limit: u64,
    },
    /// The node has reached its limit for unfinished SA Forum calls, or for large requests and replies in transit.
    SafOverloaded,
    /// This many local SA Forum sessions have lost events, and have not read the notification of that yet.
    SafEventsLost(usize),
    /// The configuration map has no space for a further key of a client.
    MapFull,
    /// A map has rejected a key of the daemon or of the configuration file.
    KeyDropped {
        /// The key.
        key: String,
        /// Why it was rejected.
        reason: &'static str,
    },
    /// The totem keys in cmap are invalid for this reason, so the ring keeps its earlier settings.
    SettingsIgnored(String),
    /// A member has the maximum number of cpg memberships, so this node ignores its further joins.
    GroupsFull {
        /// The member.
        node: NodeId,
        /// That number.
        limit: usize,
    },
    /// The number of watched resources is at its limit, so some are not watched.
    Unwatched {
        /// How many are not.
        count: usize,
        /// The limit.
        limit: usize,
    },
    /// This node's health summary has this many bytes, which is too many to send.
    SummaryTooLarge(usize),
    /// The ring has recently delivered a message of the given node that could not be decoded.
    Malformed(NodeId),
}

impl Refusal {
    /// The nodes that cause the refusal, if it names any.
    pub(super) fn nodes(&self) -> &[NodeId] {
        match self {
            Refusal::GroupsFull { node, .. } | Refusal::Malformed(node) => std::slice::from_ref(node),
            _ => &[],
        }
    }

    /// The observation and the remedy.
    pub(super) fn describe(&self) -> (String, Remedy<'static>) {
        match self {
            Refusal::Stopped { service, message } => {
                (format!("An internal error has stopped the {service}: {message}"), Remedy::ReportBug)
            }
            Refusal::SafWithdrawn => (
                "The SA Forum services are off, because the daemon had not enough memory for their replica".to_owned(),
                Remedy::RaiseMemoryLimit,
            ),
            Refusal::SafLimit { objects, unit, used, limit } => (
                format!(
                    "SA Forum {objects} use {used} of {limit} {unit}; calls that need more fail with \
                     SA_AIS_ERR_NO_RESOURCES"
                ),
                Remedy::FreeSafObjects,
            ),
            Refusal::SafOverloaded => (
                "SA Forum calls fail with SA_AIS_ERR_TRY_AGAIN: too many calls or too much data \
                     are in progress"
                    .to_owned(),
                Remedy::FindHangingCall,
            ),
            Refusal::SafEventsLost(count) => (
                format!(
                    "SA Forum events are dropped for {count} of this node's subscribers, which have \
                     too many unread"
                ),
                Remedy::CheckSubscribers,
            ),
            Refusal::MapFull => (
                "The configuration map is full, so new keys of clients fail with CS_ERR_NO_MEMORY".to_owned(),
                Remedy::DeleteKeys,
            ),
            Refusal::KeyDropped { key, reason } => {
                (format!("The cmap key {key} could not be stored, because {reason}"), Remedy::CorrectDroppedKey)
            }
            Refusal::SettingsIgnored(reason) => (
                format!("Changes of the totem settings in cmap are ignored, because of {reason}"),
                Remedy::CorrectTotemKey,
            ),
            Refusal::GroupsFull { node, limit } => (
                format!(
                    "Node {} has {limit} group memberships, so its further joins and their \
                     messages are ignored",
                    node.0
                ),
                Remedy::FindLeakingMember,
            ),
            Refusal::Unwatched { count, limit } => (
                format!("The limit of {limit} watched resources leaves {count} without their recovery action"),
                Remedy::DeleteResources,
            ),
            Refusal::SummaryTooLarge(bytes) => (
                format!("The health summary has {bytes} bytes, which is too many to send to the other nodes"),
                Remedy::RunStatusHere,
            ),
            Refusal::Malformed(node) => (
                format!("A malformed message of node {} was dropped within the last minute", node.0),
                Remedy::CheckDamage,
            ),
        }
    }
}
