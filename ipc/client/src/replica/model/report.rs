//! The report that each member sends at the start of a view, and the choice of the log that the view continues.
//!
//! `protocol` explains views and ranks, and `version` explains histories and epochs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::charter::Charter;
use super::nodes::NodeSets;
use super::register::Register;
use crate::replica::public::{Epoch, Position, ReplicaId, Version};
use crate::Member;

/// How recent a replica's log is within its history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rank {
    /// The view that the log comes from. It has the default value if the replica has only its initial or saved state.
    pub epoch: Epoch,
    pub position: Position,
}

impl Rank {
    pub fn key(self) -> (Epoch, u64) {
        (self.epoch, self.position.index)
    }

    /// Whether the replica has had its log in memory since a view that had a majority.
    pub fn is_live(self) -> bool {
        self.epoch != Epoch::default()
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub rank: Rank,
    /// The base of the last view in which the sender took part. That base includes every entry that earlier replicas on
    /// the sender's node have acknowledged.
    pub witnessed: Option<Rank>,
    /// The size of the cluster.
    pub nodes: u64,
    pub incarnation: u64,
    /// When the replica started, in nanoseconds since 1970.
    pub started: u64,
    pub waits_for_all: bool,
    /// The highest epoch of the views in which the replica has taken part, even if it never got a view's log.
    pub last_epoch: Epoch,
    /// The history id of the last view in which the replica has taken part; 0 if there is no such view.
    pub last_history: u64,
    /// The version of the replica's log at the position in `rank`.
    pub version: Version,
    /// The nodes that its daemon lists now; empty if there is no nodelist.
    pub listed: BTreeSet<u32>,
    /// The sets of the log at `rank`.
    pub log_sets: NodeSets,
    pub has_directory: bool,
    /// The absent nodes for which its application has stopped waiting, if it has.
    pub waived: Option<BTreeSet<u32>>,
    /// `None` if the sender is of release 0.7.0.
    pub account: Option<Account>,
}

/// The part of a report that release 0.7.0 lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Account {
    /// The version of the applied state.
    pub applied: Version,
    /// The charter of the log at the report's rank.
    pub charter: Option<Arc<Charter>>,
    /// `None` until the sender has been in a view with a charter.
    pub register: Option<Register>,
    /// Whether the log comes from a view in which the sender did not speak for its node.
    pub is_bystander: bool,
    /// Whether its directory has files that were set aside.
    pub has_copies: bool,
    /// The program version that its application has declared.
    pub program: u32,
    /// The last history of the log that began with a loss. Neither a file nor release 0.7.0 records it, so it can be unknown.
    pub last_restart: Option<u64>,
}

/// The highest numbers in some reports. A view derives its epoch and any new history id from them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Highest {
    pub epoch: Epoch,
    /// A history id, or a start time, on which new history ids are based.
    pub history: u64,
}

impl Highest {
    pub fn max(self, other: Highest) -> Highest {
        Highest { epoch: self.epoch.max(other.epoch), history: self.history.max(other.history) }
    }
}

pub type Reports = BTreeMap<Member, Report>;

impl Report {
    pub fn id(&self, Member { node, pid }: Member) -> ReplicaId {
        ReplicaId { node, pid, incarnation: self.incarnation }
    }

    /// Whether its sender's own initial state counts, and is still its state. That version's digest is the incarnation.
    pub fn offers_initial_state(&self) -> bool {
        self.version.is_initial_state() && self.version.position.digest == self.incarnation
    }

    pub fn charter(&self) -> Option<&Arc<Charter>> {
        self.account.as_ref()?.charter.as_ref()
    }

    pub fn register(&self) -> Option<&Register> {
        self.account.as_ref()?.register.as_ref()
    }

    /// Whether its sender has been in a view with a charter.
    pub fn is_chartered(&self) -> bool {
        self.charter().is_some() || self.register().is_some()
    }

    /// Whether release 0.7.0 cannot share a group with its sender.
    pub fn is_exclusive(&self) -> bool {
        self.is_chartered() || self.version.program > 0
    }

    /// The first lineage of those from which its log descends, and the latest restore or recovery among them.
    pub fn descent(&self) -> Option<(u64, u64)> {
        match self.charter() {
            Some(charter) => Some((charter.family(), charter.generation())),
            None => self.version.origin().map(|origin| (origin, 0)),
        }
    }

