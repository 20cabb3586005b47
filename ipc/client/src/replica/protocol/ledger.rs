//! A replica's own log, with the rank that the replica reports for it and with its copy on disk, if there is one.
//!
//! This is the only part of the protocol that keeps a log differently with a directory. It decides what is written, and
//! what counts as held; `disk` does the I/O. Rules 1, 4 and 5 of `docs/internals/REPLICATION.md` are here.

use std::io;
use std::sync::Arc;
use std::time::Instant;

use super::compaction::Compaction;
use super::journal::{Journal, Urgency};
use super::tally::Tally;
use super::view::View;
use crate::replica::model::charter::Charter;
use crate::replica::model::jobs::Jobs;
use crate::replica::model::log::{Entry, Log};
use crate::replica::model::nodes::NodeSets;
use crate::replica::model::register::{Reached, Register};
use crate::replica::model::report::{Account, Rank};
use crate::replica::model::work::{Batch, Done, ExportPlan, Job, Recovered, Root};
use crate::replica::public::{Epoch, Position, Version};
use crate::Member;

pub struct Ledger {
    me: Member,
    /// The log starts at the applied state, and includes `rank.position`.
    log: Log,
    rank: Rank,
    /// The sets, the charter and the last restart of the log at that position (see `Account`).
    sets: NodeSets,
    charter: Option<Arc<Charter>>,
    last_restart: Option<u64>,
    /// Whether the log comes from a view in which this replica did not count.
    is_bystander: bool,
    register: Option<Register>,
    /// Whether the current view lacks updates that this replica has applied, or that may have succeeded.
    is_overruled: bool,
    directory: Option<Directory>,
}

struct Directory {
    /// Forms the batches of the log, and knows how much of it is synced.
    journal: Journal,
    /// Knows the *root*, the snapshot from which that log continues, and when to write a new one.
    compaction: Compaction,
    jobs: Jobs,
    /// Whether it has files that were set aside.
    has_copies: bool,
}

impl Ledger {
    /// The ledger of an initial or saved state. A saved state may lack entries that its node acknowledged after saving
    /// it, so it ranks like an initial state.
    pub fn new(me: Member, version: Version) -> Ledger {
        let rank = Rank { epoch: Epoch::default(), position: version.position };
        Ledger {
            me,
            log: Log::new(version),
            rank,
            sets: NodeSets::default(),
            charter: None,
            last_restart: None,
            is_bystander: false,
            register: None,
            is_overruled: false,
            directory: None,
        }
    }

    /// Appends an entry of the view whose log it has adopted. With a directory, the entry also joins the next batch.
    pub fn push(&mut self, entry: Entry) {
        let Some(directory) = &mut self.directory else { return self.log.push(entry) };
        directory.journal.append(&entry);
        self.log.push(entry);
        self.rank.position = self.log.end();
    }

    /// Returns the next batch, if one is due. Only a closing replica gets one before the previous one is synced.
    pub fn take_batch(&mut self, urgency: Urgency, now: Instant) -> Option<Batch> {
        let applied = self.log.start().position.index;
        let Directory { journal, compaction, .. } = self.directory.as_mut()?;
        let mut batch = journal.take_batch(applied, compaction, urgency, now)?;
        batch.register.clone_from(&self.register);
        compaction.on_batch(&batch);
        Some(batch)
    }

    /// Records the result of a batch or a job.
    pub fn on_done(&mut self, done: &Done, now: Instant) {
        let Some(directory) = &mut self.directory else { return };
        match done {
            Done::Synced { obsolete } => directory.on_synced(obsolete),
            Done::Extended { len } => directory.jobs.on_extended(*len),
            Done::Sealed { file, size } => directory.on_sealed(*file, *size),
            Done::Removed { failure } => directory.jobs.on_removed(failure.as_ref(), now),
            Done::Failed { file, len, reason } => {
                directory.jobs.on_extended(*len);
                directory.fail_compaction(*file, reason, now);
            }
            Done::Unpacked { .. } | Done::Exported { .. } | Done::Recalled { .. } => {}
        }
    }

