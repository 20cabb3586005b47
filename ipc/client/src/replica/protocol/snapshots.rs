//! The calls through which a replica's thread serves its directory: the jobs, and the snapshot that the state writes.

use std::io;
use std::time::Instant;

use super::{Phase, Protocol, OVERRUN};
use crate::replica::model::work::Job;
use crate::{Error, Result};

impl<T> Protocol<T> {
    /// The next job for the directory. Its result goes to `on_done`.
    pub fn take_job(&mut self, now: Instant) -> Option<Job> {
        self.ledger.jobs()?.pop(now)
    }

    /// Returns true if the state is to write a snapshot to the directory now. Its bytes go to `extend_snapshot`, and
    /// its result to `end_snapshot`. In between, the protocol can do everything except `advance`.
    pub fn begin_snapshot(&mut self, now: Instant) -> bool {
        if let Some(active) = self.phase.active() {
            self.saving = active.begin_compaction(&mut self.ledger, now);
        }
        self.saving.is_some()
    }

    /// Returns false if the snapshot is no longer needed.
    pub fn extend_snapshot(&mut self, bytes: Vec<u8>) -> bool {
        let Some(file) = self.saving else { return false };
        self.ledger.extend_compaction(file, bytes)
    }

    pub fn end_snapshot(&mut self, result: io::Result<()>, now: Instant) -> Result<()> {
        if let Some(file) = self.saving.take() {
            self.ledger.end_compaction(file, result, now);
        }
        match std::mem::replace(&mut self.phase, Phase::Changing) {
            Phase::Deferred(view) => return self.enter(view, now),
            Phase::Refused(refusal) => return self.obey(refusal),
            phase => self.phase = phase,
        }
        Ok(())
    }

    /// The bytes that wait to be written to snapshot files.
    pub fn snapshot_backlog(&self) -> usize {
        self.ledger.snapshot_backlog()
    }

    /// The failure of a step in its directory that it repeats.
    pub fn housekeeping_failure(&self) -> Option<Error> {
        if let Some(reason) = self.ledger.housekeeping_failure() {
            return Some(Error::Storage(reason));
        }
        if self.was_overrun {
            return Some(Error::Transfer(OVERRUN.to_owned()));
        }
        None
    }
}
