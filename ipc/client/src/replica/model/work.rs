//! What the protocol asks of a replica's directory, and what it gets back.
//!
//! The protocol hands over a `Batch` for the log or a `Job` for any other file, and later receives a `Done` for each.
//! `disk` has the formats of the files, and does the I/O.

use super::log::Log;
use super::nodes::NodeSets;
use crate::replica::public::{Epoch, Position, SnapshotReader, Version};

/// What a replica must remember besides its entries. Every batch has all of it, so only the last one counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    /// The number of the snapshot file from which the log continues; 0 if the directory has no state yet.
    pub snapshot: u64,
    /// The highest epoch, and the last history, of the views that the replica has entered.
    pub promised: Epoch,
    pub last_history: u64,
    /// The view that has written the log. It has the default value if the log counts only as a saved copy.
    pub epoch: Epoch,
    pub sets: NodeSets,
}

/// Entries that replace whatever the log has after a position.
#[derive(Debug)]
pub struct Run<Bytes> {
    pub after: Position,
    pub entries: Bytes,
}

/// A batch that is to be written.
#[derive(Debug)]
pub struct Batch {
    /// The index up to which the replica has applied the log. Those entries are committed.
    pub applied: u64,
    pub runs: Vec<Run<Vec<u8>>>,
    pub standing: Standing,
    /// The index of the standing's snapshot. This field and the next are not stored.
    pub snapshot_index: Option<u64>,
    /// How many bytes of the log are to be kept for other replicas, even if the snapshot covers them.
    pub retained: u64,
}

impl Batch {
    /// The lowest index that any of its runs follows.
    pub fn lowest(&self) -> Option<u64> {
        self.runs.iter().map(|run| run.after.index).min()
    }
}

/// A request of the protocol. `file` is the number of a snapshot file, which its first job creates.
#[derive(Debug)]
pub enum Job {
    Extend {
        file: u64,
        bytes: Vec<u8>,
    },
    /// Makes the file a synced snapshot of the state with this version.
    Seal {
        file: u64,
        version: Version,
    },
    /// Turns a received image into a synced snapshot file.
    Unpack {
        file: u64,
    },
    /// Reads up to `len` further bytes of the file.
    Read {
        file: u64,
        len: usize,
    },
    /// Reads the entries between two positions from the log, for a replica that has missed them.
    Recall {
        from: Position,
        until: Position,
    },
    /// Removes a snapshot file, if it exists.
    Discard {
        file: u64,
    },
    RemoveSegments(Vec<String>),
}

/// The result of a batch or a job.
#[derive(Debug)]
pub enum Done {
    /// The batch is synced, and has made these segments unnecessary.
    Synced {
        obsolete: Vec<String>,
    },
    Extended {
        len: usize,
    },
    Sealed {
        file: u64,
        size: u64,
    },
    Unpacked {
        file: u64,
        image: Option<(SnapshotReader, Log)>,
    },
    Read {
        file: u64,
        bytes: Vec<u8>,
    },
    /// `entries` is `None` if the log does not have them all.
    Recalled {
        from: Position,
        until: Position,
        entries: Option<Vec<u8>>,
    },
    Removed,
}

/// The snapshot file from which the log continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Root {
    pub file: u64,
    /// The index of its state.
    pub index: u64,
    pub size: u64,
}

/// Sizes in bytes. The simulation uses small ones.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// A segment of the log ends when it has this size.
    pub segment: u64,
    /// The log is compacted when it has outgrown both this size and the snapshot.
    pub log: u64,
    /// A replica that has missed more gets a snapshot, because missed entries are transferred in memory.
    pub catch_up: u64,
}

/// What the protocol continues from.
pub struct Recovered {
    pub limits: Limits,
    pub standing: Standing,
    /// The snapshot, and the entries that are not known to be committed. `None` if the directory has no state.
    pub state: Option<(Root, Log)>,
    /// The bytes of the log after the snapshot.
    pub logged: u64,
}
