//! A snapshot that the state is writing to the directory: for a compaction, or for another member.

use std::io;
use std::time::Instant;

use super::active::Active;
use super::disk::Job;
use super::ledger::Ledger;
use crate::Member;

pub struct Saving {
    file: u64,
    purpose: Purpose,
    size: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    Compaction,
    /// The file lasts only as long as the view, and is never synced.
    Donation,
}

impl Saving {
    /// Begins a snapshot of the applied state, if one is needed.
    pub fn begin(me: Member, active: &mut Active, ledger: &mut Ledger, now: Instant) -> Option<Saving> {
        let applied = ledger.log().start().position.index;
        let storage = ledger.storage.as_mut()?;
        // Any other snapshot would wait for that one's sync, and keep the state locked meanwhile.
        if storage.compaction.is_running() {
            return None;
        }
        if active.must_donate_snapshot() {
            let file = active.donation.begin_file(&mut storage.jobs);
            return Some(Saving { file, purpose: Purpose::Donation, size: 0 });
        }
        let members = &active.view.participants;
        let place = members.range(..me).count();
        if !active.has_base() || !storage.compaction.is_due(place, members.len(), now) {
            return None;
        }
        let file = storage.jobs.new_file();
        storage.compaction.begin(file, applied);
        Some(Saving { file, purpose: Purpose::Compaction, size: 0 })
    }

    /// Appends bytes to the file. Returns false if the snapshot is no longer needed.
    pub fn extend(&mut self, bytes: Vec<u8>, active: Option<&Active>, ledger: &mut Ledger) -> bool {
        let is_donating = active.is_some_and(|active| active.donation.is_writing(self.file));
        if self.purpose == Purpose::Donation && !is_donating {
            return false;
        }
        let Some(jobs) = ledger.jobs() else { return false };
        self.size += bytes.len() as u64;
        jobs.push(Job::Extend { file: self.file, bytes });
        true
    }

    /// Ends the snapshot with the result of the state's method.
    pub fn end(self, result: io::Result<()>, active: Option<&mut Active>, ledger: &mut Ledger, now: Instant) {
        match (self.purpose, active) {
            (Purpose::Compaction, _) => self.end_compaction(result, ledger, now),
            (Purpose::Donation, Some(active)) => self.end_donation(result, active, ledger),
            (Purpose::Donation, None) => {}
        }
    }

    fn end_compaction(self, result: io::Result<()>, ledger: &mut Ledger, now: Instant) {
        let version = ledger.log().start().clone();
        let Some(storage) = &mut ledger.storage else { return };
        match result {
            Ok(()) => storage.jobs.push(Job::Seal { file: self.file, version }),
            Err(error) => {
                storage.jobs.discard(self.file);
                storage.compaction.on_failure(error.to_string(), now);
            }
        }
    }

    fn end_donation(mut self, result: io::Result<()>, active: &mut Active, ledger: &mut Ledger) {
        if !active.donation.is_writing(self.file) {
            return;
        }
        if result.is_ok() {
            let suffix = active.image_suffix(self.size, ledger.log());
            self.extend(suffix, Some(active), ledger);
        }
        if let Some(jobs) = ledger.jobs() {
            active.donation.on_file(result.map(|()| self.size), jobs);
        }
    }
}
