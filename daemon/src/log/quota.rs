//! Limits the share of the logger's queue that debug lines take.
//!
//! The rate limits do not help if a target is slower still. Each subsystem's debug lines therefore have a quota in the
//! queue, and so have the trace lines. A flood then fills only its own quota, and other lines still find a place.

use std::sync::atomic::{AtomicU32, Ordering};

use super::debug::BURST;
use super::format::Record;
use super::{Level, Subsystem};

/// At most two topics share a quota, and both may write their burst at once. Eight quotas are in use for the topics,
/// which leaves over 700 places of the queue for lines of higher levels.
const QUOTA: u32 = 2 * BURST + 16;

/// The number of queued lines of each quota.
#[derive(Debug, Default)]
pub struct Quotas {
    debug: [AtomicU32; Subsystem::ALL.len()],
    trace: AtomicU32,
}

impl Quotas {
    /// Takes a place for a record. Returns false if its quota is used up.
    pub fn take(&self, record: &Record) -> bool {
        let Some(count) = self.count_of(record) else { return true };
        if count.load(Ordering::Relaxed) >= QUOTA {
            return false;
        }
        count.fetch_add(1, Ordering::Relaxed);
        true
    }

    /// Returns the place of a record that has left the queue, or has not fitted into it.
    pub fn release(&self, record: &Record) {
        if let Some(count) = self.count_of(record) {
            count.fetch_sub(1, Ordering::Relaxed);
        }
    }

    fn count_of(&self, record: &Record) -> Option<&AtomicU32> {
        match record.level {
            Level::Debug => Some(&self.debug[record.subsystem as usize]),
            Level::Trace => Some(&self.trace),
            _ => None,
        }
    }
}
