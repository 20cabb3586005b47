//! A replica's log: the entries that the group has ordered and the replica has not applied yet.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::replica::public::{Epoch, Position, ReplicaId, Version};

/// The memory that an entry needs in addition to its update, in bytes.
const ENTRY_OVERHEAD: usize = 64;

/// The member list, which is the first entry of a view. It is not sent: every member derives it from the reports that
/// the members send at the start of the view (see `protocol`).
#[derive(Debug, PartialEq, Eq)]
pub struct Roster {
    pub history: u64,
    pub epoch: Epoch,
    pub members: Vec<ReplicaId>,
    /// Whether the entry makes its history as recent as an update would (see `View::form`).
    pub counts_as_update: bool,
    /// The group's program version from this entry on.
    pub program: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    Update {
        sender: ReplicaId,
        data: Vec<u8>,
    },
    /// Marks the position of a linearizable read in the order.
    Barrier,
    Roster(Arc<Roster>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Unique among the entries of all replicas, because each replica counts its ids up from a random number.
    pub id: u64,
    pub content: Content,
}

impl Entry {
    /// An update entry, or a barrier if `update` is `None`.
    pub fn new(id: u64, sender: ReplicaId, update: Option<&[u8]>) -> Entry {
        let content = match update {
            Some(data) => Content::Update { sender, data: data.to_vec() },
            None => Content::Barrier,
        };
        Entry { id, content }
    }

    fn update(&self) -> Option<&[u8]> {
        let Content::Update { data, .. } = &self.content else { return None };
        Some(data)
    }

    fn size(&self) -> usize {
        self.update().map_or(0, <[u8]>::len) + ENTRY_OVERHEAD
    }

    /// Moves `version` past this entry.
    pub fn advance(&self, version: &mut Version) {
        version.position = version.position.after(self.id);
        match &self.content {
            Content::Update { .. } => version.mark_written(),
            Content::Barrier => {}
            Content::Roster(roster) => {
                version.enter(roster.history, roster.epoch);
                version.program = roster.program;
                if roster.counts_as_update {
                    version.mark_written();
                }
            }
        }
    }
}

/// The entries after `start`.
#[derive(Debug)]
pub struct Log {
    start: Version,
    /// Each entry, with the position after it.
    entries: VecDeque<(Position, Entry)>,
    bytes: usize,
}

impl Log {
    pub fn new(start: Version) -> Log {
        Log { start, entries: VecDeque::new(), bytes: 0 }
    }

    pub fn start(&self) -> &Version {
        &self.start
    }

    pub fn end(&self) -> Position {
        self.entries.back().map_or(self.start.position, |(position, _)| *position)
    }

    /// The memory that the entries use, in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The position after the entry with this index. `None` unless that entry is in the log or directly precedes it.
    pub fn position(&self, index: u64) -> Option<Position> {
        match usize::try_from(index.checked_sub(self.start.position.index)?).ok()? {
            0 => Some(self.start.position),
            count => self.entries.get(count - 1).map(|(position, _)| *position),
        }
    }

    /// The version that the entries up to `index` lead to.
    pub fn version(&self, index: u64) -> Version {
        let mut version = self.start.clone();
        for entry in self.until(index) {
            entry.advance(&mut version);
        }
        version
    }

    pub fn contains(&self, position: Position) -> bool {
        self.position(position.index) == Some(position)
    }

    /// The entries up to `index`.
    pub fn until(&self, index: u64) -> impl Iterator<Item = &Entry> {
        self.entries.iter().take_while(move |(position, _)| position.index <= index).map(|(_, entry)| entry)
    }

    pub fn push(&mut self, entry: Entry) {
        self.bytes += entry.size();
        self.entries.push_back((self.end().after(entry.id), entry));
    }

    /// Takes the first entry, unless it is after `index`.
    pub fn pop_until(&mut self, index: u64) -> Option<Entry> {
        if self.start.position.index >= index {
            return None;
        }
        let (_, entry) = self.entries.pop_front()?;
        entry.advance(&mut self.start);
        self.bytes -= entry.size();
        Some(entry)
    }

    /// Drops the entries after `index`.
    pub fn truncate(&mut self, index: u64) {
        while self.end().index > index {
            let Some((_, entry)) = self.entries.pop_back() else { return };
            self.bytes -= entry.size();
        }
    }

    /// Empties `later`, and appends those of its entries that follow this log's end. `later` must contain the position
    /// of that end.
    pub fn append(&mut self, later: &mut Log) {
        let end = self.end().index;
        while let Some(entry) = later.pop_until(u64::MAX) {
            if later.start.position.index > end {
                self.push(entry);
            }
        }
    }
}
