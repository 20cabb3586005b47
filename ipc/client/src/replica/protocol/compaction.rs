//! Decides when a replica with a directory writes a new snapshot, so that older parts of its log can be removed.
//!
//! A snapshot is due when the log after the previous one has outgrown half of that one. Two snapshots and the log between
//! them then take less than three times the size of the state, and the time of a start follows that size too.

use std::time::Instant;

use crate::replica::model::backoff::Backoff;
use crate::replica::model::work::{Batch, Limits, Root};
use crate::replica::public::Position;

/// What a batch needs besides its entries, and in addition for each node. A log of tiny batches is mostly that.
const BATCH_OVERHEAD: u64 = 190;
const NODE_OVERHEAD: u64 = 48;

/// A snapshot that is being written or synced.
#[derive(Clone, Copy, Debug)]
struct Attempt {
    file: u64,
    position: Position,
    /// The value of `Compaction::logged` at its start.
    covers: u64,
}

pub struct Compaction {
    limits: Limits,
    /// `None` while the directory has no state.
    root: Option<Root>,
    /// The bytes of the entries after the state in the root: in that file, and in the log.
    logged: u64,
    /// Whether a snapshot is due whatever the size of the log.
    is_demanded: bool,
    attempt: Option<Attempt>,
    backoff: Backoff,
    /// When to try again after a snapshot has failed, and why it has failed.
    failure: Option<(Instant, String)>,
    /// Snapshot files that are to be removed once a synced batch names a later one.
    superseded: Vec<u64>,
}

impl Compaction {
    pub fn new(limits: Limits, root: Option<Root>, logged: u64) -> Compaction {
        Compaction {
            limits,
            root,
            logged: logged + root.map_or(0, |root| root.sequel),
            is_demanded: false,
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
        let nodes = batch.standing.sets.last().map_or(0, |set| set.named().len() as u64);
        self.logged += size as u64 + BATCH_OVERHEAD + NODE_OVERHEAD * nodes;
    }

    /// How many bytes of the log are kept for replicas that have missed them. More would be slower than a snapshot.
    pub fn retained(&self) -> u64 {
        self.threshold().min(self.limits.catch_up)
    }

    fn threshold(&self) -> u64 {
        self.limits.log.max(self.root.map_or(0, |root| root.size / 2))
    }

    /// Whether to write a snapshot now. All replicas log the same bytes, so each adds up to a half to the threshold,
    /// according to its `place` among `count` members. Their states are then not all busy at the same time.
    pub fn is_due(&self, place: usize, count: usize, now: Instant) -> bool {
        if self.is_running() || self.is_pausing(now) {
            return false;
        }
        let stagger = self.threshold() / 2 / count as u64 * place as u64;
        self.root.is_none() || self.is_demanded || self.logged >= self.threshold() + stagger
    }

    fn is_pausing(&self, now: Instant) -> bool {
        self.failure.as_ref().is_some_and(|(retry_at, _)| now < *retry_at)
    }

    /// Makes a snapshot due, as when the files cannot be read.
    pub fn demand(&mut self) {
        self.is_demanded = true;
    }

    /// Makes a snapshot due if the log would be the larger part of an export. That happens only with a small state.
    pub fn prepare_export(&mut self) {
        let is_mostly_log = self.root.is_some_and(|root| self.logged > root.size);
        if is_mostly_log && !self.is_running() {
            self.demand();
        }
    }

    /// The root for an export, unless that is about to be replaced. After a failure, the export needs no new snapshot.
    pub fn root_to_export(&self) -> Option<Root> {
        if self.is_running() || self.is_demanded && self.failure.is_none() {
            return None;
        }
        self.root
    }

    pub fn begin(&mut self, file: u64, position: Position) {
        self.attempt = Some(Attempt { file, position, covers: self.logged });
    }

    /// Whether this file is that of the snapshot that is being written or synced.
    pub fn is_writing(&self, file: u64) -> bool {
        self.attempt.is_some_and(|attempt| attempt.file == file)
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
        self.set_root(Root { file, position: attempt.position, size, sequel: 0 });
    }

    /// Makes a received snapshot the root, and gives up an attempt in progress.
    pub fn replace(&mut self, root: Root) {
        self.logged = root.sequel;
        self.set_root(root);
        if let Some(attempt) = self.attempt.take() {
            self.superseded.push(attempt.file);
        }
    }

    fn set_root(&mut self, root: Root) {
        self.failure = None;
        self.is_demanded = false;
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
