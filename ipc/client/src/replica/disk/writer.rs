//! Appends batches to the log, and checks that the files which a start would need are still there.

use std::io;
use std::sync::Arc;

use super::files::File;
use super::segments::{self, Segment, MARK_FILE, MARK_SIZE};
use super::{aside, batch, identity, snapshot, Home};
use crate::replica::model::charter::Charter;
use crate::replica::model::work::Batch;

/// The file is extended with zeros in steps of this part of a segment. A sync is much faster if the write has not
/// changed the size of the file.
const ZERO_STEPS: u64 = 16;

/// Where a log ends when its directory is opened.
#[derive(Clone, Copy, Debug)]
pub struct End {
    pub next_serial: u64,
    /// Whether the last segment begins with a mark, and so can take further batches.
    pub has_mark: bool,
    /// The number and the index of the snapshot that the last batch names.
    pub snapshot: Option<(u64, u64)>,
}

impl End {
    pub const OF_EMPTY_LOG: End = End { next_serial: 1, has_mark: false, snapshot: None };
}

/// The last segment, while it takes batches.
struct Tail {
    file: Arc<dyn File>,
    /// Where the next batch begins.
    offset: u64,
    /// The size of the file, with the zeros.
    size: u64,
}

pub struct LogWriter {
    home: Home,
    /// `None` if the next batch begins a segment.
    tail: Option<Tail>,
    next_serial: u64,
    snapshot: Option<(u64, u64)>,
    /// The charter of the last batch that this writer has written.
    charter: Option<Arc<Charter>>,
    mark_file: Arc<dyn File>,
}

impl LogWriter {
    /// Continues the log in the catalog, whose segments are synced and end with their last batch. `names` are those in
    /// the directory.
    pub fn new(home: &Home, end: End, names: &[String]) -> io::Result<LogWriter> {
        let last = home.catalog.segments().last().copied();
        let mut tail = None;
        if let Some(last) = last {
            if end.has_mark && last.size < home.limits.segment {
                tail = Some(Tail { file: home.files.open(&last.name())?, offset: last.size, size: last.size });
            }
        }
        let has_mark_file = names.iter().any(|name| name == MARK_FILE);
        let mark_file = if has_mark_file { home.files.open(MARK_FILE)? } else { home.files.create(MARK_FILE)? };
        mark_file.truncate(MARK_SIZE as u64)?;
        let End { next_serial, snapshot, .. } = end;
        let writer = LogWriter { home: home.clone(), tail, next_serial, snapshot, charter: None, mark_file };
        writer.sync_mark_file()?;
        home.files.sync()?;
        Ok(writer)
    }

    /// Writes and syncs a batch. Returns the names of the segments that are no longer needed. After an error, the
    /// contents of the log are unknown, so nothing more may be written.
    pub fn append(&mut self, batch: &Batch) -> io::Result<Vec<String>> {
        if let Some(stamp) = batch.overruled {
            aside::link_overruled(&*self.home.files, &self.needed_files(), stamp)?;
            // The copy shares its files with the log, so those must not grow.
            self.tail = None;
        }
        let mut tail = match self.tail.take() {
            Some(tail) => tail,
            None => self.begin_segment()?,
        };
        let is_first = tail.size == 0;
        self.write(&mut tail, batch::encode(batch, self.known_charter(batch), self.home.salt, self.next_serial))?;
        tail.file.sync()?;
        // The sync of the next batch makes this mark permanent.
        tail.file.write(0, &segments::encode_mark(&self.home, self.next_serial))?;
        self.next_serial += 1;
        if is_first {
            // A start must notice if this segment goes missing.
            self.sync_mark_file()?;
        }

        self.snapshot = batch.snapshot_index.map(|index| (batch.standing.snapshot, index));
        self.charter.clone_from(&batch.standing.charter);
        let mut segments = self.home.catalog.segments();
        if is_first {
            segments.push(Segment::new(self.next_serial - 1));
        }
        segments.last_mut().expect("the tail is a segment").add(tail.offset, batch.lowest());
        if tail.offset < self.home.limits.segment {
            self.tail = Some(tail);
        }
        Ok(take_obsolete(&mut segments, batch))
    }