    /// **Rule 1: sync before acknowledging.** The index up to which the replica may acknowledge the log of this view.
    pub fn acknowledgeable(&self, view: &View) -> Option<u64> {
        let Some(Directory { journal, .. }) = &self.directory else { return Some(self.log.end().index) };
        let index = journal.synced_index()?;
        let is_of_view = journal.synced_promise() >= view.epoch();
        assert!(is_of_view, "an acknowledgement covers only entries that are synced with the epoch of their view");
        Some(index)
    }

    /// The index up to which the view's log is certain to be in the replica's next report, after `update_rank`.
    pub fn held(&self, view: &View, tally: &Tally) -> Option<u64> {
        if self.has_directory() {
            return self.acknowledgeable(view);
        }
        tally.acknowledged()
    }

    /// Sets the rank of the view's log. In memory, that is the view's highest acknowledged position, or else the view's
    /// base. With a directory it is the end of the log, because such a log has no gap. The next batch records
    /// the view's epoch as that of the log, if the view is durable and this replica counts in it.
    pub fn update_rank(&mut self, view: &View, tally: &Tally) {
        let mut position = tally.acknowledged().and_then(|index| self.log.position(index));
        if let Some(Directory { journal, .. }) = &mut self.directory {
            position = Some(self.log.end());
            if view.is_durable() && !self.is_bystander {
                journal.set_rank(view.epoch(), tally.sets().clone());
            } else {
                journal.set_rank(Epoch::default(), NodeSets::default());
            }
        }
        match position {
            Some(position) => {
                self.rank = Rank { epoch: view.epoch(), position };
                self.sets = tally.sets().clone();
                self.charter = view.durable().map(|durable| Arc::clone(durable.charter()));
                self.last_restart = view.last_restart();
            }
            None => {
                self.rank = view.base();
                self.sets = view.base_sets().clone();
                self.charter = view.base_charter().cloned();
                self.last_restart = view.base_restart();
            }
        }
    }

    /// Takes the first entry for the state to apply, unless it is after `index`.
    pub fn pop_until(&mut self, index: u64) -> Option<Entry> {
        self.log.pop_until(index)
    }

    /// Begins a view. With a directory, the next batch promises its epoch and history.
    pub fn promise(&mut self, epoch: Epoch, history: u64) {
        if let Some(directory) = &mut self.directory {
            directory.journal.promise(epoch, history);
        }
    }

    /// Takes what the members of a view that begins know, and whether it lacks updates that this replica has applied.
    pub fn enter(&mut self, view: &View, is_overruled: bool) {
        self.is_overruled = is_overruled;
        self.register = view.durable().map(|durable| durable.register().clone());
    }

    /// Records that the directory of a node has this view's log up to an index. With 0, it is yet to get that log.
    pub fn on_reached(&mut self, node: u32, view: &View, index: u64) {
        if let Some(register) = &mut self.register {
            register.raise(node, Reached { history: view.history(), epoch: view.epoch(), index });
        }
    }

    /// Has the next batch record that the state is wrong.
    pub fn mark_diverged(&mut self) {
        if let Some(directory) = &mut self.directory {
            directory.journal.mark_diverged();
        }
    }

    /// Whether its latest view had a charter. The group then keeps the rules of a charter, even if that view has ended
    /// before this log got one.
    pub fn has_register(&self) -> bool {
        self.register.is_some()
    }

    pub fn charter(&self) -> Option<&Charter> {
        self.charter.as_deref()
    }

    pub fn last_restart(&self) -> Option<u64> {
        self.last_restart
    }

    /// `program` is the version that the application has declared.
    pub fn account(&self, program: u32) -> Account {
        Account {
            program,
            applied: self.log.start().clone(),
            charter: self.charter.clone(),
            last_restart: self.last_restart,
            register: self.register.clone(),
            is_bystander: self.is_bystander,
            has_copies: self.directory.as_ref().is_some_and(|directory| directory.has_copies),
        }
    }

