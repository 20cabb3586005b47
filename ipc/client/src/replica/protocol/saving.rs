//! A snapshot that the state is writing to the directory: for a compaction, or for another member.

use std::io;
use std::time::Instant;

use super::active::Active;
use super::ledger::Ledger;
use crate::replica::model::work::Job;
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
        // Any other snapshot would wait for the sync of a compaction, and keep the state locked meanwhile.
        if !ledger.has_directory() || ledger.is_compacting() {
            return None;
        }
        if active.must_donate_snapshot() {
            let file = active.donation_mut().begin_file(ledger.jobs()?);
            return Some(Saving { file, purpose: Purpose::Donation, size: 0 });
        }
        if !active.has_base() {
            return None;
        }
        let members = active.view().participants();
        let place = members.range(..me).count();
        let file = ledger.begin_compaction(place, members.len(), now)?;
        Some(Saving { file, purpose: Purpose::Compaction, size: 0 })
    }

    /// Appends bytes to the file. Returns false if the snapshot is no longer needed.
    pub fn extend(&mut self, bytes: Vec<u8>, active: Option<&Active>, ledger: &mut Ledger) -> bool {
        let is_donating = active.is_some_and(|active| active.donation().is_writing(self.file));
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
            (Purpose::Compaction, _) => ledger.end_compaction(self.file, result, now),
            (Purpose::Donation, Some(active)) => self.end_donation(result, active, ledger),
            (Purpose::Donation, None) => {}
        }
    }

    fn end_donation(mut self, result: io::Result<()>, active: &mut Active, ledger: &mut Ledger) {
        if !active.donation().is_writing(self.file) {
            return;
        }
        if result.is_ok() {
            let suffix = active.image_suffix(self.size, ledger.log());
            self.extend(suffix, Some(active), ledger);
        }
        if let Some(jobs) = ledger.jobs() {
            active.donation_mut().on_file(result.map(|()| self.size), jobs);
        }
    }
}
