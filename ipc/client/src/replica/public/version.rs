//! Versions of the state: which of two is newer, and whether one includes the updates of the other.
//!
//! While most nodes keep their state, all updates form one *history*, in which a log position identifies a state. If
//! too many nodes lose their state, the replicas start a new history with a higher id. It branches off the most recent
//! copy that they have, and a version records its latest branch points.
//!
//! ```text
//! history 1   a - b - c - d        a copy with c or d must discard them to follow history 2
//!                  \
//! history 2         x - y
//! ```
//!
//! A history without an update of its own is only as recent as its branch point, here `b`. So if a replica returns with
//! `c` before `x` is applied, its copy is the most recent one, and the other replicas adopt it.
//!
//! The history of an update is *unknown* if the update was made beside a replica of release 0.3.0. Saved versions and
//! directories can have such updates, so they must still be ranked.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use super::ids::Stamp;
use crate::replica::fields::{join_halves, take_halves, take_u64};
use crate::Error;

/// How many branch points a version records. If a copy's last update is from a history older than all of them,
/// `includes` cannot tell whether the version has that update, and assumes that it was lost.
const ANCESTORS_MAX: usize = 8;
/// The first word of the text form, which names its format.
const FORMAT: &str = "v1";
/// The history of an initial state that counts. Every real history has a higher id.
const INITIAL_HISTORY: u64 = 1;

/// Orders the views (memberships of the replicas) of one history that have had a majority. Ring sequence numbers can
/// order them because any two such views share a node, and a node's ring sequence numbers only increase. `ring` is the
/// highest ring sequence number that the view's members know, and `count` orders the views with the same `ring`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Epoch {
    pub ring: u64,
    pub count: u64,
}

impl Epoch {
    pub fn take(bytes: &mut &[u8]) -> Option<Epoch> {
        Some(Epoch { ring: take_u64(bytes)?, count: take_u64(bytes)? })
    }

    /// The epoch of a view on the ring with this sequence number, if `self` is the highest that its members know.
    pub fn next(self, ring: u64) -> Epoch {
        let last = self.max(Epoch { ring, count: 0 });
        Epoch { ring: last.ring, count: last.count.saturating_add(1) }
    }

    /// A higher epoch, whose count has `salt` in its lower half. A view of a durable group takes such an epoch, because
    /// an earlier copy of a directory has forgotten its promises, and two views could otherwise have the same one.
    pub(crate) fn salted(self, salt: u32) -> Epoch {
        let views = (self.count >> u32::BITS) as u32;
        Epoch { ring: self.ring, count: join_halves(views.saturating_add(1), salt) }
    }

    /// Whether it comes from `salted`, and so names one view.
    pub(crate) fn is_salted(self) -> bool {
        self.count > u64::from(u32::MAX)
    }
}

/// A point in a log. Equal positions mean equal logs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// The number of entries so far.
    pub index: u64,
    /// A hash of their ids, seeded with the incarnation of the replica that supplied the initial state.
    pub digest: u64,
}

impl Position {
    pub fn take(bytes: &mut &[u8]) -> Option<Position> {
        Some(Position { index: take_u64(bytes)?, digest: take_u64(bytes)? })
    }

    pub fn after(self, id: u64) -> Position {
        let mixed = (self.digest.rotate_left(23) ^ id).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        Position { index: self.index.wrapping_add(1), digest: mixed ^ mixed >> 29 }
    }
}

/// The last view and the last update that a version has from one history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Tip {
    /// The history's id, or 0 if it is unknown.
    history: u64,
    epoch: Epoch,
    /// The position of the last update, or the default if there was none. Until the history has an update of its own,
    /// this is the last update before its branch point.
    written: Position,
}

impl Tip {
    fn take(bytes: &mut &[u8]) -> Option<Tip> {
        Some(Tip { history: take_u64(bytes)?, epoch: Epoch::take(bytes)?, written: Position::take(bytes)? })
    }
}

