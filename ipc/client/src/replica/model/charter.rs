//! The charter of a durable group's log: the lineage to which it belongs, and the views that it has gone through.
//!
//! An earlier copy of a directory can make one history fork, and the branches can then have the same epochs and indexes.
//! But each view begins with an entry of its own, so two logs are equal up to the end of the last view that both have.
//! `docs/internals/REPLICATION.md` has the rules.

use std::collections::{BTreeMap, BTreeSet};

use crate::replica::fields::{put_u64s, take_u64};
use crate::replica::public::{Position, Stamp};

/// How many views a trail keeps besides the pinned ones.
const TRAIL_MAX: usize = 256;
/// The last index of the view that is still writing the log.
const OPEN: u64 = u64::MAX;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Charter {
    lineage: u64,
    /// The stamp of the log's first entry under a charter.
    since: Stamp,
    /// Oldest first.
    trail: Vec<Span>,
    /// For each node, the first indexes of two views that stay in the trail however long that node is absent: the last
    /// one that its log had when it last reported, and the one for which it reported.
    pins: BTreeMap<u32, [u64; 2]>,
}

/// The entries of one view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Span {
    first: Position,
    last: u64,
}

/// What a view adds to the charter of its base.
pub struct Step<'a> {
    pub lineage: u64,
    pub history: u64,
    /// The position of its first entry.
    pub first: Position,
    /// The nodes that speak in it, with the charters of their logs.
    pub speakers: BTreeMap<u32, Option<&'a Charter>>,
    /// The nodes that may return.
    pub nodes: &'a BTreeSet<u32>,
}

impl Charter {
    /// The charter of a view whose base has the charter `base`, if any.
    pub fn after(base: Option<&Charter>, step: &Step<'_>) -> Charter {
        let since = Stamp { history: step.history, position: step.first.index };
        let mut charter = Charter { lineage: step.lineage, since, trail: Vec::new(), pins: BTreeMap::new() };
        if let Some(base) = base {
            charter.continue_from(base, step.first.index);
        }
        for (node, own) in &step.speakers {
            let shared = own.and_then(|own| charter.last_shared(own));
            charter.pins.insert(*node, [shared.map_or(0, |span| span.first.index), step.first.index]);
        }
        charter.pins.retain(|node, _| step.nodes.contains(node));
        charter.trail.push(Span { first: step.first, last: OPEN });
        charter.thin();
        charter
    }

    /// Takes over what precedes the index `next`. A saved copy can end before its last views.
    fn continue_from(&mut self, base: &Charter, next: u64) {
        self.trail = base.trail.iter().copied().filter(|span| span.first.index < next).collect();
        if let Some(span) = self.trail.last_mut() {
            span.last = span.last.min(next - 1);
        }
        if base.since.position < next {
            self.since = base.since;
        }
        self.pins.clone_from(&base.pins);
    }

    fn thin(&mut self) {
        let Some(recent) = self.trail.len().checked_sub(TRAIL_MAX) else { return };
        let first_recent = self.trail[recent].first.index;
        let pinned = BTreeSet::from_iter(self.pins.values().flatten());
        self.trail.retain(|span| span.first.index >= first_recent || pinned.contains(&span.first.index));
    }

    pub fn lineage(&self) -> u64 {
        self.lineage
    }

    pub fn since(&self) -> Stamp {
        self.since
    }

    /// An index up to which the two logs are equal, as far as both reach. `None` if their trails share no view.
    pub fn shared_until(&self, other: &Charter) -> Option<u64> {
        self.last_shared(other).map(|span| span.last)
    }

    /// The part that both logs have of the last view in both trails.
    fn last_shared(&self, other: &Charter) -> Option<Span> {
        for own in self.trail.iter().rev() {
            let Ok(place) = other.trail.binary_search_by_key(&own.first.index, |span| span.first.index) else {
                continue;
            };
            let theirs = other.trail[place];
            if theirs.first == own.first {
                return Some(Span { first: own.first, last: own.last.min(theirs.last) });
            }
        }
        None
    }

    /// The lineage, the stamp, the number of spans and three fields for each, and the number of pins and three fields
    /// for each.
    pub fn put(&self, out: &mut Vec<u8>) {
        put_u64s(out, [self.lineage, self.since.history, self.since.position, self.trail.len() as u64]);
        for span in &self.trail {
            put_u64s(out, [span.first.index, span.first.digest, span.last]);
        }
        put_u64s(out, [self.pins.len() as u64]);
        for (node, [shared, last]) in &self.pins {
            put_u64s(out, [u64::from(*node), *shared, *last]);
        }
    }

    /// Decodes the output of `put`. It stops at the end of the bytes, so a false count allocates nothing.
    pub fn take(bytes: &mut &[u8]) -> Option<Charter> {
        let lineage = take_u64(bytes)?;
        let since = Stamp { history: take_u64(bytes)?, position: take_u64(bytes)? };
        let mut charter = Charter { lineage, since, trail: Vec::new(), pins: BTreeMap::new() };
        for _ in 0..take_u64(bytes)? {
            charter.trail.push(Span { first: Position::take(bytes)?, last: take_u64(bytes)? });
        }
        for _ in 0..take_u64(bytes)? {
            let node = u32::try_from(take_u64(bytes)?).ok()?;
            charter.pins.insert(node, [take_u64(bytes)?, take_u64(bytes)?]);
        }
        Some(charter)
    }
}
