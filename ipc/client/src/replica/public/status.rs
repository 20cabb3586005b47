//! The status that a replica reports to its application.

use std::fmt;

use super::ids::{ReplicaId, Stamp};
use super::loss::Loss;
use super::version::Version;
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
    /// The error of a step that it keeps repeating: a state transfer, a snapshot or a removal in its directory, or
    /// reading the nodelist again. Until the last has succeeded, the replica works with the previous nodelist.
    pub retrying: Option<Error>,
    /// Why it has stopped. It has then left the group for good, and its updates fail with this error.
    pub failure: Option<Error>,
    /// What it has found in its [directory](crate::ReplicaOptions::directory) at its start; `None` without one.
    pub directory: Option<Found>,
    /// With [`Found::Damaged`]: what was damaged, and where the files are kept.
    pub damage: Option<String>,
    /// Whether only replicas with directories count, each for a node of its own. Only then does an update survive the
    /// restart of all replicas.
    pub is_durable: bool,
    /// What an operator should know, although it keeps this replica from nothing.
    pub remarks: Vec<Remark>,
    /// Counts the changes of the state and of the fields above, except `failure`. A read advances the position in
    /// `version`, but does not count.
    pub(crate) changes: u64,
}

/// The condition of a replica's directory at its start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Found {
    /// It has had a state, from which the replica continues.
    Intact,
    /// It was missing, or has had no state. That is expected only at the node's first start. The replica gets the state
    /// from the others.
    Empty,
    /// Its files were damaged, and have been moved to a subdirectory. The replica gets the state from the others.
    Damaged,
}

/// Something in the [`Status`] that is neither a wait nor a failure.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Remark {
    /// The group is not yet protected against foreign directories, earlier copies and members without a directory.
    /// That begins when each node has one replica, which has a directory and is of a release after 0.7.0.
    Unprotected {
        /// The nodes that lack such a replica, as far as their ids are known.
        nodes: Vec<u32>,
    },
    /// These members are of release 0.7.0, and cannot take part in a protected group.
    LeftOut(Vec<Member>),
    /// The replica's directory was behind what its node had acknowledged, so it counted only after it had caught up.
    Outdated,
    /// The state has panicked at the entry with this stamp.
    PanickedAt(Stamp),
    /// The directory had a state, so the [saved one](crate::ReplicaOptions::resume) was not used.
    IgnoredVersion,
    /// The [digests](crate::State::digest) of the replicas have differed at this position, and no majority has had the
    /// same one. No replica has stopped.
    Diverged(Stamp),
}

impl fmt::Display for Remark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Remark::Unprotected { nodes } => {
                f.write_str(
                    "the group is not yet protected against foreign directories, earlier copies and members without a \
                     directory: that begins when each node has one replica, with a directory and of a release after \
                     0.7.0",
                )?;
                if nodes.is_empty() {
                    return Ok(());
                }
                write!(f, ", which is not so on node {}", list(nodes, " and "))
            }
            Remark::LeftOut(members) => {
                write!(f, "the group leaves out the replicas of release 0.7.0: upgrade {}", list(members, " and "))
            }
            Remark::Outdated => f.write_str(
                "its directory was behind what this node had acknowledged, as an earlier copy is, and counts only from \
                 its catch-up on",
            ),
            Remark::IgnoredVersion => f.write_str(
                "its directory has a state, so the saved state was ignored: to go back to a backup, use `evensong replica \
                 restore`",
            ),
            Remark::Diverged(stamp) => write!(
                f,
                "the states of the replicas differ at position {stamp}, and no majority agrees: back up each directory, \
                 and use `evensong replica recover` on the one that is right"
            ),
            Remark::PanickedAt(stamp) => write!(f, "its state has panicked at position {stamp}: correct the program, and start it again. Keep any directory \
                 as it is, because it has all updates"),
        }
    }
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
    /// the configuration has no node ids. [`Replica::stop_waiting`](crate::Replica::stop_waiting) ends the wait.
    AbsentNodes(Vec<u32>),
    /// These replicas are in the group but do not answer, and the others are too few without them.
    Replicas(Vec<Member>),
    /// The given member has yet to send its snapshot of the state.
    Snapshot(Member),
    /// The local daemon does not deliver: it is frozen, or its ring has stalled.
    Daemon,
    /// A method of the local state, or a read of it, has not returned.
    State,
    /// Each of these replicas says that its [initial state counts](crate::ReplicaOptions::initial_state_counts).
    InitialStates(Vec<Member>),
    /// The given member has yet to send the updates that this replica has missed.
    Updates(Member),
    /// The replica is loading its directory, or a write to it has not been synced yet.
    Directory,
    /// These members are of release 0.6.0 or earlier. The replica takes no part in the group until they have left it,
    /// and keeps its state. Upgrade all replicas of such a group to 0.7.0 first.
    OlderReplicas(Vec<Member>),
    /// Too few nodes have a replica with a directory. In a durable group, other replicas do not count.
    MoreDirectories {
        /// The nodes that have one.
        present: u64,
        /// All nodes of the cluster.
        nodes: u64,
    },
    /// The directories have histories that do not belong together, and none is on a majority of the nodes. For each,
    /// the list has its latest stamp and its nodes.
    Lineages(Vec<(Stamp, Vec<u32>)>),
    /// The group would start empty, but the directories on these nodes have files that were set aside.
    SetAside(Vec<u32>),
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const WARNING: &str = "which may have newer updates: bring it back, and do not restart the running replicas; \
             if it is gone for good, let a program call stop_waiting, which gives up the updates that only it has";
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
            Wait::InitialStates(members) => write!(
                f,
                "a single initial state: {} each say that theirs counts, so restart all but one without that option",
                list(members, " and ")
            ),
            Wait::Updates(donor) => write!(f, "the updates that it has missed, from {donor}"),
            Wait::Directory => write!(f, "the disk of its directory"),
            Wait::OlderReplicas(members) => write!(
                f,
                "the replicas of release 0.6.0 or earlier to leave the group: upgrade through 0.7.0, one replica at a \
                 time, and begin with those that have no state yet; the older replicas are {}",
                list(members, " and ")
            ),
            Wait::MoreDirectories { present, nodes } => write!(
                f,
                "replicas with a directory on more than half of the nodes: {present} of {nodes} have one, and other \
                 replicas do not count in a durable group"
            ),
            Wait::Lineages(lineages) => {
                f.write_str("a majority with one of several histories that do not belong together")?;
                for (stamp, nodes) in lineages {
                    write!(f, ", {stamp} on node {}", list(nodes, " and "))?;
                }
                f.write_str(
                    ": start the replicas of the other nodes; or stop those with the wrong history, rename their \
                     directories, and start them again",
                )
            }
            Wait::SetAside(nodes) => write!(
                f,
                "its data: no replica has an update, but files were set aside in the directory on node {}. Stop a \
                 replica, rename its directory, and put an intact copy in its place. To start empty instead, move the \
                 subdirectories damaged-* and overruled-* out of those directories, and restart their replicas",
                list(nodes, " and ")
            ),
        }
    }
}

fn list(items: &[impl ToString], separator: &str) -> String {
    Vec::from_iter(items.iter().map(ToString::to_string)).join(separator)
}
