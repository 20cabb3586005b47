//! The status that a replica reports to its application.

use std::fmt;

use super::{Loss, ReplicaId, Version};
use crate::{Error, Member};

/// The condition of a replica at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// This replica.
    pub id: ReplicaId,
    /// The replicas with which it works, itself included, sorted. Empty while they have not agreed on a state.
    pub members: Vec<ReplicaId>,
    /// The version of its state. [`Version::stamp`] has the position. To save the state, use
    /// [`Replica::read_with_version`](crate::Replica::read_with_version), because the state may have changed since.
    pub version: Version,
    /// Why it is not ready, or why its calls have had no result for a second. A replica that has stopped waits for
    /// nothing: check `failure` too.
    pub waiting: Option<Wait>,
    /// The last loss in which it has taken part.
    pub loss: Option<Loss>,
    /// The error of a step that it keeps repeating: a state transfer, or reading the nodelist again. Until the second
    /// has succeeded, the replica works with the previous nodelist.
    pub retrying: Option<Error>,
    /// Why it has stopped. It has then left the group for good, and its updates fail with this error.
    pub failure: Option<Error>,
    /// Counts the changes of the state and of the fields above, except `failure`. A read advances the position in
    /// `version`, but does not count.
    pub(super) changes: u64,
}

/// What a replica waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Wait {
    /// Its partition has no quorum.
    Quorum,
    /// Too few nodes have a replica.
    MoreReplicas {
        /// The nodes that have one.
        present: u64,
        /// All nodes of the cluster.
        nodes: u64,
    },
    /// A replica on one of these nodes may have newer updates than any replica that is present. The list is empty if
    /// the configuration has no node ids.
    AbsentNodes(Vec<u32>),
    /// These replicas are in the group but do not answer, and the others are too few without them.
    Replicas(Vec<Member>),
    /// The given member has yet to send its snapshot of the state.
    Snapshot(Member),
    /// The local daemon does not deliver: it is frozen, or its ring has stalled.
    Daemon,
    /// A method of the local state, or a read of it, has not returned.
    State,
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const WARNING: &str = "which may have newer updates: bring it back, and do not restart the running replicas";
        match self {
            Wait::Quorum => write!(f, "quorum: check `evensong status`"),
            Wait::MoreReplicas { present, nodes } => {
                write!(f, "replicas on more than half of the nodes: {present} of {nodes} have one")
            }
            Wait::AbsentNodes(nodes) if nodes.is_empty() => write!(f, "the replica of an absent node, {WARNING}"),
            Wait::AbsentNodes(nodes) => write!(f, "the replica on node {}, {WARNING}", list(nodes, " or ")),
            Wait::Replicas(members) => {
                write!(f, "an answer from {}: continue or end a process that is stopped", list(members, " and "))
            }
            Wait::Snapshot(donor) => write!(f, "a snapshot from {donor}"),
            Wait::Daemon => write!(f, "the local daemon or its ring: check `evensong status`"),
            Wait::State => write!(f, "a method or a read of its own state to return"),
        }
    }
}

fn list(items: &[impl ToString], separator: &str) -> String {
    Vec::from_iter(items.iter().map(ToString::to_string)).join(separator)
}
