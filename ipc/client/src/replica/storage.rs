//! The protocol's side of a directory: what is to be written there, and what is known to be synced. `disk` does the
//! I/O.

use std::time::Instant;

use super::compaction::{Compaction, Root};
use super::disk::{Batch, Job, Limits, Standing};
use super::jobs::Jobs;
use super::journal::{Journal, Urgency};
use super::log::Log;
use super::nodes::NodeSets;
use super::version::Epoch;

/// What a batch needs besides its entries, roughly. It makes a log of tiny batches reach its compaction.
const BATCH_OVERHEAD: u64 = 160;

pub struct Storage {
    pub journal: Journal,
    pub compaction: Compaction,
    pub jobs: Jobs,
    /// The standing of the next batch.
    standing: Standing,
    /// Snapshot files that are to be removed once a synced batch names a later one.
    superseded: Vec<u64>,
}

impl Storage {
    /// Continues from what a start has found: a standing, and a root with `logged` bytes after it.
    pub fn new(
        limits: Limits,
        standing: Standing,
        root: Option<Root>,
        logged: u64,
        applied: u64,
        now: Instant,
    ) -> Storage {
        Storage {
            journal: Journal::new(standing.clone(), if root.is_some() { applied } else { 0 }, now),
            compaction: Compaction::new(limits, root, logged),
            jobs: Jobs::new(standing.snapshot),
            standing,
            superseded: Vec::new(),
        }
    }

    /// Whether the directory has a log, or will have one with the next batch.
    pub fn has_log(&self) -> bool {
        self.standing.snapshot != 0
    }

    /// Begins a view, whose epoch and history the next batch promises.
    pub fn promise(&mut self, epoch: Epoch, history: u64) {
        self.journal.on_view();
        self.standing.promised = epoch;
        self.standing.last_history = history;
    }

    /// Makes `log` the log on disk. The root must be at or before its start.
    pub fn adopt(&mut self, log: &Log) {
        let root = self.compaction.root().expect("a replica writes a snapshot before it adopts a log");
        self.standing.snapshot = root.file;
        self.journal.adopt(log);
    }

    /// Sets how the log ranks after a restart.
    pub fn set_rank(&mut self, epoch: Epoch, sets: NodeSets) {
        self.standing.epoch = epoch;
        self.standing.sets = sets;
    }

    /// Makes a received snapshot the root. `adopt` must follow before the next batch.
    pub fn replace_root(&mut self, root: Root) {
        self.jobs.keep(root.file);
        self.superseded.extend(self.compaction.replace(root));
    }

    pub fn on_sealed(&mut self, file: u64, size: u64) {
        self.superseded.extend(self.compaction.on_sealed(file, size));
        if let (true, Some(root)) = (self.has_log(), self.compaction.root()) {
            self.standing.snapshot = root.file;
        }
    }

    /// The next batch, if one is to be written now. The state has applied the log up to index `applied`.
    pub fn take_batch(&mut self, applied: u64, urgency: Urgency, now: Instant) -> Option<Batch> {
        let applied = if self.has_log() { applied } else { 0 };
        let runs = self.journal.take_batch(&self.standing, applied, urgency, now)?;
        let size: usize = runs.iter().map(|run| run.entries.len()).sum();
        self.compaction.on_logged(size as u64 + BATCH_OVERHEAD);
        let mut snapshot_index = None;
        if self.has_log() {
            snapshot_index = self.compaction.root().map(|root| root.index);
        }
        Some(Batch {
            applied,
            runs,
            standing: self.standing.clone(),
            snapshot_index,
            retained: self.compaction.retained(),
        })
    }

    /// Records that the batch in flight is synced, and removes the files that are no longer needed.
    pub fn on_synced(&mut self, obsolete: Vec<String>) {
        let named = self.journal.on_synced();
        for file in self.superseded.extract_if(.., |file| *file < named) {
            self.jobs.push(Job::Discard { file });
        }
        if !obsolete.is_empty() {
            self.jobs.push(Job::RemoveSegments(obsolete));
        }
    }

    /// The bytes that wait for the disk.
    pub fn backlog(&self) -> usize {
        self.journal.backlog() + self.jobs.backlog()
    }
}
