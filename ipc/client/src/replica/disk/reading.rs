//! Reads the entries after a position from the log on disk, one segment at a time.
//!
//! A later batch can replace entries that are not committed. So the reader passes an entry on only when a batch says that
//! it was applied, and holds the others back. Its memory is therefore that of a segment and of the uncommitted entries.

use std::collections::VecDeque;
use std::io;

use super::batch::Chain;
use super::segments::{self, Segment};
use super::Home;
use crate::replica::model::image;
use crate::replica::model::log::{Entry, Log};
use crate::replica::public::{Position, Version};

pub struct LogReader {
    home: Home,
    /// The segments that are yet to be read.
    segments: VecDeque<Segment>,
    /// The index of the position from which it reads.
    index: u64,
    chain: Chain,
    /// `None` before the first segment.
    next_serial: Option<u64>,
    /// The bytes of the batches that it has read.
    logged: u64,
}

impl LogReader {
    /// Reads the log in the catalog from this version on.
    pub fn new(home: &Home, from: Version) -> io::Result<LogReader> {
        let index = from.position.index;
        let all = home.catalog.segments();
        let first = segments::first_needed(&all, index).ok_or_else(mismatch)?;
        let segments = VecDeque::from_iter(all[first..].iter().copied());
        Ok(LogReader { home: home.clone(), segments, index, chain: Chain::new(from), next_serial: None, logged: 0 })
    }

    /// The size of the segments that are yet to be read.
    pub fn unread(&self) -> u64 {
        self.segments.iter().map(|segment| segment.size).sum()
    }

    pub fn logged(&self) -> u64 {
        self.logged
    }

    /// Reads the next segment, and passes its applied entries up to the index `until` to `visit`, each with the version
    /// that it leads to. Returns false if there was no further segment.
    pub fn read_segment(&mut self, until: u64, mut visit: impl FnMut(&Entry, &Version)) -> io::Result<bool> {
        let Some(segment) = self.segments.pop_front() else { return Ok(false) };
        let changed = || io::Error::other(format!("{} has changed since it was verified", segment.name()));
        let bytes = self.home.files.open(&segment.name())?.read_range(0, segment.size)?;
        let batches = segment.batches(&self.home, &bytes);
        let last = batches.last().ok_or_else(changed)?;
        let first = match self.next_serial {
            // The last batch that reaches back to the start replaces all before it.
            None => batches.iter().rposition(|batch| batch.reaches_back_to(self.index)).ok_or_else(changed)?,
            Some(serial) if serial == batches[0].serial => 0,
            Some(_) => return Err(changed()),
        };
        if last.end() != bytes.len() {
            return Err(changed());
        }
        self.next_serial = Some(last.serial + 1);
        for batch in &batches[first..] {
            let log = self.chain.follow(batch).ok_or_else(mismatch)?;
            while let Some(entry) = log.pop_until(batch.applied.min(until)) {
                visit(&entry, log.start());
            }
            self.logged += batch.bytes.len() as u64;
        }
        Ok(true)
    }

    /// The entries that it has held back.
    pub fn into_log(self) -> io::Result<Log> {
        self.chain.into_log().ok_or_else(mismatch)
    }

    /// Appends the encoding of some further entries to `out`, up to the position `until`, which must be synced. Returns
    /// whether it has reached that position. The digest of `until` then proves that the entries are the right ones.
    pub fn encode_some(&mut self, until: Position, out: &mut Vec<u8>) -> io::Result<bool> {
        let has_read = self.read_segment(until.index, |entry, _| image::put_entry(out, entry))?;
        let log = self.chain.log().ok_or_else(mismatch)?;
        if has_read && log.start().position.index < until.index {
            return Ok(false);
        }
        if !log.contains(until) {
            return Err(mismatch());
        }
        for entry in log.until(until.index) {
            image::put_entry(out, entry);
        }
        Ok(true)
    }
}

fn mismatch() -> io::Error {
    io::Error::other("the log does not continue its snapshot")
}
