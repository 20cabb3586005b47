//! Verifies a directory as a start would, without changing it and without the program, and finds where its log ends.

use std::io;
use std::sync::Arc;

use super::files::{damage, is_damage, Files};
use super::identity::Identity;
use super::pinned::Pinned;
use super::progress::{Phase, Progress};
use super::reading::LogReader;
use super::summary::{lineage_of, Summary};
use super::verification::VerifiedLog;
use super::{opening, Home};
use crate::replica::model::image;
use crate::replica::public::{Epoch, Version};

/// How often a directory that keeps changing is read before it counts as damaged.
const ATTEMPTS: usize = 5;

/// A verified directory that has a state.
pub struct Survey {
    /// Its files as they were verified, whatever a replica has done since. The catalog has the segments.
    pub home: Home,
    pub identity: Identity,
    pub log: VerifiedLog,
    /// The versions after the snapshot file, after the committed entries, and after all entries that a start keeps.
    pub root: Version,
    pub applied: Version,
    pub end: Version,
    /// The index of the last entry, even if a start drops it.
    pub logged: u64,
    pub state_size: u64,
    /// The size of the snapshot's version and of all committed entries after it, in the snapshot file and in the log.
    pub sequel_size: u64,
}

impl Survey {
    /// Returns `None` if the directory has no state.
    pub fn take(files: &dyn Files, progress: &Progress) -> io::Result<Option<Survey>> {
        let mut pinned = Arc::new(Pinned::new(files, progress)?);
        for _ in 1..ATTEMPTS {
            let error = match Survey::read(&pinned, progress) {
                Err(error) if is_damage(&error) => error,
                survey => return survey,
            };
            // A compaction while the files were opened, or a batch that was read halfway, looks like damage.
            let later = Pinned::new(files, progress)?;
            if later.is_same_as(&pinned) {
                return Err(error);
            }
            pinned = Arc::new(later);
        }
        Survey::read(&pinned, progress)
    }

    /// As `take`, for an operation that needs a state. The errors have a remedy.
    pub fn require(files: &dyn Files, progress: &Progress) -> io::Result<Survey> {
        match Survey::take(files, progress) {
            Ok(Some(survey)) => Ok(survey),
            Ok(None) => Err(io::Error::new(
                io::ErrorKind::NotFound,
                "the directory has no state: name the directory of a replica that has been ready",
            )),
            Err(error) if is_damage(&error) => {
                Err(damage(format!("the directory is damaged, because {error}: use the directory of another node")))
            }
            Err(error) => Err(error),
        }
    }

    fn read(pinned: &Arc<Pinned>, progress: &Progress) -> io::Result<Option<Survey>> {
        let names = pinned.list()?;
        if !opening::is_used(&names) {
            return Ok(None);
        }
        // The log is read twice.
        progress.begin(Phase::Verifying, pinned.size() + pinned.log_size());
        let identity = Identity::read_among(&**pinned, &names)?;
        let home = Home::new(pinned.clone(), identity.salt);
        let mut log = VerifiedLog::read(&home, &names)?;
        let Some(snapshot) = log.find_state(&home, &names)? else { return Ok(None) };
        home.catalog.segments().clone_from(&log.segments);

        let mut reader = LogReader::new(&home, snapshot.version.clone())?;
        let mut sequel_size = snapshot.sequel.size();
        let mut encoded = Vec::new();
        while reader.read_segment(u64::MAX, |entry, _| {
            encoded.clear();
            image::put_entry(&mut encoded, entry);
            sequel_size += encoded.len() as u64;
        })? {}
        let rest = reader.into_log()?;
        let applied = rest.start().clone();
        // A start cuts a log that counts only as a saved copy back to its committed entries.
        let is_saved_copy = log.standing.epoch == Epoch::default();
        let end = if is_saved_copy { applied.clone() } else { rest.version(u64::MAX) };
        let logged = rest.end().index;
        let state_size = snapshot.state.size();
        Ok(Some(Survey { home, identity, log, root: snapshot.version, applied, end, logged, state_size, sequel_size }))
    }

    pub fn summary(&self) -> Summary {
        let standing = &self.log.standing;
        let log_end = self.end.stamp();
        Summary {
            group: self.identity.group.clone(),
            node: self.identity.node,
            taken: None,
            applied: self.applied.stamp(),
            log_end,
            rank: Some([log_end.history, standing.epoch.ring, standing.epoch.count, log_end.position]),
            uncommitted: log_end.position.saturating_sub(self.applied.position.index),
            lineage: lineage_of(standing.charter.as_deref(), &self.end),
            pending: standing.charter.as_ref().and_then(|charter| charter.purpose()),
            program_version: self.end.program_version(),
            snapshot_bytes: self.state_size,
            log_bytes: self.sequel_size,
        }
    }
}
