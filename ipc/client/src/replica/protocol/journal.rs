//! Decides when the next batch goes to the log on disk, and tracks how much of the current view is synced.
//!
//! One batch is written at a time. The entries that arrive meanwhile form the next one, so more updates share a sync as
//! the load rises.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::compaction::Compaction;
use crate::replica::model::charter::Charter;
use crate::replica::model::image;
use crate::replica::model::log::{Entry, Log};
use crate::replica::model::nodes::NodeSets;
use crate::replica::model::work::{Batch, Run, Standing};
use crate::replica::public::{Epoch, Position, Stamp};

/// How long an idle replica waits before it writes a batch just to record what it has applied. Without that record, a
/// start applies the last updates only when the group has committed them again.
const IDLE: Duration = Duration::from_secs(1);

/// How much of the current view a replica has on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reach {
    Nothing,
    /// The promise of the view's epoch.
    Promise,
    /// The view's log, up to this index.
    Log(u64),
}

/// Whether a batch is to be written for the applied index alone, without a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    Normal,
    Closing,
}

pub struct Journal {
    /// The entries and the standing of the next batch.
    runs: Vec<Run<Vec<u8>>>,
    standing: Standing,
    overruled: Option<Stamp>,
    /// The end of the log, with those entries.
    end: Position,
    /// Whether the log is that of the current view.
    is_following: bool,
    /// Whether a view has begun since the last batch.
    has_new_view: bool,
    last: Written,
    /// `None` unless the last batch is on its way to the disk.
    in_flight: Option<InFlight>,
    synced: Reach,
    /// The epoch that the last synced batch promises.
    synced_promise: Epoch,
}

/// What the last batch has recorded besides its entries, and when.
struct Written {
    standing: Standing,
    applied: u64,
    at: Instant,
}

#[derive(Clone, Copy)]
struct InFlight {
    /// What will be on disk when the batch is synced.
    reach: Reach,
    /// The size of its entries.
    bytes: usize,
}

impl Journal {
    /// Continues after a batch with this standing. The state has applied the log up to index `applied`.
    pub fn new(standing: Standing, applied: u64, now: Instant) -> Journal {
        let applied = if standing.snapshot == 0 { 0 } else { applied };
        Journal {
            runs: Vec::new(),
            overruled: None,
            end: Position::default(),
            is_following: false,
            has_new_view: false,
            last: Written { standing: standing.clone(), applied, at: now },
            in_flight: None,
            synced: Reach::Nothing,
            synced_promise: standing.promised,
            standing,
        }
    }

    /// Adds an entry to the next batch.
    pub fn append(&mut self, entry: &Entry) {
        assert!(self.is_following, "only the log of the current view grows");
        if self.runs.is_empty() {
            self.runs.push(Run { after: self.end, entries: Vec::new() });
        }
        let last = self.runs.len() - 1;
        image::put_entry(&mut self.runs[last].entries, entry);
        self.end = self.end.after(entry.id);
    }

    /// The next batch, if one is to be written now. The state has applied the log up to index `applied`. The caller
    /// adds the register.
    pub fn take_batch(
        &mut self,
        applied: u64,
        compaction: &Compaction,
        urgency: Urgency,
        now: Instant,
    ) -> Option<Batch> {
        let applied = if self.has_log() { applied } else { 0 };
        if !self.is_due(applied, urgency, now) {
            return None;
        }
        let reach = if self.is_following { Reach::Log(self.end.index) } else { Reach::Promise };
        self.in_flight = Some(InFlight { reach, bytes: self.queued_bytes() });
        self.has_new_view = false;
        self.last = Written { standing: self.standing.clone(), applied, at: now };

        let root = if self.has_log() { compaction.root() } else { None };
        Some(Batch {
            applied,
            runs: std::mem::take(&mut self.runs),
            standing: self.standing.clone(),
            register: None,
            snapshot_index: root.map(|root| root.position.index),
            retained: compaction.retained(),
            overruled: self.overruled.take(),
        })
    }

    fn is_due(&self, applied: u64, urgency: Urgency, now: Instant) -> bool {
        // The log's thread writes batches in turn, so the one of a replica that closes need not wait here.
        if self.is_writing() && urgency == Urgency::Normal {
            return false;
        }
        let has_news = self.has_new_view || !self.runs.is_empty() || self.standing != self.last.standing;
        let is_idle = urgency == Urgency::Closing || now.duration_since(self.last.at) >= IDLE;
        has_news || is_idle && applied != self.last.applied
    }

    /// Records that the batch in flight is synced, and returns the number of the snapshot that it names.
    pub fn on_synced(&mut self) -> u64 {
        if let Some(batch) = self.in_flight.take() {
            self.synced = batch.reach;
            self.synced_promise = self.last.standing.promised;
        }
        self.last.standing.snapshot
    }

    /// The index up to which the current view's log is on disk.
    pub fn synced_index(&self) -> Option<u64> {
        match self.synced {
            Reach::Log(index) => Some(index),
            Reach::Nothing | Reach::Promise => None,
        }
    }

    pub fn synced_promise(&self) -> Epoch {
        self.synced_promise
    }

    /// Begins a view, whose epoch and history the next batch promises. The batch in flight does not count for it.
    pub fn promise(&mut self, epoch: Epoch, history: u64) {
        self.standing.promised = epoch;
        self.standing.last_history = history;
        self.has_new_view = true;
        self.is_following = false;
        self.synced = Reach::Nothing;
        if let Some(batch) = &mut self.in_flight {
            batch.reach = Reach::Nothing;
        }
    }

    /// Whether the epoch of the current view is on disk.
    pub fn has_promised(&self) -> bool {
        self.synced != Reach::Nothing
    }

    /// Replaces everything after the start of `log` by its entries, which are the current view's.
    pub fn adopt(&mut self, log: &Log) {
        assert!(!self.is_following, "a replica adopts the log of a view once");
        self.is_following = true;
        self.end = log.start().position;
        self.runs.push(Run { after: self.end, entries: Vec::new() });
        for entry in log.until(u64::MAX) {
            self.append(entry);
        }
    }

    /// Has the next batch set the files aside first, which hold the state with this stamp.
    pub fn set_aside(&mut self, stamp: Stamp) {
        self.overruled.get_or_insert(stamp);
    }

    /// Sets the snapshot file from which the log continues.
    pub fn set_snapshot(&mut self, file: u64) {
        self.standing.snapshot = file;
    }

    /// Sets how the log ranks after a restart.
    pub fn set_rank(&mut self, epoch: Epoch, sets: NodeSets) {
        self.standing.epoch = epoch;
        self.standing.sets = sets;
    }

    pub fn mark_diverged(&mut self) {
        self.standing.has_diverged = true;
    }

    pub fn set_charter(&mut self, charter: Option<Arc<Charter>>) {
        self.standing.charter = charter;
    }

    /// Whether the directory has a log, or will have one with the next batch.
    pub fn has_log(&self) -> bool {
        self.standing.snapshot != 0
    }

    pub fn is_writing(&self) -> bool {
        self.in_flight.is_some()
    }

    /// The bytes of the entries that are not synced yet.
    pub fn backlog(&self) -> usize {
        self.queued_bytes() + self.in_flight.map_or(0, |batch| batch.bytes)
    }

    fn queued_bytes(&self) -> usize {
        self.runs.iter().map(|run| run.entries.len()).sum()
    }
}
