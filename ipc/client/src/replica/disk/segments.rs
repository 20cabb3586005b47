//! The log on disk: files with consecutive batches, called *segments*, and the *marks* that say which were synced.
//!
//! A segment is named after the serial number of its first batch, and may end in zeros. A mark is a label with the
//! serial number of a batch that was synced. It lets a start tell a damaged end of the log from a torn one. Each segment
//! begins with a mark, unless release 0.7.0 has written it. The file `synced` is a mark for the last segment as a whole.

use std::io;

use super::batch::StoredBatch;
use super::label::{self, Tag};
use super::Home;

pub const PREFIX: &str = "log-";
pub const MARK_FILE: &str = "synced";
pub const MARK_SIZE: usize = label::OVERHEAD + 8;
const MARK_TAG: Tag = *b"evrm";

/// What is known about a segment.
#[derive(Clone, Copy, Debug)]
pub struct Segment {
    /// The serial number of its first batch.
    pub first: u64,
    /// Where its last batch ends.
    pub size: u64,
    /// The lowest index that any of its runs follows.
    lowest: Option<u64>,
}

impl Segment {
    pub fn new(first: u64) -> Segment {
        Segment { first, size: 0, lowest: None }
    }

    pub fn name(&self) -> String {
        super::numbered(PREFIX, self.first)
    }

    /// Records a batch that ends at this offset.
    pub fn add(&mut self, end: u64, lowest: Option<u64>) {
        self.size = end;
        self.lowest = self.lowest.into_iter().chain(lowest).min();
    }

    /// The valid batches in its `bytes` that follow the last damaged one.
    pub fn batches<'a>(&self, home: &Home, bytes: &'a [u8]) -> Vec<StoredBatch<'a>> {
        let mut batches = Vec::new();
        let mut offset = 0;
        let mut serial = self.first;
        while let Some(batch) = StoredBatch::find(bytes, offset, home.salt, serial) {
            if batch.serial != serial {
                batches.clear();
            }
            offset = batch.end();
            serial = batch.serial.saturating_add(1);
            batches.push(batch);
        }
        batches
    }
}

/// The segments among these file names, oldest first. They are yet to be read.
pub fn among(names: &[String]) -> Vec<Segment> {
    let mut segments = Vec::from_iter(names.iter().filter_map(|name| super::number_of(PREFIX, name)).map(Segment::new));
    segments.sort_by_key(|segment| segment.first);
    segments
}

/// The place of the first segment that is needed to continue from a snapshot with this index.
pub fn first_needed(segments: &[Segment], index: u64) -> Option<usize> {
    segments.iter().rposition(|segment| segment.lowest.is_some_and(|lowest| lowest <= index))
}

pub fn encode_mark(home: &Home, serial: u64) -> Vec<u8> {
    label::encode_numbers(MARK_TAG, home.salt, [serial])
}

/// The serial number in the mark at the start of `bytes`, unless that is torn or missing.
pub fn decode_mark(home: &Home, bytes: &[u8]) -> Option<u64> {
    let [serial] = label::decode_numbers(MARK_TAG, home.salt, bytes.get(..MARK_SIZE)?)?;
    Some(serial)
}

/// The same for the file `synced`. `names` are those in the directory.
pub fn read_mark_file(home: &Home, names: &[String]) -> io::Result<Option<u64>> {
    if !names.iter().any(|name| name == MARK_FILE) {
        return Ok(None);
    }
    Ok(decode_mark(home, &home.files.open(MARK_FILE)?.read_all()?))
}