    /// The lineage of its log, or else of its last view. An initial state has none. Without a charter, only an applied
    /// update names it, because a later view can drop any other.
    pub fn lineage(&self) -> Option<u64> {
        if let Some(charter) = self.charter() {
            return Some(charter.lineage());
        }
        self.applied().origin().or(self.register().map(Register::lineage))
    }

    /// Whether its log has an update that a group has made or taken over.
    pub fn has_data(&self) -> bool {
        self.version.origin().is_some()
    }

    /// Whether its state is one that a program has saved from a group with a charter. It has no trail and no files.
    pub fn lacks_trail(&self) -> bool {
        self.charter().is_none() && !self.rank.is_live() && self.version.written_epoch().is_salted()
    }

    /// Whether its log comes from a view in which its sender did not speak for its node.
    pub fn is_bystander(&self) -> bool {
        self.account.as_ref().is_some_and(|account| account.is_bystander)
    }

    pub fn applied(&self) -> &Version {
        self.account.as_ref().map_or(&self.version, |account| &account.applied)
    }

    /// **Rule 8: nothing applied is dropped without a report.** Whether this log is certain to have all updates of
    /// `version`, which is a point in the log of `other`.
    pub fn has_updates_of(&self, other: &Report, version: &Version) -> bool {
        let last = version.last_update();
        if self.version.ends_with(version) {
            return true;
        }
        if let Some(shared) = self.shared_until(other) {
            return last <= shared.min(self.rank.position.index);
        }
        // Without a shared view, two logs can agree only on what precedes their charters.
        let mut charters = self.charter().into_iter().chain(other.charter());
        if charters.any(|charter| charter.since().position <= last) {
            return false;
        }
        self.version.includes(version) || !version.has_known_history() && last <= self.rank.position.index
    }

    /// An index up to which the two logs are equal, as far as both reach, if a trail shows one.
    fn shared_until(&self, other: &Report) -> Option<u64> {
        match (self.charter(), other.charter()) {
            (Some(own), Some(theirs)) => own.shared_until(theirs),
            (Some(own), None) => own.shared_with_state(&other.version),
            (None, Some(theirs)) => theirs.shared_with_state(&self.version),
            (None, None) => None,
        }
    }

    /// Makes it the report of a replica without a state, whose log no view continues and which vouches for nothing.
    pub fn withdraw_log(&mut self) {
        self.last_history = self.last_history.max(self.version.history());
        self.rank = Rank { epoch: Epoch::default(), position: Position::default() };
        self.version = Version::at(Position::default());
        self.witnessed = None;
        self.log_sets = NodeSets::default();
        if let Some(account) = &mut self.account {
            account.applied = self.version.clone();
            account.charter = None;
            account.register = None;
            account.last_restart = None;
        }
    }

    /// No replica has the default position, because its incarnation seeds the digest.
    fn is_withdrawn(&self) -> bool {
        self.rank.position == Position::default()
    }

    pub fn highest(&self) -> Highest {
        let history = self.last_history.max(self.version.history()).max(self.started);
        Highest { epoch: self.last_epoch.max(self.rank.epoch), history }
    }

    /// Orders the logs of one history. The epochs come before the lengths, because only the log of the latest view is
    /// certain to have every committed entry.
    fn order_in_history(&self) -> (Epoch, u64, bool) {
        let epoch = self.rank.epoch.max(self.version.epoch());
        (epoch, self.version.position.index, self.rank.is_live())
    }
}

/// The member with the latest log that is not withdrawn. In a tie, the lowest node id and pid wins. If the history of
/// any log is unknown, only the ranks are compared.
pub fn latest(reports: &Reports) -> Option<(Member, &Report)> {
    // `max_by_key` takes the last of equal items.
    let offered = || reports.iter().filter(|(_, report)| !report.is_withdrawn());
    let all = || offered().rev().map(|(member, report)| (*member, report));
    let has_unknown_history = reports.values().any(|report| !report.version.has_known_history());
    if has_unknown_history {
        return all().max_by_key(|(_, report)| report.rank.key());
    }
    let best_of = |history: u64| {
        let of_history = all().filter(|(_, report)| report.version.history() == history);
        of_history.max_by_key(|(_, report)| report.order_in_history())
    };
    let best_of_each = all().filter_map(|(_, report)| best_of(report.version.history()));
    best_of_each.max_by_key(|(_, report)| report.version.recency())
}
