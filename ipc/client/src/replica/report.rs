//! The report that each member sends at the start of a view, and the choice of the log that the view continues.
//!
//! `protocol` explains views and ranks, and `version` explains histories and epochs.

use std::collections::{BTreeMap, BTreeSet};

use super::nodes::NodeSets;
use super::version::{Epoch, Position, Version};
use super::ReplicaId;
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
    /// The fields that later releases have added; `None` from a replica of release 0.3.0. A view with such a replica
    /// follows that release's rules.
    pub extension: Option<Extension>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Extension {
    pub incarnation: u64,
    /// When the replica started, in nanoseconds since 1970.
    pub started: u64,
    pub waits_for_all: bool,
    /// The highest epoch of the views in which the replica has taken part, even if it never got a view's log.
    pub last_epoch: Epoch,
    /// The history id of the last view in which the replica has taken part, skipping views without a history id; 0 if
    /// there is no such view.
    pub last_history: u64,
    /// The version of the replica's log at the position in `Report::rank`.
    pub version: Version,
    /// `None` from a replica of release 0.4.0.
    pub configuration: Option<Configuration>,
    /// `None` from a replica of release 0.6.0 or earlier, which also lacks the frames from `Frame::Ask` on.
    pub features: Option<Features>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Features {
    pub has_directory: bool,
    /// The absent nodes for which its application has stopped waiting, if it has.
    pub waived: Option<BTreeSet<u32>>,
}

/// The nodes that a replica's daemon lists now, and those under which its log was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configuration {
    /// Empty if there is no nodelist.
    pub listed: BTreeSet<u32>,
    /// The sets of the log at `Report::rank`.
    pub log_sets: NodeSets,
}

pub type Reports = BTreeMap<Member, Report>;

impl Report {
    pub fn id(&self, Member { node, pid }: Member) -> ReplicaId {
        ReplicaId { node, pid, incarnation: self.extension.as_ref().map_or(0, |it| it.incarnation) }
    }

    pub fn version(&self) -> Version {
        self.extension.as_ref().map_or_else(|| Version::at(self.rank.position), |it| it.version.clone())
    }

    pub fn listed(&self) -> Option<&BTreeSet<u32>> {
        Some(&self.extension.as_ref()?.configuration.as_ref()?.listed)
    }

    pub fn log_sets(&self) -> Option<&NodeSets> {
        Some(&self.extension.as_ref()?.configuration.as_ref()?.log_sets)
    }

    pub fn features(&self) -> Option<&Features> {
        self.extension.as_ref()?.features.as_ref()
    }

    /// Whether its sender's own initial state counts, and is still its state. That version's digest is the incarnation.
    pub fn offers_initial_state(&self) -> bool {
        let Some(Extension { version, incarnation, .. }) = &self.extension else { return false };
        version.is_initial_state() && version.position.digest == *incarnation
    }

    /// Its version, if that can be compared with those of other histories.
    fn known_version(&self) -> Option<&Version> {
        Some(&self.extension.as_ref()?.version).filter(|it| it.has_known_history())
    }
}

/// The extensions of all reports; `None` if any is from release 0.3.0.
pub fn extensions(reports: &Reports) -> Option<Vec<&Extension>> {
    reports.values().map(|report| report.extension.as_ref()).collect()
}

/// The member with the latest log. In a tie, the lowest node id and pid wins. If the history of any log is unknown,
/// only the ranks are compared.
pub fn latest(reports: &Reports) -> Option<(Member, &Report)> {
    // `max_by_key` takes the last of equal items.
    let all = || reports.iter().rev().map(|(member, report)| (*member, report));
    let Some(versions) = all().map(|it| Some((it, it.1.known_version()?))).collect::<Option<Vec<_>>>() else {
        return all().max_by_key(|(_, report)| report.rank.key());
    };
    // Within a history, compare the epochs before the lengths: only the log of the latest view is certain to have every
    // committed entry.
    let best_of = |history: u64| {
        versions.iter().filter(|(_, version)| version.history() == history).max_by_key(|((_, report), version)| {
            (report.rank.epoch.max(version.epoch()), version.position.index, report.rank.is_live())
        })
    };
    let best = versions.iter().filter_map(|(_, version)| best_of(version.history()));
    best.max_by_key(|(_, version)| version.recency()).map(|(member, _)| *member)
}
