//! Decides when a replica with a directory writes a new snapshot, so that older parts of its log can be removed.
//!
//! A snapshot is due when the log after the previous one has outgrown that one. Snapshots then cost at most as many
//! bytes as the log, and both the disk space and the time of a start follow the size of the state.

use std::time::Instant;

use crate::replica::model::backoff::Backoff;
use crate::replica::model::work::{Batch, Limits, Root};

/// What a batch needs besides its entries, roughly. It makes a log of tiny batches reach its compaction.
const BATCH_OVERHEAD: u64 = 160;

/// A snapshot that is being written or synced.
#[derive(Clone, Copy, Debug)]
struct Attempt {
    file: u64,
    index: u64,
    /// The value of `Compaction::logged` at its start.
    covers: u64,
}

pub struct Compaction {
    limits: Limits,
    /// `None` while the directory has no state.
    root: Option<Root>,
    /// The bytes of the log after the root.
    logged: u64,
    attempt: Option<Attempt>,
    backoff: Backoff,
    /// When to try again after the state has failed to write a snapshot, and why it has failed.
    failure: Option<(Instant, String)>,
    /// Snapshot files that are to be removed once a synced batch names a later one.
    superseded: Vec<u64>,
}

impl Compaction {
    pub fn new(limits: Limits, root: Option<Root>, logged: u64) -> Compaction {
        Compaction {
            limits,
            root,
            logged,
            attempt: None,
            backoff: Backoff::default(),
            failure: None,
            superseded: Vec::new(),
        }
    }

    pub fn root(&self) -> Option<Root> {
        self.root
    }

    pub fn failure(&self) -> Option<&str> {
        self.failure.as_ref().map(|(_, reason)| reason.as_str())
    }

    pub fn on_batch(&mut self, batch: &Batch) {
        let size: usize = batch.runs.iter().map(|run| run.entries.len()).sum();
        self.logged += size as u64 + BATCH_OVERHEAD;
    }

    /// How many bytes of the log are kept for replicas that have missed them. More would be slower than a snapshot.
    pub fn retained(&self) -> u64 {
        self.threshold().min(self.limits.catch_up)
    }

    fn threshold(&self) -> u64 {
        self.limits.log.max(self.root.map_or(0, |root| root.size))
    }

    /// Whether to write a snapshot now. All replicas log the same bytes, so each adds up to a half to the threshold,
    /// according to its `place` among `count` members. Their states are then not all busy at the same time.
    pub fn is_due(&self, place: usize, count: usize, now: Instant) -> bool {
        let is_pausing = self.failure.as_ref().is_some_and(|(retry_at, _)| now < *retry_at);
        if is_pausing {
            return false;
        }
        let stagger = self.threshold() / 2 / count as u64 * place as u64;
        self.root.is_none() || self.logged >= self.threshold() + stagger
    }

    pub fn begin(&mut self, file: u64, index: u64) {
        self.attempt = Some(Attempt { file, index, covers: self.logged });
    }

    /// Whether a snapshot is being written or synced.
    pub fn is_running(&self) -> bool {
        self.attempt.is_some()
    }

    pub fn on_failure(&mut self, reason: String, now: Instant) {
        self.attempt = None;
        self.failure = Some((self.backoff.next_attempt(now), reason));
    }

    /// Makes a synced snapshot the root, unless its attempt was given up.
    pub fn on_sealed(&mut self, file: u64, size: u64) {
        let Some(attempt) = self.attempt else { return };
        if attempt.file != file {
            return;
        }
        self.attempt = None;
        self.logged -= attempt.covers;
        self.set_root(Root { file, index: attempt.index, size });
    }

    /// Makes a received snapshot the root, and gives up an attempt in progress.
    pub fn replace(&mut self, root: Root) {
        self.logged = 0;
        self.set_root(root);
        if let Some(attempt) = self.attempt.take() {
            self.superseded.push(attempt.file);
        }
    }

    fn set_root(&mut self, root: Root) {
        self.failure = None;
        self.backoff = Backoff::default();
        if let Some(previous) = self.root.replace(root) {
            self.superseded.push(previous.file);
        }
    }

    /// Takes the files that can be removed, now that a synced batch has `named` this one.
    pub fn take_superseded(&mut self, named: u64) -> Vec<u64> {
        self.superseded.extract_if(.., |file| *file < named).collect()
    }
}
