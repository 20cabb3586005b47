//! The charter of a durable group's log: the lineage to which it belongs, and the views that it has gone through.
//!
//! An earlier copy of a directory can make one history fork, and the branches can then have the same indexes. But each
//! view has an epoch of its own, so two logs are equal up to the end of the last view that both have.
//! `docs/internals/REPLICATION.md` has the rules.

use std::collections::{BTreeMap, BTreeSet};

use super::nodes::{id_fields, take_ids};
use crate::replica::fields::{put_u64s, take_u64};
use crate::replica::public::{Epoch, Stamp, Version};

/// How many views a trail keeps besides the pinned ones.
const TRAIL_MAX: usize = 256;
/// The last index of the view that is still writing the log.
const OPEN: u64 = u64::MAX;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Charter {
    lineage: u64,
    /// The lineage that began with the group's first start. Those that branch off it, or are restored, keep this id.
    family: u64,
    /// The time of the latest restore or recovery, or 0. It overrides all earlier ones of the family.
    generation: u64,
    phase: Phase,
    /// The configured nodes that do not count yet.
    learners: BTreeSet<u32>,
    /// The stamp of the log's first entry under a charter.
    since: Stamp,
    /// Oldest first.
    trail: Vec<Span>,
    /// For each node, the first indexes of two views that stay in the trail however long that node is absent: the last
    /// one that its log had when it last reported, and the one for which it reported.
    pins: BTreeMap<u32, [u64; 2]>,
}

/// Why an operator has begun a lineage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The log comes from a backup. Its first view forms like a first start.
    Restore,
    /// The log is that of a survivor, which is to go on alone.
    Recover,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Ordinary,
    /// The log has been in no view since the operator's command.
    Mandated(Purpose),
    /// The voters of a recovered group are not yet a majority of its nodes, so it does not depend on quorum.
    Recovering,
}

/// In the order of their numbers.
const PHASES: [Phase; 4] =
    [Phase::Ordinary, Phase::Mandated(Purpose::Restore), Phase::Mandated(Purpose::Recover), Phase::Recovering];

/// The entries of one view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Span {
    epoch: Epoch,
    first: u64,
    last: u64,
}

/// What a view adds to the charter of its base.
pub struct Step<'a> {
    pub lineage: u64,
    pub history: u64,
    pub epoch: Epoch,
    /// The index of its first entry.
    pub first: u64,
    /// The nodes that speak in it, with the charters of their logs.
    pub speakers: BTreeMap<u32, Option<&'a Charter>>,
    /// The nodes that may return.
    pub nodes: &'a BTreeSet<u32>,
    /// The number of its voters, and its other nodes.
    pub voters: u64,
    pub learners: &'a BTreeSet<u32>,
    pub unnamed_learners: u64,
    /// The family and the generation of its base, if that has data or a mandate.
    pub descent: Option<(u64, u64)>,
}

impl Charter {
    fn new(lineage: u64, family: u64, since: Stamp) -> Charter {
        let learners = BTreeSet::new();
        Charter {
            lineage,
            family,
            generation: 0,
            phase: Phase::Ordinary,
            learners,
            since,
            trail: Vec::new(),
            pins: BTreeMap::new(),
        }
    }

    /// The charter with which an operator's command begins a lineage. The log ends at the version `end`, and has had
    /// the charter `previous`, if any. `last_history` is that of its standing, and `clock` is in nanoseconds since 1970.
    pub fn mandate(
        previous: Option<&Charter>,
        end: &Version,
        last_history: u64,
        purpose: Purpose,
        clock: u64,
    ) -> Charter {
        let known = last_history.max(end.history()).max(previous.map_or(0, Charter::generation));
        let generation = clock.max(known.saturating_add(1));
        let family = previous.map(Charter::family).or(end.origin()).unwrap_or(generation);
        let since = Stamp { history: generation, position: end.position.index.saturating_add(1) };
        let mut charter =
            Charter { generation, phase: Phase::Mandated(purpose), ..Charter::new(generation, family, since) };
        if let Some(previous) = previous {
            charter.continue_from(previous, since.position);
        }
        charter
    }

