//! Output of `evensong replica inspect`.

use schemars::JsonSchema;
use serde::Serialize;

/// What a replica's directory or a backup has.
#[derive(Serialize, JsonSchema)]
pub struct Inspection {
    /// `backup` or `directory`.
    pub kind: &'static str,
    /// The name of the group; null if damage hides it.
    pub group: Option<String>,
    /// The node whose replica has written it; null if damage hides that.
    pub node: Option<u32>,
    /// Null if it is damaged, or has no state yet.
    pub state: Option<State>,
    /// What is damaged; null if it is intact. The wording may change.
    pub damage: Option<String>,
    /// The subdirectories with files that the replica has set aside.
    pub copies: Vec<String>,
}

/// The state in a directory or a backup. History ids exceed the integers that many JSON parsers keep, so they are text.
#[derive(Serialize, JsonSchema)]
pub struct State {
    /// RFC 3339 timestamp of a backup; null for a directory.
    pub taken: Option<String>,
    /// The stamp `HISTORY.POSITION` of the last entry that is known to be committed.
    pub applied: String,
    /// The stamp of the last entry of the log.
    pub log_end: String,
    /// Four numbers with dots between them. Compared from the left, they are greatest for the latest log of a lineage.
    /// Null for a backup.
    pub rank: Option<String>,
    /// The number of entries that are not known to be committed. A directory has them, and a backup lacks them.
    pub uncommitted: u64,
    /// Names the run of histories to which the state belongs; null if it has had no update.
    pub lineage: Option<String>,
    /// `restore` or `recovery` if that command has prepared the directory, and its group has not started since.
    pub pending: Option<&'static str>,
    /// The group's program version at the end of the log.
    pub program_version: u32,
    /// The size of the program's snapshot.
    pub snapshot_bytes: u64,
    /// The size of the committed log after that snapshot.
    pub log_bytes: u64,
}
