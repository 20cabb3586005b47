//! The contents of an SA Forum object: a checkpoint's sections, a channel's retained events, a queue's messages, or a
//! queue group's members. All use one container, and so share the code for memory accounting, expiry and state
//! transfer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use evensong_proto::saf::msg::PRIORITIES;
use evensong_proto::saf::Blob;
use evensong_proto::{coded, coded_field, coded_struct};

use super::data::{Buffer, Data};
use super::id::Id;
use super::timer::Timer;

/// The bytes that an entry counts against the memory limit in addition to its data.
const OVERHEAD: u64 = 512;
/// Entries are sorted by their *position*, which is the priority shifted left by this many bits, plus a counter.
const PRIORITY_SHIFT: u32 = 62;
/// [`Entries::listing`] is cached in blocks of this many positions.
const BLOCK: u64 = 256;

coded! {
    /// The attributes that depend on the service.
    #[derive(Default)]
    pub enum Info {
        #[default]
        0 => None,
        1 => Section { expires: i64, updated: i64 },
        2 => Message { kind: u32, version: u32, time: i64, sender: u64, sender_name: Blob },
    }
}

coded_field!(Info);

coded_struct! {
    /// An entry without its data. `id` is the call that created it. `key` is a section's id, a retained event's id or
    /// the name of a group's member queue; a message has none.
    pub struct Label { pub id: Id, pub key: Option<Blob>, pub timer: Option<Timer>, pub info: Info }
}

#[derive(Clone, Debug)]
pub struct Entry {
    pub label: Label,
    pub data: Data,
}

impl Entry {
    /// The bytes that the entry counts against the memory limit. Its key counts twice, because the index holds a copy.
    pub fn cost(&self) -> u64 {
        let name = if let Info::Message { sender_name, .. } = &self.label.info { sender_name.len() } else { 0 };
        OVERHEAD + (2 * self.label.key.as_ref().map_or(0, |key| key.len()) + name + self.data.len()) as u64
    }
}

pub fn priority(position: u64) -> u8 {
    (position >> PRIORITY_SHIFT) as u8
}

/// Entries in the order of priority, then of creation.
#[derive(Debug, Default)]
pub struct Entries {
    all: BTreeMap<u64, Box<Entry>>,
    keys: BTreeMap<Blob, u64>,
    /// Deadline and position.
    timers: BTreeSet<(u64, u64)>,
    /// The cache of [`Entries::listing`], by block. A block is removed when one of its entries changes.
    listing: BTreeMap<u64, Buffer>,
    cost: u64,
    bytes: [u64; PRIORITIES],
    counts: [u32; PRIORITIES],
}

impl Entries {
    pub fn len(&self) -> usize {
        self.all.len()
    }

    pub fn cost(&self) -> u64 {
        self.cost
    }

    /// Bytes of data by priority.
    pub fn bytes(&self) -> [u64; PRIORITIES] {
        self.bytes
    }

    pub fn counts(&self) -> [u32; PRIORITIES] {
        self.counts
    }

    pub fn find(&self, key: &Blob) -> Option<u64> {
        self.keys.get(key).copied()
    }

    pub fn get(&self, position: u64) -> Option<&Entry> {
        self.all.get(&position).map(Box::as_ref)
    }

    /// The entries at or after a position.
    pub fn from(&self, position: u64) -> impl Iterator<Item = (u64, &Entry)> {
        self.all.range(position..).map(|(position, entry)| (*position, &**entry))
    }

    pub fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.all.values().map(Box::as_ref)
    }

    /// A snapshot of all entries as `describe` encodes them. Only blocks that have changed are encoded again.
    pub fn listing(&mut self, describe: impl Fn(&Entry, &mut Vec<u8>)) -> Vec<Buffer> {
        let (mut blocks, mut next) = (Vec::new(), Some(0));
        while let Some((position, _)) = next.and_then(|next| self.all.range(next..).next()) {
            let first = position / BLOCK * BLOCK;
            let block = self.listing.entry(position / BLOCK).or_insert_with(|| {
                let mut out = Vec::new();
                self.all.range(first..=first + (BLOCK - 1)).for_each(|(_, entry)| describe(entry, &mut out));
                out.shrink_to_fit();
                Arc::new(out)
            });
            blocks.push(Arc::clone(block));
            next = first.checked_add(BLOCK);
        }
        blocks
    }

    /// Deadlines and positions, earliest first.
    pub fn timers(&self) -> impl Iterator<Item = (u64, u64)> + '_ {
        self.timers.iter().copied()
    }

    /// Appends an entry to those of its priority.
    pub fn push(&mut self, priority: u8, entry: Entry) {
        let first = u64::from(priority) << PRIORITY_SHIFT;
        let last = self.all.range(first..first + ((1 << PRIORITY_SHIFT) - 1)).next_back();
        self.insert(last.map_or(first, |(position, _)| position + 1), entry);
    }

    /// Inserts an entry, replacing any with the same position or key.
    pub fn insert(&mut self, position: u64, entry: Entry) {
        self.remove(position);
        if let Some(key) = &entry.label.key {
            if let Some(old) = self.find(key) {
                self.remove(old);
            }
            self.keys.insert(key.clone(), position);
        }
        self.timers.extend(entry.label.timer.map(|timer| (timer.at, position)));
        self.cost += entry.cost();
        self.bytes[usize::from(priority(position))] += entry.data.len() as u64;
        self.counts[usize::from(priority(position))] += 1;
        self.listing.remove(&(position / BLOCK));
        self.all.insert(position, Box::new(entry));
    }

    pub fn remove(&mut self, position: u64) -> Option<Entry> {
        let entry = self.all.remove(&position)?;
        self.listing.remove(&(position / BLOCK));
        if let Some(key) = &entry.label.key {
            self.keys.remove(key);
        }
        if let Some(timer) = entry.label.timer {
            self.timers.remove(&(timer.at, position));
        }
        self.cost -= entry.cost();
        self.bytes[usize::from(priority(position))] -= entry.data.len() as u64;
        self.counts[usize::from(priority(position))] -= 1;
        Some(*entry)
    }

    pub fn pop(&mut self) -> Option<(u8, Entry)> {
        let position = *self.all.keys().next()?;
        Some((priority(position), self.remove(position)?))
    }

    pub fn retain(&mut self, keep: &dyn Fn(&Entry) -> bool) {
        for position in self.from(0).filter(|(_, entry)| !keep(entry)).map(|(at, _)| at).collect::<Vec<_>>() {
            self.remove(position);
        }
    }

    /// Changes the data of a section at the wall-clock time `time`.
    pub fn write(&mut self, position: u64, time: i64, change: impl FnOnce(&mut Data)) {
        self.listing.remove(&(position / BLOCK));
        let Some(entry) = self.all.get_mut(&position) else { return };
        if let Info::Section { updated, .. } = &mut entry.label.info {
            *updated = time;
        }
        let before = entry.data.len() as u64;
        change(&mut entry.data);
        for total in [&mut self.cost, &mut self.bytes[usize::from(priority(position))]] {
            *total = *total - before + entry.data.len() as u64;
        }
    }
}
