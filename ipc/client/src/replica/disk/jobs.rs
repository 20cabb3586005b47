//! The work on files besides the log's batches. It can take long, so it has a thread of its own.
//!
//! **Rule 9: housekeeping never stops a replica whose state and log are intact.** No job returns an error. A failure is a
//! result like any other, and the protocol repeats the work later with a new file.

use std::collections::btree_map::{BTreeMap, Entry};
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use super::export::Export;
use super::reading::LogReader;
use super::snapshot::{self, Draft};
use super::Home;
use crate::replica::model::work::{Done, ExportPlan, Job};
use crate::replica::public::{Position, Version};

/// Performs jobs in the order of their requests.
pub struct JobRunner {
    home: Home,
    drafts: BTreeMap<u64, Draft>,
    exports: BTreeMap<u64, Export>,
    /// Why the work on a file has failed, until the protocol discards that file.
    failures: BTreeMap<u64, String>,
    /// The files whose removal has failed.
    leftovers: BTreeSet<String>,
}

impl JobRunner {
    pub fn new(home: Home) -> JobRunner {
        let leftovers = BTreeSet::new();
        JobRunner { home, drafts: BTreeMap::new(), exports: BTreeMap::new(), failures: BTreeMap::new(), leftovers }
    }

    pub fn perform(&mut self, job: Job) -> Done {
        match job {
            Job::Extend { file, bytes } => self.attempt(file, bytes.len(), |runner| {
                runner.draft(file)?.extend(&bytes)?;
                Ok(Done::Extended { len: bytes.len() })
            }),
            Job::Seal { file, version } => self.attempt(file, 0, |runner| {
                let size = runner.take_draft(file)?.seal(&version)?;
                Ok(Done::Sealed { file, size })
            }),
            Job::Unpack { file, committed } => self.attempt(file, 0, |runner| {
                let image = runner.take_draft(file)?.unpack(committed)?;
                Ok(Done::Unpacked { file, image: Box::new(image) })
            }),
            Job::Export { file, plan } => self.attempt(file, 0, |runner| runner.export(file, plan)),
            // After a failure, the other replica asks for a snapshot.
            Job::Recall { from, until } => Done::Recalled { from, until, entries: self.recall(from, until) },
            Job::Discard { file } => self.discard(file),
            Job::Remove(names) => self.remove(names),
        }
    }

    /// Runs a step of the work on a file, unless an earlier one has failed. `len` is the size of an extension.
    fn attempt(&mut self, file: u64, len: usize, step: impl FnOnce(&mut JobRunner) -> io::Result<Done>) -> Done {
        if let Some(reason) = self.failures.get(&file) {
            return Done::Failed { file, len, reason: reason.clone() };
        }
        let reason = match step(self) {
            Ok(done) => return done,
            Err(error) => error.to_string(),
        };
        // The log may need the room at once.
        self.discard(file);
        self.failures.insert(file, reason.clone());
        Done::Failed { file, len, reason }
    }

    fn draft(&mut self, file: u64) -> io::Result<&mut Draft> {
        match self.drafts.entry(file) {
            Entry::Occupied(draft) => Ok(draft.into_mut()),
            Entry::Vacant(place) => Ok(place.insert(Draft::create(&self.home, file)?)),
        }
    }

    fn take_draft(&mut self, file: u64) -> io::Result<Draft> {
        match self.drafts.remove(&file) {
            Some(draft) => Ok(draft),
            None => Draft::create(&self.home, file),
        }
    }

    fn export(&mut self, file: u64, plan: Arc<ExportPlan>) -> io::Result<Done> {
        let export = match self.exports.entry(file) {
            Entry::Occupied(export) => export.into_mut(),
            Entry::Vacant(place) => place.insert(Export::new(&self.home, plan)?),
        };
        let bytes = export.read(self.home.limits.chunk)?;
        Ok(Done::Exported { file, bytes, total: export.total() })
    }

    /// The log may grow meanwhile, but the batches up to `until` are synced.
    fn recall(&self, from: Position, until: Position) -> Option<Vec<u8>> {
        let mut reader = LogReader::new(&self.home, Version::at(from)).ok()?;
        let limits = self.home.limits;
        // The first segment may consist almost wholly of earlier entries.
        if reader.unread() > limits.catch_up + limits.segment {
            return None;
        }
        let mut entries = Vec::new();
        while !reader.encode_some(until, &mut entries).ok()? {}
        Some(entries)
    }

    fn discard(&mut self, file: u64) -> Done {
        self.failures.remove(&file);
        self.exports.remove(&file);
        self.drafts.remove(&file);
        self.remove(vec![snapshot::name(file)])
    }

    fn remove(&mut self, names: Vec<String>) -> Done {
        self.leftovers.extend(names);
        let mut failure = None;
        self.leftovers.retain(|name| match self.home.files.remove(name) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                failure = Some(error.to_string());
                true
            }
            _ => false,
        });
        Done::Removed { failure }
    }
}