    /// The charter of a view whose base has the charter `base`, if any.
    pub fn after(base: Option<&Charter>, step: &Step<'_>) -> Charter {
        let since = Stamp { history: step.history, position: step.first };
        let (family, generation) = step.descent.unwrap_or((step.lineage, 0));
        let mut charter =
            Charter { generation, learners: step.learners.clone(), ..Charter::new(step.lineage, family, since) };
        if let Some(base) = base {
            charter.continue_from(base, step.first);
            let learners = step.unnamed_learners.saturating_add(step.learners.len() as u64);
            if base.needs_no_quorum() && step.voters <= learners {
                charter.phase = Phase::Recovering;
            }
        }
        for (node, own) in &step.speakers {
            let shared = own.and_then(|own| charter.last_shared(own));
            charter.pins.insert(*node, [shared.map_or(0, |span| span.first), step.first]);
        }
        charter.pins.retain(|node, _| step.nodes.contains(node));
        charter.trail.push(Span { epoch: step.epoch, first: step.first, last: OPEN });
        charter.thin();
        charter
    }

    /// Takes over what precedes the index `next`. A saved copy can end before its last views.
    fn continue_from(&mut self, base: &Charter, next: u64) {
        self.trail = base.trail.iter().copied().filter(|span| span.first < next).collect();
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
        let first_recent = self.trail[recent].first;
        let pinned = BTreeSet::from_iter(self.pins.values().flatten());
        self.trail.retain(|span| span.first >= first_recent || pinned.contains(&span.first));
    }

    pub fn lineage(&self) -> u64 {
        self.lineage
    }

    pub fn family(&self) -> u64 {
        self.family
    }

    pub fn generation(&self) -> u64 {
        self.generation
    }

    /// The operator's command that the next view is to carry out.
    pub fn purpose(&self) -> Option<Purpose> {
        let Phase::Mandated(purpose) = self.phase else { return None };
        Some(purpose)
    }

    pub fn needs_no_quorum(&self) -> bool {
        matches!(self.phase, Phase::Mandated(Purpose::Recover) | Phase::Recovering)
    }

    pub fn learners(&self) -> &BTreeSet<u32> {
        &self.learners
    }

    pub fn since(&self) -> Stamp {
        self.since
    }

    /// An index up to which the two logs are equal, as far as both reach. `None` if their trails share no view.
    pub fn shared_until(&self, other: &Charter) -> Option<u64> {
        self.last_shared(other).map(|span| span.last)
    }

    /// The same for a state without a trail, whose version names only one view of each history.
    pub fn shared_with_state(&self, state: &Version) -> Option<u64> {
        let span = self.trail.iter().rfind(|span| span.epoch == state.written_epoch())?;
        Some(span.last.min(state.last_update()))
    }

    /// The part that both logs have of the last view in both trails.
    fn last_shared(&self, other: &Charter) -> Option<Span> {
        for own in self.trail.iter().rev() {
            let Ok(place) = other.trail.binary_search_by_key(&own.first, |span| span.first) else {
                continue;
            };
            let theirs = other.trail[place];
            if theirs.epoch == own.epoch {
                return Some(Span { last: own.last.min(theirs.last), ..*own });
            }
        }
        None
    }

    /// Its fields in their order. A list is the number of its items, and the fields of each.
    pub fn put(&self, out: &mut Vec<u8>) {
        let phase = PHASES.iter().position(|phase| *phase == self.phase).expect("the list has every phase");
        put_u64s(out, [self.lineage, self.family, self.generation, phase as u64]);
        put_u64s(out, id_fields(&self.learners));
        put_u64s(out, [self.since.history, self.since.position, self.trail.len() as u64]);
        for span in &self.trail {
            put_u64s(out, [span.epoch.ring, span.epoch.count, span.first, span.last]);
        }
        put_u64s(out, [self.pins.len() as u64]);
        for (node, [shared, last]) in &self.pins {
            put_u64s(out, [u64::from(*node), *shared, *last]);
        }
    }

    /// Decodes the output of `put`. It stops at the end of the bytes, so a false count allocates nothing.
    pub fn take(bytes: &mut &[u8]) -> Option<Charter> {
        let mut charter = Charter {
            lineage: take_u64(bytes)?,
            family: take_u64(bytes)?,
            generation: take_u64(bytes)?,
            phase: *PHASES.get(usize::try_from(take_u64(bytes)?).ok()?)?,
            learners: take_ids(bytes)?,
            since: Stamp { history: take_u64(bytes)?, position: take_u64(bytes)? },
            trail: Vec::new(),
            pins: BTreeMap::new(),
        };
        for _ in 0..take_u64(bytes)? {
            charter.trail.push(Span { epoch: Epoch::take(bytes)?, first: take_u64(bytes)?, last: take_u64(bytes)? });
        }
        for _ in 0..take_u64(bytes)? {
            let node = u32::try_from(take_u64(bytes)?).ok()?;
            charter.pins.insert(node, [take_u64(bytes)?, take_u64(bytes)?]);
        }
        Some(charter)
    }
}
