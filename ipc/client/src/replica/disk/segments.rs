//! The log on disk: files with consecutive batches, called *segments*, and the file `synced`.
//!
//! A segment is named after the serial number of its first batch, and may end in zeros. `synced` is a label with the
//! serial number of the last batch that was synced. It lets a start tell a damaged end of the log from a torn one.

use std::io;
use std::sync::Arc;

use super::batch::{self, StoredBatch};
use super::files::File;
use super::label::{self, Tag};
use super::Home;
use crate::replica::model::work::Batch;

pub const PREFIX: &str = "log-";
pub const MARK: &str = "synced";
const MARK_TAG: Tag = *b"evrm";
/// The file is extended with zeros in steps of this part of a segment. A sync is much faster if the write has not
/// changed the size of the file.
const ZERO_STEPS: u64 = 16;

/// What the writer knows about a segment.
#[derive(Clone, Copy, Debug)]
pub struct Segment {
    /// The serial number of its first batch.
    pub first: u64,
    /// The bytes of its batches.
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

    pub fn add(&mut self, size: usize, lowest: Option<u64>) {
        self.size += size as u64;
        self.lowest = self.lowest.into_iter().chain(lowest).min();
    }

    pub fn read(&self, home: &Home) -> io::Result<Vec<u8>> {
        home.files.open(&self.name())?.read_all()
    }

    /// The valid batches at the start of its `bytes`.
    pub fn batches<'a>(&self, home: &Home, mut bytes: &'a [u8]) -> Vec<StoredBatch<'a>> {
        let mut batches = Vec::new();
        while let Some(batch) = StoredBatch::decode(bytes, home.salt, self.first + batches.len() as u64) {
            bytes = &bytes[batch.bytes.len()..];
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

/// The serial number in `synced`. That file is rarely synced itself, so a missing or invalid one means 0.
pub fn read_mark(home: &Home) -> io::Result<u64> {
    let file = match home.files.open(MARK) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
        opened => opened?,
    };
    let numbers = label::decode_numbers(MARK_TAG, home.salt, &file.read_all()?);
    Ok(numbers.map_or(0, |[serial]| serial))
}

/// Appends batches to the log.
pub struct LogWriter {
    home: Home,
    /// Consecutive segments, oldest first.
    segments: Vec<Segment>,
    /// The file of the last segment, and its size with the zeros. `None` if the next batch begins a segment.
    tail: Option<(Arc<dyn File>, u64)>,
    next_serial: u64,
    mark: Arc<dyn File>,
}

impl LogWriter {
    /// Continues a log whose `segments` are synced, and end with their last batch.
    pub fn new(home: &Home, segments: Vec<Segment>, next_serial: u64) -> io::Result<LogWriter> {
        let mut tail = None;
        if let Some(last) = segments.last() {
            tail = Some((home.files.open(&last.name())?, last.size));
        }
        let mark = match home.files.open(MARK) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => home.files.create(MARK)?,
            opened => opened?,
        };
        let writer = LogWriter { home: home.clone(), segments, tail, next_serial, mark };
        let size = writer.write_mark()?;
        writer.mark.truncate(size)?;
        writer.sync_mark()?;
        home.files.sync()?;
        Ok(writer)
    }

    /// Writes and syncs a batch. Returns the names of the segments that are no longer needed.
    pub fn append(&mut self, batch: &Batch) -> io::Result<Vec<String>> {
        let mut bytes = batch::encode(batch, self.home.salt, self.next_serial);
        let size = bytes.len();
        let (file, file_size) = match self.tail.take() {
            Some(tail) => tail,
            None => self.begin_segment()?,
        };
        let last = self.segments.len() - 1;
        let offset = self.segments[last].size;

        // A small batch that would grow the file brings zeros with it, so that the next ones do not (see `ZERO_STEPS`).
        let step = self.home.limits.segment / ZERO_STEPS;
        let is_small = (size as u64) < step / 8;
        if is_small && offset + size as u64 > file_size {
            bytes.resize(size + step as usize, 0);
        }
        file.write(offset, &bytes)?;
        file.sync()?;
        self.next_serial += 1;
        self.write_mark()?;
        if offset == 0 {
            // A start must notice if this segment goes missing.
            self.sync_mark()?;
        }

        self.segments[last].add(size, batch.lowest());
        if self.segments[last].size < self.home.limits.segment {
            self.tail = Some((file, file_size.max(offset + bytes.len() as u64)));
        }
        Ok(self.take_obsolete(batch))
    }

    fn begin_segment(&mut self) -> io::Result<(Arc<dyn File>, u64)> {
        let segment = Segment::new(self.next_serial);
        let file = self.home.files.create(&segment.name())?;
        self.home.files.sync()?;
        self.segments.push(segment);
        Ok((file, 0))
    }

    /// Forgets the segments that the snapshot of this synced batch covers, apart from those that are to be retained.
    fn take_obsolete(&mut self, batch: &Batch) -> Vec<String> {
        let Some(index) = batch.snapshot_index else { return Vec::new() };
        let covered = first_needed(&self.segments, index).unwrap_or(0);
        let mut total: u64 = self.segments.iter().map(|segment| segment.size).sum();
        let mut count = 0;
        while count < covered && total - self.segments[count].size >= batch.retained {
            total -= self.segments[count].size;
            count += 1;
        }
        self.segments.drain(..count).map(|segment| segment.name()).collect()
    }

    /// Returns the size of the mark.
    fn write_mark(&self) -> io::Result<u64> {
        let mark = label::encode_numbers(MARK_TAG, self.home.salt, [self.next_serial - 1]);
        self.mark.write(0, &mark)?;
        Ok(mark.len() as u64)
    }

    pub fn sync_mark(&self) -> io::Result<()> {
        self.mark.sync()
    }
}
