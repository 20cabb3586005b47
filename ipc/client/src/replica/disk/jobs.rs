//! The work on files besides the log's batches. It can take long, so it has a thread of its own.

use std::collections::btree_map::{BTreeMap, Entry};
use std::io;

use super::batch::Chain;
use super::snapshot::{self, Draft};
use super::{segments, Home};
use crate::replica::model::image;
use crate::replica::model::work::{Done, Job};
use crate::replica::public::{Position, Version};

/// Performs jobs in the order of their requests.
pub struct JobRunner {
    home: Home,
    drafts: BTreeMap<u64, Draft>,
}

impl JobRunner {
    pub fn new(home: Home) -> JobRunner {
        JobRunner { home, drafts: BTreeMap::new() }
    }

    pub fn perform(&mut self, job: Job) -> io::Result<Done> {
        match job {
            Job::Extend { file, bytes } => {
                self.draft(file)?.extend(&bytes)?;
                Ok(Done::Extended { len: bytes.len() })
            }
            Job::Seal { file, version } => {
                let snapshot = self.take_draft(file)?.seal(&self.home, &version)?;
                Ok(Done::Sealed { file, size: snapshot.size() })
            }
            Job::Unpack { file } => {
                let image = self.take_draft(file)?.unpack(&self.home)?;
                Ok(Done::Unpacked { file, image })
            }
            Job::Read { file, len } => Ok(Done::Read { file, bytes: self.draft(file)?.read_next(len)? }),
            Job::Recall { from, until } => Ok(Done::Recalled { from, until, entries: self.recall(from, until)? }),
            Job::Discard { file } => {
                self.drafts.remove(&file);
                self.remove(&snapshot::name(file))?;
                Ok(Done::Removed)
            }
            Job::RemoveSegments(names) => {
                for name in names {
                    self.remove(&name)?;
                }
                Ok(Done::Removed)
            }
        }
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

    fn remove(&self, name: &str) -> io::Result<()> {
        match self.home.files.remove(name) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    /// The log may grow meanwhile, but the batches up to `until` are synced. The digest of `until` proves that the
    /// entries are the right ones.
    fn recall(&self, from: Position, until: Position) -> io::Result<Option<Vec<u8>>> {
        let all = segments::among(&self.home.files.list()?);
        let Some(first) = self.find_start(&all, from.index)? else { return Ok(None) };
        let mut chain = Chain::new(Version::at(from));
        for segment in &all[first..] {
            let bytes = segment.read(&self.home)?;
            for batch in segment.batches(&self.home, &bytes) {
                chain.follow(&batch);
            }
        }
        let Some(log) = chain.into_log() else { return Ok(None) };
        if !log.contains(until) {
            return Ok(None);
        }
        let mut entries = Vec::new();
        for entry in log.until(until.index) {
            image::put_entry(&mut entries, entry);
        }
        Ok(Some(entries))
    }

    /// The place of the segment with the entry after `index`, unless that is too far back for a catch-up.
    fn find_start(&self, all: &[segments::Segment], index: u64) -> io::Result<Option<usize>> {
        let mut later_bytes = 0;
        for (place, segment) in all.iter().enumerate().rev() {
            if later_bytes > self.home.limits.catch_up {
                break;
            }
            let bytes = segment.read(&self.home)?;
            if segment.batches(&self.home, &bytes).iter().any(|batch| batch.reaches_back_to(index)) {
                return Ok(Some(place));
            }
            later_bytes += bytes.len() as u64;
        }
        Ok(None)
    }
}
