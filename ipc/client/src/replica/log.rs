//! The updates that are ordered and not applied yet.

use std::collections::VecDeque;

/// What an entry costs in memory beside its update.
const ENTRY_OVERHEAD: usize = 64;

/// A point in a history. Equal positions mean equal histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The number of entries so far.
    pub index: u64,
    /// A hash of their ids, and of the replica whose initial state came first.
    pub digest: u64,
}

impl Position {
    fn after(self, id: u64) -> Position {
        let mixed = (self.digest.rotate_left(23) ^ id).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        Position { index: self.index.wrapping_add(1), digest: mixed ^ mixed >> 29 }
    }
}

/// An update, or a barrier for a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Unique among all replicas, each of which counts from a random number.
    pub id: u64,
    pub update: Option<Vec<u8>>,
}

impl Entry {
    pub fn len(&self) -> usize {
        self.update.as_ref().map_or(0, Vec::len)
    }
}

/// The entries after `start`.
#[derive(Debug)]
pub struct Log {
    start: Position,
    entries: VecDeque<(Position, Entry)>,
    bytes: usize,
}

impl Log {
    pub fn new(start: Position) -> Log {
        Log { start, entries: VecDeque::new(), bytes: 0 }
    }

    pub fn start(&self) -> Position {
        self.start
    }

    pub fn end(&self) -> Position {
        self.entries.back().map_or(self.start, |(position, _)| *position)
    }

    /// Its size in memory.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn position(&self, index: u64) -> Option<Position> {
        match usize::try_from(index.checked_sub(self.start.index)?).ok()? {
            0 => Some(self.start),
            count => self.entries.get(count - 1).map(|(position, _)| *position),
        }
    }

    pub fn contains(&self, position: Position) -> bool {
        self.position(position.index) == Some(position)
    }

    /// The entries up to `index`.
    pub fn until(&self, index: u64) -> impl Iterator<Item = &Entry> {
        self.entries.iter().take_while(move |(position, _)| position.index <= index).map(|(_, entry)| entry)
    }

    pub fn push(&mut self, entry: Entry) {
        self.bytes += entry.len() + ENTRY_OVERHEAD;
        self.entries.push_back((self.end().after(entry.id), entry));
    }

    /// Takes the first entry, unless it is after `index`.
    pub fn pop_until(&mut self, index: u64) -> Option<Entry> {
        let (position, entry) = (self.start.index < index).then(|| self.entries.pop_front())??;
        (self.start, self.bytes) = (position, self.bytes - entry.len() - ENTRY_OVERHEAD);
        Some(entry)
    }

    /// Drops the entries after `index`.
    pub fn truncate(&mut self, index: u64) {
        while let Some((_, entry)) = (self.end().index > index).then(|| self.entries.pop_back()).flatten() {
            self.bytes -= entry.len() + ENTRY_OVERHEAD;
        }
    }

    /// Moves the entries of `later` that follow this log's end. That must be a position of `later`.
    pub fn append(&mut self, later: &mut Log) {
        while later.pop_until(self.end().index).is_some() {}
        while let Some(entry) = later.pop_until(u64::MAX) {
            self.push(entry);
        }
    }
}