    /// The charter that this batch need not repeat. A start needs the batches from the last one that reaches back to
    /// the snapshot. That one has the charter, or else the later one that first names the snapshot.
    fn known_charter(&self, batch: &Batch) -> Option<&Arc<Charter>> {
        let (number, index) = self.snapshot?;
        let reaches_back = batch.lowest().is_some_and(|lowest| lowest <= index);
        if number != batch.standing.snapshot || reaches_back {
            return None;
        }
        self.charter.as_ref()
    }

    fn begin_segment(&self) -> io::Result<Tail> {
        let name = Segment::new(self.next_serial).name();
        let file = self.with_room(|| self.home.files.create(&name))?;
        self.home.files.sync()?;
        Ok(Tail { file, offset: MARK_SIZE as u64, size: 0 })
    }

    fn write(&self, tail: &mut Tail, mut bytes: Vec<u8>) -> io::Result<()> {
        let end = tail.offset + bytes.len() as u64;
        // A small batch that would grow the file brings zeros with it, so that the next ones do not (see `ZERO_STEPS`).
        let step = self.home.limits.segment / ZERO_STEPS;
        let is_small = (bytes.len() as u64) < step / 8;
        if is_small && end > tail.size {
            bytes.resize(bytes.len() + step as usize, 0);
        }
        self.with_room(|| tail.file.write(tail.offset, &bytes))?;
        tail.size = tail.size.max(tail.offset + bytes.len() as u64);
        tail.offset = end;
        Ok(())
    }

    /// Repeats a step that has failed, because an unfinished snapshot may have had its room, even one that is gone by
    /// now. Unlike a sync, a write can be repeated.
    fn with_room<T>(&self, step: impl Fn() -> io::Result<T>) -> io::Result<T> {
        if let Ok(result) = step() {
            return Ok(result);
        }
        self.home.catalog.empty_drafts();
        step()
    }

    /// Records that all batches so far are synced.
    pub fn sync_mark_file(&self) -> io::Result<()> {
        self.mark_file.write(0, &segments::encode_mark(&self.home, self.next_serial - 1))?;
        self.mark_file.sync()
    }

    /// The names of the files from which a start would continue.
    fn needed_files(&self) -> Vec<String> {
        let mut names = vec![identity::NAME.to_owned()];
        let segments = self.home.catalog.segments();
        let mut first = 0;
        if let Some((number, index)) = self.snapshot {
            names.push(snapshot::name(number));
            first = segments::first_needed(&segments, index).unwrap_or(0);
        }
        names.extend(segments[first..].iter().map(Segment::name));
        names
    }

    /// Fails if those files have been deleted, moved or replaced. Writes to open files would still succeed then. A check
    /// that fails itself proves nothing, and the next one follows soon.
    pub fn verify(&self) -> io::Result<()> {
        let Some(name) = self.missing_file() else { return Ok(()) };
        Err(io::Error::other(format!(
            "{:?} was deleted, moved or replaced while the replica ran. If it was moved, move it back. If no other \
             replica has its files, let this program save its state before it ends",
            self.home.files.path().join(name)
        )))
    }

    fn missing_file(&self) -> Option<String> {
        if let Ok(false) = self.mark_file.is_in_place() {
            return Some(MARK_FILE.to_owned());
        }
        let mut needed = self.needed_files();
        if let Some(Tail { file, offset, .. }) = &self.tail {
            let is_cut = file.size().is_ok_and(|size| size < *offset);
            if is_cut || matches!(file.is_in_place(), Ok(false)) {
                return needed.pop();
            }
        }
        let names = self.home.files.list().ok()?;
        needed.into_iter().find(|name| !names.contains(name))
    }
}

/// Forgets the segments that the snapshot of this synced batch covers, apart from those that are to be retained.
fn take_obsolete(segments: &mut Vec<Segment>, batch: &Batch) -> Vec<String> {
    let Some(index) = batch.snapshot_index else { return Vec::new() };
    let covered = segments::first_needed(segments, index).unwrap_or(0);
    let mut total: u64 = segments.iter().map(|segment| segment.size).sum();
    let mut count = 0;
    while count < covered && total - segments[count].size >= batch.retained {
        total -= segments[count].size;
        count += 1;
    }
    segments.drain(..count).map(|segment| segment.name()).collect()
}
