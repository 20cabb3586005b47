//! What the protocol asks of a replica's directory, and what it gets back.
//!
//! The protocol hands over a `Batch` for the log or a `Job` for any other file, and later receives a `Done` for each.
//! `disk` has the formats of the files, and does the I/O.

use std::sync::Arc;

use super::charter::Charter;
use super::image;
use super::log::Log;
use super::nodes::NodeSets;
use super::register::Register;
use super::stored::Snapshot;
use crate::replica::public::{Epoch, Position, Stamp, Version};

/// What a replica must remember besides its entries. Only that of the last batch counts.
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
    pub charter: Option<Arc<Charter>>,
    /// Whether the state has differed from that of a majority, so that the next start must give it up.
    pub has_diverged: bool,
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
    /// It changes with every acknowledgement, but makes no batch due.
    pub register: Option<Register>,
    /// The index of the standing's snapshot. This field and the next ones are not stored.
    pub snapshot_index: Option<u64>,
    /// How many bytes of the log are to be kept for other replicas, even if the snapshot covers them.
    pub retained: u64,
    /// The stamp of the applied state, if the batch drops updates of that state. The files are then set aside first.
    pub overruled: Option<Stamp>,
}

impl Batch {
    /// The lowest index that any of its runs follows.
    pub fn lowest(&self) -> Option<u64> {
        self.runs.iter().map(|run| run.after.index).min()
    }
}

/// A request of the protocol. `file` is the number of a snapshot file or of an export, which its first job creates.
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
    /// Turns a received image into a synced snapshot file, which keeps the entries up to the index `committed`.
    Unpack {
        file: u64,
        committed: u64,
    },
    /// Reads the next chunk of an image.
    Export {
        file: u64,
        plan: Arc<ExportPlan>,
    },
    /// Reads the entries between two positions from the log, for a replica that has missed them.
    Recall {
        from: Position,
        until: Position,
    },
    /// Ends an export, or removes a snapshot file if it exists.
    Discard {
        file: u64,
    },
    /// Removes these files, and those whose removal has failed before.
    Remove(Vec<String>),
}

/// What an exported image consists of.
#[derive(Debug)]
pub struct ExportPlan {
    pub root: Root,
    /// The log on disk follows the root up to this position.
    pub until: Position,
    /// The further entries, which are not applied yet. They come from memory, so that a new snapshot is enough to make
    /// up for any damage to the files.
    pub rest: Vec<u8>,
}

impl ExportPlan {
    /// The image that reaches the position `base`. `log` starts at the applied state.
    pub fn new(root: Root, log: &Log, base: Position) -> ExportPlan {
        let applied = log.start().position;
        let mut rest = Vec::new();
        for entry in log.until(base.index) {
            image::put_entry(&mut rest, entry);
        }
        ExportPlan { root, until: if applied.index < base.index { applied } else { base }, rest }
    }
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
    /// The log has the image's entries after those in the snapshot file.
    Unpacked {
        file: u64,
        image: Box<(Snapshot, Log)>,
    },
    /// `total` is the size of the image if these are its last bytes, and otherwise an estimate that exceeds them.
    Exported {
        file: u64,
        bytes: Vec<u8>,
        total: u64,
    },
    /// `entries` is `None` if they are too many, or cannot be read from the log.
    Recalled {
        from: Position,
        until: Position,
        entries: Option<Vec<u8>>,
    },
    /// `failure` says why an unnecessary file is still there.
    Removed {
        failure: Option<String>,
    },
    /// A job for this file has failed, and so will all further ones. `len` is the size of a failed extension.
    Failed {
        file: u64,
        len: usize,
        reason: String,
    },
}

/// The snapshot file from which the log continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Root {
    pub file: u64,
    /// The position of its state, after the entries that the file has.
    pub position: Position,
    /// The size of the application's bytes.
    pub size: u64,
    /// The size of the version and the entries after them.
    pub sequel: u64,
}

impl Root {
    pub fn of(file: u64, snapshot: &Snapshot) -> Root {
        Root { file, position: snapshot.version.position, size: snapshot.state.size(), sequel: snapshot.sequel.size() }
    }
}

/// Sizes in bytes. The simulation uses small ones.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// A segment of the log ends when it has this size.
    pub segment: u64,
    /// The log is compacted when it has outgrown both this size and half of the snapshot.
    pub log: u64,
    /// A replica that has missed more gets a snapshot, because missed entries are transferred in memory.
    pub catch_up: u64,
    /// The size of the chunks of an export.
    pub chunk: usize,
}

/// What the protocol continues from.
pub struct Recovered {
    pub limits: Limits,
    pub standing: Standing,
    pub register: Option<Register>,
    /// Whether the directory has files that were set aside.
    pub has_copies: bool,
    /// The snapshot, and the entries that are not known to be committed. `None` if the directory has no state.
    pub state: Option<(Root, Log)>,
    /// The bytes of the log after the snapshot.
    pub logged: u64,
    /// The highest number of a snapshot file in the directory.
    pub last_file: u64,
    /// Unnecessary files that the start could not remove.
    pub leftovers: Vec<String>,
}