/// Identifies a replica's state. Save it with the state, and hand both back through
/// [`ReplicaOptions::resume`](crate::ReplicaOptions::resume).
///
/// `to_string` gives one line of at most 800 ASCII characters, which `parse` reads in this and all later releases.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version {
    pub(crate) position: Position,
    tip: Tip,
    /// Its branch points in earlier histories that had updates, oldest first.
    ancestors: Arc<[Tip]>,
    pub(crate) program: u32,
}

impl Version {
    /// The position of the last log entry that the state has seen. An entry is an update, a read or a change of the
    /// group.
    pub fn stamp(&self) -> Stamp {
        Stamp { history: self.tip.history, position: self.position.index }
    }

    /// The group's [program version](crate::ReplicaOptions::program_version) at that position.
    pub fn program_version(&self) -> u32 {
        self.program
    }

    /// A version of which only the position is known. Its last entry, if it has any, might be an update, so that entry
    /// counts as one.
    pub(crate) fn at(position: Position) -> Version {
        let written = if position.index > 0 { position } else { Position::default() };
        Version { position, tip: Tip { written, ..Tip::default() }, ancestors: Arc::default(), program: 0 }
    }

    /// The version of an initial state that counts. It has one update, so the replicas prefer it to other
    /// initial states. That update is older than any real one.
    pub(crate) fn of_initial_state(digest: u64) -> Version {
        let mut version = Version::at(Position { index: 1, digest });
        version.tip.history = INITIAL_HISTORY;
        version
    }

    /// Whether it comes from `of_initial_state`, and has been in no view.
    pub(crate) fn is_initial_state(&self) -> bool {
        self.tip.history == INITIAL_HISTORY
    }

    /// Whether its updates began with an initial state that counted.
    pub(crate) fn began_with_initial_state(&self) -> bool {
        self.ancestors.first().unwrap_or(&self.tip).history == INITIAL_HISTORY
    }

    /// Whether it has an update besides the one that stands for an initial state.
    pub(crate) fn has_real_updates(&self) -> bool {
        self.has_updates() && self.last_written().history != INITIAL_HISTORY
    }

    /// Names the first history in which it had an update. Initial states that count all have the same history, so their
    /// random digests name them. A state without updates has no origin, and neither has one that was in no view.
    pub(crate) fn origin(&self) -> Option<u64> {
        if !self.has_updates() || self.is_initial_state() {
            return None;
        }
        let first = self.ancestors.first().unwrap_or(&self.tip);
        Some(if first.history == INITIAL_HISTORY { first.written.digest } else { first.history })
    }

    pub(crate) fn history(&self) -> u64 {
        self.tip.history
    }

    /// The epoch of the last view whose first log entry this version contains.
    pub(crate) fn epoch(&self) -> Epoch {
        self.tip.epoch
    }

    pub(crate) fn has_updates(&self) -> bool {
        self.last_update() > 0
    }

    /// The index of its last update, or 0.
    pub(crate) fn last_update(&self) -> u64 {
        self.tip.written.index
    }

    /// True if it has no update, or if the history of its last update is known.
    pub(crate) fn has_known_history(&self) -> bool {
        !self.has_updates() || self.last_written().history != 0
    }

    /// The index of the last update whose history is unknown, or 0.
    pub(crate) fn last_update_of_unknown_history(&self) -> u64 {
        self.ancestors.iter().chain([&self.tip]).rfind(|tip| tip.history == 0).map_or(0, |tip| tip.written.index)
    }

    /// Records that the entry at its position is an update.
    pub(crate) fn mark_written(&mut self) {
        self.tip.written = self.position;
    }

    /// Records that the entry at its position begins a view.
    pub(crate) fn enter(&mut self, history: u64, epoch: Epoch) {
        if history != self.tip.history && self.has_own_updates() {
            let kept = &self.ancestors[self.ancestors.len().saturating_sub(ANCESTORS_MAX - 1)..];
            self.ancestors = kept.iter().copied().chain([self.tip]).collect();
        }
        self.tip = Tip { history, epoch, ..self.tip };
    }

    /// Whether its current history has had an update since the branch point.
    fn has_own_updates(&self) -> bool {
        self.tip.written != self.parent().written
    }

    /// The latest branch point.
    fn parent(&self) -> Tip {
        self.ancestors.last().copied().unwrap_or_default()
    }

