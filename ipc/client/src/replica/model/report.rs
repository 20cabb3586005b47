//! The report that each member sends at the start of a view, and the choice of the log that the view continues.
//!
//! `protocol` explains views and ranks, and `version` explains histories and epochs.

use std::collections::{BTreeMap, BTreeSet};

use super::nodes::NodeSets;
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

/// The member with the latest log. In a tie, the lowest node id and pid wins. If the history of any log is unknown,
/// only the ranks are compared.
pub fn latest(reports: &Reports) -> Option<(Member, &Report)> {
    // `max_by_key` takes the last of equal items.
    let all = || reports.iter().rev().map(|(member, report)| (*member, report));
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
