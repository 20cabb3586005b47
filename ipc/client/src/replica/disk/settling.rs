//! Follows the log of a running replica, so that a backup can wait until it shows an entry as committed.

use std::io;
use std::sync::Arc;

use super::files::Files;
use super::identity::Identity;
use super::{segments, Home};

/// The highest index that the last batch records as applied, or 0 without a batch. The call fails if the replica has
/// just removed a segment.
pub fn recorded_index(files: &Arc<dyn Files>, identity: &Identity) -> io::Result<u64> {
    let home = Home::new(Arc::clone(files), identity.salt);
    for segment in segments::among(&files.list()?).iter().rev() {
        let bytes = files.open(&segment.name())?.read_all()?;
        if let Some(batch) = segment.batches(&home, &bytes).last() {
            return Ok(batch.applied);
        }
    }
    Ok(0)
}
