//! Decides when the next batch goes to the log on disk, and tracks how much of the current view is synced.
//!
//! One batch is written at a time. The entries that arrive meanwhile form the next one, so more updates share a sync as
//! the load rises.

use std::time::{Duration, Instant};

use super::disk::{Run, Standing};
use super::image;
use super::log::{Entry, Log};
use super::version::Position;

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
    /// The entries of the next batch.
    runs: Vec<Run<Vec<u8>>>,
    /// The end of the log, with those entries.
    end: Position,
    /// Whether the log is that of the current view.
    is_following: bool,
    /// Whether a view has begun since the last batch.
    has_new_view: bool,
    /// What will be on disk when the batch in flight is synced, and the size of that batch's entries.
    in_flight: Option<(Reach, usize)>,
    synced: Reach,
    /// The standing and the applied index of the last batch, and its time.
    standing: Standing,
    applied: u64,
    written_at: Instant,
}

impl Journal {
    /// Continues after a batch with this standing and applied index.
    pub fn new(standing: Standing, applied: u64, now: Instant) -> Journal {
        Journal {
            runs: Vec::new(),
            end: Position::default(),
            is_following: false,
            has_new_view: false,
            in_flight: None,
            synced: Reach::Nothing,
            standing,
            applied,
            written_at: now,
        }
    }

    /// Begins a view. Only a later batch than the one in flight counts for it.
    pub fn on_view(&mut self) {
        self.has_new_view = true;
        self.is_following = false;
        self.synced = Reach::Nothing;
        if let Some((reach, _)) = &mut self.in_flight {
            *reach = Reach::Nothing;
        }
    }

    /// Replaces everything after the start of `log` by its entries, which are the current view's.
    pub fn adopt(&mut self, log: &Log) {
        self.is_following = true;
        self.end = log.start().position;
        self.runs.push(Run { after: self.end, entries: Vec::new() });
        for entry in log.until(u64::MAX) {
            self.append(entry);
        }
    }

    pub fn append(&mut self, entry: &Entry) {
        assert!(self.is_following, "only the log of the current view grows");
        match self.runs.last_mut() {
            Some(run) => image::put_entry(&mut run.entries, entry),
            None => {
                let mut entries = Vec::new();
                image::put_entry(&mut entries, entry);
                self.runs.push(Run { after: self.end, entries });
            }
        }
        self.end = self.end.after(entry.id);
    }

    pub fn is_writing(&self) -> bool {
        self.in_flight.is_some()
    }

    /// Returns the runs of the next batch, if one is to be written now.
    pub fn take_batch(
        &mut self,
        standing: &Standing,
        applied: u64,
        urgency: Urgency,
        now: Instant,
    ) -> Option<Vec<Run<Vec<u8>>>> {
        let has_news = self.has_new_view || !self.runs.is_empty() || *standing != self.standing;
        let is_idle = urgency == Urgency::Closing || now.duration_since(self.written_at) >= IDLE;
        let is_due = has_news || is_idle && applied != self.applied;
        // The log's thread writes batches in turn, so the last one need not wait here.
        let must_wait = self.is_writing() && urgency == Urgency::Normal;
        if !is_due || must_wait {
            return None;
        }
        let reach = if self.is_following { Reach::Log(self.end.index) } else { Reach::Promise };
        self.in_flight = Some((reach, self.queued_bytes()));
        self.has_new_view = false;
        self.standing.clone_from(standing);
        self.applied = applied;
        self.written_at = now;
        Some(std::mem::take(&mut self.runs))
    }

    /// Records that the batch in flight is synced, and returns the number of the snapshot that it names.
    pub fn on_synced(&mut self) -> u64 {
        if let Some((reach, _)) = self.in_flight.take() {
            self.synced = reach;
        }
        self.standing.snapshot
    }

    /// Whether the epoch of the current view is on disk.
    pub fn has_promised(&self) -> bool {
        self.synced != Reach::Nothing
    }

    /// The index up to which the current view's log is on disk.
    pub fn synced_index(&self) -> Option<u64> {
        match self.synced {
            Reach::Log(index) => Some(index),
            Reach::Nothing | Reach::Promise => None,
        }
    }

    /// The bytes of the entries that are not synced yet.
    pub fn backlog(&self) -> usize {
        self.queued_bytes() + self.in_flight.map_or(0, |(_, bytes)| bytes)
    }

    fn queued_bytes(&self) -> usize {
        self.runs.iter().map(|run| run.entries.len()).sum()
    }
}