    /// Continues its own log, from the base of the view, with the view's `entries`.
    pub fn continue_from_base(&mut self, view: &View, tally: &Tally, entries: &mut Log) {
        let empty = Log::new(self.log.start().clone());
        let mut log = std::mem::replace(&mut self.log, empty);
        log.truncate(view.base().position.index);
        log.append(entries);
        self.replace_log(view, tally, log, None);
    }

    /// **Rule 4: replace the log in one step.** `log` is the view's, and starts at the applied state. If that state has
    /// come from a snapshot file, `received` is that file. No batch is taken during this call, so the next one names
    /// the snapshot, has the entries and raises the epoch together.
    pub fn replace_log(&mut self, view: &View, tally: &Tally, log: Log, received: Option<Root>) {
        let replaced = std::mem::replace(&mut self.log, log);
        self.is_bystander = !view.counts(self.me);
        if let Some(Directory { journal, compaction, jobs, has_copies }) = &mut self.directory {
            if self.is_overruled && journal.has_log() {
                journal.set_aside(replaced.start().stamp());
                *has_copies = true;
            }
            journal.set_charter(view.durable().map(|durable| Arc::clone(durable.charter())));
            if let Some(root) = received {
                jobs.keep(root.file);
                compaction.replace(root);
            }
            let root = compaction.root().expect("a replica writes a snapshot before it adopts a log");
            assert!(
                root.position.index <= self.log.start().position.index,
                "the new log continues its snapshot without a gap"
            );
            journal.set_snapshot(root.file);
            journal.adopt(&self.log);
        }
        self.update_rank(view, tally);
    }

    /// Continues from the contents of a directory. One that was empty or damaged has no state (see `disk::opening`).
    pub fn recover(&mut self, recovered: Recovered, now: Instant) {
        let Recovered { limits, standing, register, has_copies, state, logged, last_file, leftovers } = recovered;
        let mut root = None;
        if let Some((stored_root, mut log)) = state {
            // A saved copy has only committed entries. A longer one could outrank the replicas that have kept running.
            if standing.epoch == Epoch::default() {
                log.truncate(log.start().position.index);
            }
            root = Some(stored_root);
            self.rank = Rank { epoch: standing.epoch, position: log.end() };
            self.sets = standing.sets.clone();
            self.charter.clone_from(&standing.charter);
            self.log = log;
        }
        self.register = register;
        let mut jobs = Jobs::new(last_file);
        if !leftovers.is_empty() {
            jobs.push(Job::Remove(leftovers));
        }
        self.directory = Some(Directory {
            compaction: Compaction::new(limits, root, logged),
            jobs,
            has_copies,
            journal: Journal::new(standing, self.log.start().position.index, now),
        });
    }

    /// **Rule 5: a replica that may have forgotten anything forgets everything.** Its rank has no epoch until it has
    /// adopted the log of a view, so until then its own log does not make it vouch (see `guarantee`).
    pub fn rank_to_report(&self) -> Rank {
        let may_have_forgotten = self.has_directory() && !self.has_log_on_disk();
        assert!(!(may_have_forgotten && self.rank.is_live()), "a directory without a log gives its replica no rank");
        self.rank
    }

    /// Returns the file for a snapshot of the applied state, if a compaction is due. The replica is at `place` among
    /// `count` members.
    pub fn begin_compaction(&mut self, place: usize, count: usize, now: Instant) -> Option<u64> {
        let Directory { compaction, jobs, .. } = self.directory.as_mut()?;
        if !compaction.is_due(place, count, now) {
            return None;
        }
        let file = jobs.new_file();
        compaction.begin(file, self.log.start().position);
        Some(file)
    }

    /// Appends bytes to that file. Returns false if the compaction has failed meanwhile.
    pub fn extend_compaction(&mut self, file: u64, bytes: Vec<u8>) -> bool {
        let Some(Directory { compaction, jobs, .. }) = &mut self.directory else { return false };
        let is_writing = compaction.is_writing(file);
        if is_writing {
            jobs.push(Job::Extend { file, bytes });
        }
        is_writing
    }

