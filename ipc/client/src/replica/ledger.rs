//! A replica's own log, with the rank that the replica reports for it and with its copy on disk, if there is one.

use std::time::Instant;

use super::disk::Recovered;
use super::jobs::Jobs;
use super::log::{Entry, Log};
use super::nodes::NodeSets;
use super::report::Rank;
use super::storage::Storage;
use super::version::{Epoch, Version};
use super::view::View;

pub struct Ledger {
    /// The log starts at the applied state, and includes `rank.position`.
    log: Log,
    rank: Rank,
    /// The sets of the log at that position.
    sets: NodeSets,
    /// `None` without a directory.
    pub storage: Option<Storage>,
}

impl Ledger {
    /// The ledger of an initial or saved state. A saved state may lack entries that its node acknowledged after saving
    /// it, so it ranks like an initial state.
    pub fn new(version: Version) -> Ledger {
        let rank = Rank { epoch: Epoch::default(), position: version.position };
        Ledger { log: Log::new(version), rank, sets: NodeSets::default(), storage: None }
    }

    /// Continues from the contents of a directory.
    pub fn recover(&mut self, recovered: Recovered, now: Instant) {
        let Recovered { limits, standing, state, logged } = recovered;
        let mut root = None;
        if let Some((stored_root, mut log)) = state {
            // A saved copy has only committed entries. A longer one could outrank the replicas that have kept running.
            if standing.epoch == Epoch::default() {
                log.truncate(log.start().position.index);
            }
            root = Some(stored_root);
            self.rank = Rank { epoch: standing.epoch, position: log.end() };
            self.sets = standing.sets.clone();
            self.log = log;
        }
        self.storage = Some(Storage::new(limits, standing, root, logged, self.log.start().position.index, now));
    }

    pub fn log(&self) -> &Log {
        &self.log
    }

    pub fn rank(&self) -> Rank {
        self.rank
    }

    pub fn sets(&self) -> &NodeSets {
        &self.sets
    }

    pub fn jobs(&mut self) -> Option<&mut Jobs> {
        self.storage.as_mut().map(|storage| &mut storage.jobs)
    }

    /// Whether the replica will remember the current view's epoch for as long as it remembers its log.
    pub fn has_promised(&self) -> bool {
        self.storage.as_ref().is_none_or(|storage| storage.journal.has_promised())
    }

    /// Whether a batch is on its way to the disk.
    pub fn is_writing(&self) -> bool {
        self.storage.as_ref().is_some_and(|storage| storage.journal.is_writing())
    }

    /// Whether a log that starts at the applied state can be kept. On disk, it needs a snapshot to continue from.
    pub fn has_root(&self) -> bool {
        self.storage.as_ref().is_none_or(|storage| storage.compaction.root().is_some())
    }

    /// Continues its own log, from the base of the view, with the view's `entries`.
    pub fn continue_from_base(&mut self, view: &View, entries: &mut Log) {
        self.log.truncate(view.base.position.index);
        self.log.append(entries);
        self.on_adopted(view);
    }

    /// Replaces its log by the view's, which starts at the applied state.
    pub fn replace(&mut self, view: &View, log: Log) {
        self.log = log;
        self.on_adopted(view);
    }

    fn on_adopted(&mut self, view: &View) {
        if let Some(storage) = &mut self.storage {
            storage.adopt(&self.log);
        }
        self.raise_rank(view);
    }

    /// Appends an entry of the view whose log it has adopted.
    pub fn push(&mut self, entry: Entry) {
        let Some(storage) = &mut self.storage else { return self.log.push(entry) };
        storage.journal.append(&entry);
        self.log.push(entry);
        self.rank.position = self.log.end();
    }

    /// Takes the first entry for the state to apply, unless it is after `index`.
    pub fn pop_until(&mut self, index: u64) -> Option<Entry> {
        self.log.pop_until(index)
    }

    /// Sets the rank of the view's log. In memory, that is the view's highest acknowledged position, or else the view's
    /// base. With a directory it is the end of the log, because such a log has no gap.
    pub fn raise_rank(&mut self, view: &View) {
        let mut position = view.acknowledged.and_then(|index| self.log.position(index));
        if let Some(storage) = &mut self.storage {
            position = Some(self.log.end());
            if view.is_durable() {
                storage.set_rank(view.epoch, view.sets().clone());
            } else {
                storage.set_rank(Epoch::default(), NodeSets::default());
            }
        }
        match position {
            Some(position) => {
                self.rank = Rank { epoch: view.epoch, position };
                self.sets = view.sets().clone();
            }
            None => {
                self.rank = view.base;
                self.sets = view.base_sets().clone();
            }
        }
    }

    /// The index up to which the replica may acknowledge the view's log.
    pub fn acknowledgeable(&self) -> Option<u64> {
        match &self.storage {
            Some(storage) => storage.journal.synced_index(),
            None => Some(self.log.end().index),
        }
    }

    /// The index up to which the view's log is certain to be in the replica's next report, after `raise_rank`.
    pub fn held(&self, view: &View) -> Option<u64> {
        match &self.storage {
            Some(storage) => storage.journal.synced_index(),
            None => view.acknowledged,
        }
    }
}
