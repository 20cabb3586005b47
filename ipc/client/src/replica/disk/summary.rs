//! What an operator learns about the state in a directory or in a backup.

use std::time::SystemTime;

use crate::replica::model::charter::{Charter, Purpose};
use crate::replica::public::{Stamp, Version};

/// Describes the state in a replica's directory or in a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Summary {
    /// The name of the group.
    pub group: String,
    /// The node whose replica has written the state.
    pub node: u32,
    /// When the backup was taken, by the clock of its host. `None` for a directory.
    pub taken: Option<SystemTime>,
    /// The last entry that is known to be committed. An entry is an update, a read or a change of the group.
    pub applied: Stamp,
    /// The last entry of the log. A backup ends at `applied`.
    pub log_end: Stamp,
    /// Orders the directories of one lineage: the greatest has the latest log. It consists of the history, the two
    /// numbers of the membership that has written the log, and the position of the log's end. `None` for a backup.
    pub rank: Option<[u64; 4]>,
    /// How many entries after `applied` are not known to be committed. A directory has them. A backup lacks them,
    /// although the directory had them when the backup began.
    pub uncommitted: u64,
    /// Names the run of histories to which the state belongs. `None` if the state has had no update.
    pub lineage: Option<u64>,
    /// The restore or recovery that takes effect when the directory's replica next forms a group.
    pub pending: Option<Purpose>,
    /// The group's [program version](crate::ReplicaOptions::program_version) at `log_end`.
    pub program_version: u32,
    /// The size of the program's snapshot.
    pub snapshot_bytes: u64,
    /// The size of the committed entries after that snapshot, with the snapshot's version.
    pub log_bytes: u64,
}

/// The lineage of a log with this charter and this end.
pub fn lineage_of(charter: Option<&Charter>, end: &Version) -> Option<u64> {
    match charter {
        Some(charter) => Some(charter.lineage()),
        None => end.origin(),
    }
}
