//! Waits, before a backup, until a running replica's log shows as committed all updates that have succeeded so far.
//!
//! A batch records what the replica had applied when the batch was formed, and an idle replica writes that record only
//! after a second. An update can also succeed through the other nodes before this one has written it. The batch after
//! the last one on the disk may have been formed before the backup began, but the one after that was formed later.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use super::batch::StoredBatch;
use super::files::Files;
use super::identity::Identity;
use super::{segments, Home};
use crate::replica::model::image;

const POLL: Duration = Duration::from_millis(20);
/// The wait ends after 3 s, because a replica that was killed or has no majority commits nothing further.
const POLLS_MAX: u32 = 150;
/// A replica forms its next batch as soon as the last one is synced. After 100 ms without one, it has none to write.
const QUIET_POLLS: u32 = 5;

/// The end of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Tip {
    /// The serial number and the applied index of the last batch, and whether that batch is synced.
    serial: u64,
    applied: u64,
    is_synced: bool,
    /// The index of the last entry.
    end: u64,
}

/// Returns the index at which the log ended before the wait. `pause` lets time pass.
pub fn await_commit(files: &Arc<dyn Files>, mut pause: impl FnMut(Duration)) -> u64 {
    // The backup itself reports why a directory cannot be read.
    let Ok(identity) = Identity::read(&**files) else { return u64::MAX };
    let home = Home::new(Arc::clone(files), identity.salt);
    let mut first = None;
    let mut previous = None;
    let mut quiet_polls = 0;
    for _ in 0..POLLS_MAX {
        // A read fails if the replica has just removed the segment.
        if let Ok(Some(tip)) = read_tip(&home) {
            let first: Tip = *first.get_or_insert(tip);
            quiet_polls = if previous == Some(tip) { quiet_polls + 1 } else { 0 };
            previous = Some(tip);
            let has_later_batch = tip.serial >= first.serial.saturating_add(2);
            let is_idle = tip.is_synced && tip.applied >= tip.end && quiet_polls >= QUIET_POLLS;
            if is_idle || has_later_batch && tip.applied >= first.end {
                break;
            }
        }
        pause(POLL);
    }
    first.map_or(u64::MAX, |first| first.end)
}

/// Reads segments from the last one backwards, until one has entries.
fn read_tip(home: &Home) -> io::Result<Option<Tip>> {
    let mut last = None;
    for segment in segments::among(&home.files.list()?).iter().rev() {
        let bytes = home.files.open(&segment.name())?.read_all()?;
        for batch in segment.batches(home, &bytes).iter().rev() {
            let is_synced = segments::decode_mark(home, &bytes) >= Some(batch.serial);
            let tip = *last.get_or_insert(Tip { serial: batch.serial, applied: batch.applied, is_synced, end: 0 });
            if let Some(end) = end_of(batch) {
                return Ok(Some(Tip { end, ..tip }));
            }
        }
    }
    Ok(None)
}

/// The index at which the log ends after this batch, if the batch has a run.
fn end_of(batch: &StoredBatch<'_>) -> Option<u64> {
    let run = batch.runs.last()?;
    let mut entries = run.entries;
    let mut end = run.after.index;
    while image::take_entry(&mut entries).is_some() {
        end = end.saturating_add(1);
    }
    Some(end)
}
