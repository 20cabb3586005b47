//! What the log's thread and the thread for the other files know of each other's work.
//!
//! An export reads the segments that the log's thread has written. And the log must not fail because a snapshot has
//! taken the last room on the disk, so it can empty the unfinished snapshot files. No I/O happens under these locks.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use super::files::File;
use super::segments::Segment;

#[derive(Default)]
pub struct Catalog {
    segments: Mutex<Vec<Segment>>,
    drafts: Mutex<BTreeMap<u64, Arc<dyn File>>>,
}

impl Catalog {
    /// The synced part of the log: consecutive segments, oldest first.
    pub fn segments(&self) -> MutexGuard<'_, Vec<Segment>> {
        self.segments.lock()
    }

    pub fn add_draft(&self, number: u64, file: Arc<dyn File>) {
        self.drafts.lock().insert(number, file);
    }

    /// Whether a draft has not been emptied.
    pub fn has_draft(&self, number: u64) -> bool {
        self.drafts.lock().contains_key(&number)
    }

    /// Protects a draft from being emptied. Returns false if that has happened, or is about to.
    pub fn take_draft(&self, number: u64) -> bool {
        let file = self.drafts.lock().remove(&number);
        file.is_some()
    }

    /// Frees the room of all drafts.
    pub fn empty_drafts(&self) {
        let drafts = std::mem::take(&mut *self.drafts.lock());
        for file in drafts.values() {
            // If the room stays taken, the log's next write reports that.
            let _ = file.truncate(0);
        }
    }
}