    /// The tip of the history to which its last update belongs.
    fn last_written(&self) -> Tip {
        if self.has_own_updates() {
            self.tip
        } else {
            self.parent()
        }
    }

    /// The epoch of its last view in the history of its last update.
    pub(crate) fn written_epoch(&self) -> Epoch {
        self.last_written().epoch
    }

    /// Whether the last update of `other` is also the last one that this version has from some history.
    pub(crate) fn ends_with(&self, other: &Version) -> bool {
        self.tips().any(|tip| tip.written == other.last_written().written)
    }

    /// Whether this version has passed through the history of the last update of `other`. An update of an unknown
    /// history may belong to any.
    pub(crate) fn descends_from(&self, other: &Version) -> bool {
        if !other.has_known_history() || other.last_update() <= self.last_update_of_unknown_history() {
            return true;
        }
        self.tips().any(|tip| tip.history == other.last_written().history)
    }

    fn tips(&self) -> impl Iterator<Item = &Tip> {
        self.ancestors.iter().chain([&self.tip])
    }

    /// Orders the versions of different histories: by their last updates, and then by the histories' ids.
    pub(crate) fn recency(&self) -> impl Ord {
        let Tip { history, epoch, written } = self.last_written();
        (history, epoch, written.index, self.tip.history)
    }

    /// Whether this version is known to have all updates of `applied`, the version of a state that a replica has
    /// applied.
    pub(crate) fn includes(&self, applied: &Version) -> bool {
        let last = applied.last_written();
        // A higher index shows that `tip` has the updates of `last` only if its epoch is not lower: a longer log of an
        // earlier view may end in entries that a later view has replaced. The history of a durable group can fork, so
        // there only the same view shows it.
        let follows =
            |tip: &Tip| if last.epoch.is_salted() { tip.epoch == last.epoch } else { tip.epoch >= last.epoch };
        let extends = |tip: &Tip| tip.history == last.history && follows(tip) && tip.written.index > last.written.index;
        !applied.has_updates() || self.ends_with(applied) || self.tips().any(extends)
    }

    /// The position, the number of ancestors with the program version in its upper half, and five fields for the tip and
    /// for each ancestor.
    pub(crate) fn fields(&self) -> impl Iterator<Item = u64> + '_ {
        let tips = [&self.tip].into_iter().chain(self.ancestors.iter());
        let tips = tips.flat_map(|it| [it.history, it.epoch.ring, it.epoch.count, it.written.index, it.written.digest]);
        let count = join_halves(self.program, self.ancestors.len() as u32);
        [self.position.index, self.position.digest, count].into_iter().chain(tips)
    }

    /// Decodes the output of `fields`.
    pub(crate) fn take(bytes: &mut &[u8]) -> Option<Version> {
        let position = Position::take(bytes)?;
        let (program, count) = take_halves(bytes)?;
        if count as usize > ANCESTORS_MAX {
            return None;
        }
        let tip = Tip::take(bytes)?;
        let ancestors = (0..count).map(|_| Tip::take(bytes)).collect::<Option<_>>()?;
        Some(Version { position, tip, ancestors, program })
    }

    /// Protects the text form, because a damaged version could outrank the newest copy.
    fn checksum(&self) -> u64 {
        self.fields().fold(Position::default(), Position::after).digest
    }
}

/// The format's name, the fields and a checksum, in hexadecimal and separated by dots.
impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(FORMAT)?;
        for field in self.fields().chain([self.checksum()]) {
            write!(f, ".{field:x}")?;
        }
        Ok(())
    }
}

impl FromStr for Version {
    type Err = Error;