    /// Takes the result with which the state has written that file.
    pub fn end_compaction(&mut self, file: u64, result: io::Result<()>, now: Instant) {
        let Some(directory) = &mut self.directory else { return };
        if let Err(error) = result {
            directory.fail_compaction(file, &error.to_string(), now);
        } else if directory.compaction.is_writing(file) {
            directory.jobs.push(Job::Seal { file, version: self.log.start().clone() });
        }
    }

    pub fn demand_compaction(&mut self) {
        if let Some(directory) = &mut self.directory {
            directory.compaction.demand();
        }
    }

    /// Makes a compaction due if that shortens an export considerably.
    pub fn prepare_export(&mut self) {
        if let Some(directory) = &mut self.directory {
            directory.compaction.prepare_export();
        }
    }

    /// The image for a member that lacks the `base`, unless a compaction comes first.
    pub fn plan_export(&self, base: Position) -> Option<ExportPlan> {
        let root = self.directory.as_ref()?.compaction.root_to_export()?;
        Some(ExportPlan::new(root, &self.log, base))
    }

    pub fn log(&self) -> &Log {
        &self.log
    }

    pub fn sets(&self) -> &NodeSets {
        &self.sets
    }

    pub fn has_directory(&self) -> bool {
        self.directory.is_some()
    }

    pub fn jobs(&mut self) -> Option<&mut Jobs> {
        Some(&mut self.directory.as_mut()?.jobs)
    }

    /// Whether a directory has a log, or will have one with the next batch.
    pub fn has_log_on_disk(&self) -> bool {
        self.directory.as_ref().is_some_and(|directory| directory.journal.has_log())
    }

    /// Whether the replica will remember the current view's epoch for as long as it remembers its log.
    pub fn has_promised(&self) -> bool {
        self.directory.as_ref().is_none_or(|directory| directory.journal.has_promised())
    }

    /// Whether a log that starts at the applied state can be kept. On disk, it needs a snapshot to continue from.
    pub fn has_root(&self) -> bool {
        self.directory.as_ref().is_none_or(|directory| directory.compaction.root().is_some())
    }

    /// Whether a batch is on its way to the disk.
    pub fn is_writing(&self) -> bool {
        self.directory.as_ref().is_some_and(|directory| directory.journal.is_writing())
    }

    /// The step in its directory that has failed and will be repeated, and why it has failed.
    pub fn housekeeping_failure(&self) -> Option<String> {
        let Directory { compaction, jobs, .. } = self.directory.as_ref()?;
        if let Some(reason) = compaction.failure() {
            return Some(format!("its snapshot has failed: {reason}"));
        }
        jobs.removal_failure().map(str::to_owned)
    }

    /// The bytes of entries that wait for the disk.
    pub fn log_backlog(&self) -> usize {
        self.directory.as_ref().map_or(0, |directory| directory.journal.backlog())
    }

    /// The bytes that wait to be written to snapshot files.
    pub fn snapshot_backlog(&self) -> usize {
        self.directory.as_ref().map_or(0, |directory| directory.jobs.backlog())
    }
}

impl Directory {
    /// Records that the batch in flight is synced. Only now are the files removed that it has made unnecessary.
    fn on_synced(&mut self, obsolete: &[String]) {
        let named = self.journal.on_synced();
        for file in self.compaction.take_superseded(named) {
            self.jobs.push(Job::Discard { file });
        }
        if !obsolete.is_empty() {
            self.jobs.push(Job::Remove(obsolete.to_vec()));
        }
    }

    /// Gives up the compaction in progress, if this is its file.
    fn fail_compaction(&mut self, file: u64, reason: &str, now: Instant) {
        if self.compaction.is_writing(file) {
            self.jobs.discard(file);
            self.compaction.on_failure(reason.to_owned(), now);
        }
    }

    fn on_sealed(&mut self, file: u64, size: u64) {
        self.compaction.on_sealed(file, size);
        // The first snapshot is named only with the first log, by `replace_log`.
        if !self.journal.has_log() {
            return;
        }
        if let Some(root) = self.compaction.root() {
            self.journal.set_snapshot(root.file);
        }
    }
}