    fn from_str(text: &str) -> Result<Version, Error> {
        let text = text.trim();
        // A field that is no number ends the list, and the comparison below then rejects the text.
        let fields = text.split('.').skip(1).map_while(|field| u64::from_str_radix(field, 16).ok());
        let version = Version::take(&mut &Vec::from_iter(fields.flat_map(u64::to_le_bytes))[..]);
        let version = version.filter(|version| version.to_string() == text);
        version.ok_or(Error::Invalid(
            "the version is damaged: keep the saved state, and use another copy or get the state from another replica",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Continues a version with a view of this history and ring, and with updates that have these ids.
    fn view(from: &Version, history: u64, ring: u64, updates: &[u64]) -> Version {
        let mut version = Version { position: from.position.after(history ^ ring), ..from.clone() };
        version.enter(history, Epoch { ring, count: 1 });
        for id in updates {
            version.position = version.position.after(*id);
            version.mark_written();
        }
        version
    }

    fn initial() -> Version {
        Version::at(Position { index: 0, digest: 7 })
    }

    #[test]
    fn a_branch_includes_only_the_updates_before_its_branch_point() {
        let early = view(&initial(), 1, 4, &[1]);
        let fork = view(&initial(), 1, 4, &[1, 2]);
        let late = view(&fork, 1, 8, &[3]);
        let branch = view(&fork, 2, 4, &[4, 5, 6]);
        let idle = view(&fork, 1, 8, &[]);
        assert_eq!(
            [&initial(), &early, &fork, &idle, &late].map(|it| branch.includes(it)),
            [true, true, true, true, false]
        );
    }

    #[test]
    fn a_version_descends_from_its_ancestors_and_from_updates_of_an_unknown_history() {
        let trunk = view(&initial(), 2, 4, &[1]);
        let branch = view(&trunk, 3, 8, &[2]);
        let sibling = view(&trunk, 4, 8, &[3]);
        let unknown = Version::at(Position { index: 9, digest: 1 });
        assert_eq!([&trunk, &branch, &unknown, &sibling].map(|it| branch.descends_from(it)), [true, true, true, false]);
        assert!(view(&unknown, 5, 4, &[4]).descends_from(&sibling));
    }

    #[test]
    fn a_longer_log_of_an_earlier_view_does_not_include_what_has_replaced_its_end() {
        let committed = view(&view(&initial(), 1, 4, &[1]), 1, 8, &[9]);
        assert!(!view(&view(&initial(), 1, 4, &[1, 2, 3, 4]), 2, 12, &[]).includes(&committed));
    }

    #[test]
    fn a_later_view_of_a_durable_group_may_be_another_branch() {
        let salted = |mut version: Version, salt| {
            version.tip.epoch = version.tip.epoch.salted(salt);
            version
        };
        let applied = salted(view(&initial(), 2, 4, &[1]), 5);
        assert!(salted(view(&initial(), 2, 4, &[1, 2]), 5).includes(&applied));
        assert!(!salted(view(&initial(), 2, 4, &[3, 4]), 6).includes(&applied));
    }

    #[test]
    fn a_later_history_is_more_recent_only_after_its_first_update() {
        let old = view(&initial(), 1, 100, &[1, 2]);
        assert!(view(&initial(), 2, 4, &[]).recency() < old.recency());
        assert!(view(&view(&initial(), 1, 100, &[1]), 2, 4, &[]).recency() < old.recency());
        assert!(view(&initial(), 2, 4, &[3]).recency() > old.recency());
    }

    #[test]
    fn the_text_is_bounded_and_any_damage_is_an_error() {
        let version =
            (1..20).fold(initial(), |from, history| view(&from, u64::MAX - 20 + history, u64::MAX, &[history]));
        let text = version.to_string();
        assert!(text.len() <= 800 && format!("{text}\n").parse() == Ok(version));
        for at in 0..text.len() {
            let other = if &text[at..=at] == "1" { "2" } else { "1" };
            // The text must be rejected if the character at `at` is changed, and if the text is cut off there.
            assert!([&text[..at], other, &text[at + 1..]].concat().parse::<Version>().is_err(), "{at}");
            assert!(text[..at].parse::<Version>().is_err(), "{at}");
        }
    }

    #[test]
    fn the_first_format_stays_readable() {
        let version = view(&view(&initial(), 1, 4, &[1]), 2, 8, &[2]);
        let text = "v1.4.803451de8c1eac27.1.2.8.1.4.803451de8c1eac27.1.4.1.2.1246f9b9c512d7a5.6fc1d63b6200acdd";
        assert_eq!(text.parse(), Ok(version));
    }
}
