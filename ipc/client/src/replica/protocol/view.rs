//! A view: one membership of the replicas (see `protocol`).
//!
//! This module forms a view from the members' reports, on the terms that `guarantee` decides: it chooses the log that
//! the view continues, its epoch and its history. A view never changes; `tally` counts what happens in it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::cluster::Cluster;
use super::guarantee::{self, Terms};
use crate::replica::model::log::{Content, Entry, Roster};
use crate::replica::model::nodes::NodeSets;
use crate::replica::model::report::{self, Rank, Reports};
use crate::replica::public::{Epoch, Loss, Position, ReplicaId, Version, Wait};
use crate::Member;

/// A new history's id is a time in nanoseconds, plus a pseudo-random part of up to this size that makes it unique.
pub const HISTORY_SPREAD: u64 = 1_000_000;

/// Where the participants of a view keep its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Keeping {
    Memory,
    /// Some have a directory, but not all, or a node has several replicas.
    Mixed,
    Directories,
}

impl Keeping {
    fn of(reports: &Reports) -> Keeping {
        let durable = reports.iter().filter(|(_, report)| report.has_directory);
        let nodes = BTreeSet::from_iter(durable.map(|(member, _)| member.node));
        if nodes.is_empty() {
            Keeping::Memory
        } else if nodes.len() < reports.len() {
            Keeping::Mixed
        } else {
            Keeping::Directories
        }
    }
}

/// A view that may accept updates.
#[derive(Debug)]
pub struct View {
    /// The group, including the members that have not reported.
    members: Vec<Member>,
    /// The members that have reported. Messages of any other are ignored.
    participants: BTreeMap<Member, ReplicaId>,
    /// The member with the latest log, which this view continues.
    donor: Member,
    base: Rank,
    base_version: Version,
    /// Its epoch and its history, as its first entry has them.
    roster: Arc<Roster>,
    terms: Terms,
    keeping: Keeping,
}

impl View {
    /// Forms a view from the reports received so far, or returns what it must wait for.
    pub fn form(reports: &Reports, cluster: &Cluster) -> Result<View, Wait> {
        let (donor, best) = report::latest(reports).ok_or(Wait::Daemon)?;
        let terms = guarantee::decide(reports, best, cluster)?;
        let base_version = best.version.clone();
        // The new epoch must exceed every epoch in which a participant took part, and not only the epochs in the
        // participants' ranks. A participant may have been in a view without getting its log, while a silent member got
        // that log and so has that view's epoch in its rank.
        let last = reports.values().map(|report| report.last_epoch).fold(best.rank.epoch, Epoch::max);
        let epoch = last.next(cluster.ring);
        let participants = BTreeMap::from_iter(reports.iter().map(|(member, report)| (*member, report.id(*member))));
        let keeping = Keeping::of(reports);
        let continues = if terms.is_guaranteed { Some(base_version.history()) } else { None };
        let history = history(reports, continues, epoch);
        // A history yields to any copy with a later update until it has an update of its own (see `version`). That is
        // right after a loss. But a guaranteed view commits the updates of its base, so it must not yield.
        let must_prevail = terms.is_guaranteed && keeping == Keeping::Directories && base_version.has_updates();
        let counts_as_update = must_prevail && history != base_version.history();
        let members = participants.values().copied().collect();
        let roster = Arc::new(Roster { history, epoch, members, counts_as_update });
        let members = cluster.members.clone();
        Ok(View { members, participants, donor, base: best.rank, base_version, roster, terms, keeping })
    }

    pub fn epoch(&self) -> Epoch {
        self.roster.epoch
    }

    pub fn history(&self) -> u64 {
        self.roster.history
    }

    pub fn members(&self) -> &[Member] {
        &self.members
    }

    pub fn participants(&self) -> &BTreeMap<Member, ReplicaId> {
        &self.participants
    }

    pub fn donor(&self) -> Member {
        self.donor
    }

    /// An index up to which its base is known to be committed.
    pub fn committed(&self) -> u64 {
        0
    }

    pub fn base(&self) -> Rank {
        self.base
    }

    /// Whether each participant has a directory and a node of its own.
    pub fn is_durable(&self) -> bool {
        self.keeping == Keeping::Directories
    }

    /// Whether its participants must promise its epoch. That is so if any of them can outlive a restart.
    pub fn needs_promises(&self) -> bool {
        self.keeping != Keeping::Memory
    }

    /// The sets of a log that ends at its base.
    pub fn base_sets(&self) -> &NodeSets {
        &self.terms.base_sets
    }

    /// The sets that must each commit its first entry.
    pub fn first_sets(&self) -> &NodeSets {
        &self.terms.sets
    }

    /// Whether it has formed without some members.
    pub fn is_partial(&self) -> bool {
        self.participants.len() < self.members.len()
    }

    pub fn first_entry(&self) -> Entry {
        let epoch = self.epoch();
        let id = self.base.position.after(self.history()).after(epoch.ring).after(epoch.count).digest;
        Entry { id, content: Content::Roster(Arc::clone(&self.roster)) }
    }

    /// The possible loss of updates that concerns all participants. It is `None` if the view's base is certain to have
    /// every committed entry.
    pub fn shared_loss(&self) -> Option<Loss> {
        if self.terms.is_guaranteed {
            return None;
        }
        if self.base_version.has_real_updates() {
            return Some(Loss::Restarts { from: self.base_version.clone(), absent: self.terms.absent });
        }
        Some(Loss::StartsEmpty { absent: self.terms.absent })
    }

    /// The loss of updates that a participant suffers when a snapshot replaces its `own` state, if it loses any.
    pub fn loss_of(&self, own: &Version) -> Option<Loss> {
        // A program may say at each of its starts that its initial state counts, and the group has taken that over.
        if own.is_initial_state() && self.base_version.began_with_initial_state() {
            return None;
        }
        // `covered` is the index up to which the base of a guaranteed view includes the updates of `own`. If both have
        // the same history, that is the base's last index, because the base has all committed entries of its history.
        // Updates of an unknown history (see `version`) may belong to any. So if `own` is from another history, the
        // base still covers it up to the last such update that the base has.
        let is_same_history = own.history() == self.base_version.history() || !own.has_known_history();
        let covered =
            if is_same_history { self.base.position.index } else { self.base_version.last_update_of_unknown_history() };
        let is_included = self.base_version.includes(own) || self.terms.is_guaranteed && own.last_update() <= covered;
        if is_included {
            return None;
        }
        Some(Loss::Discards { own: own.clone(), adopted: self.base_version.clone() })
    }
}

/// Chooses the history id of a view. A guaranteed view `continues` the history of its base, unless a member has been in
/// another history, which may have used the same positions. Otherwise the view starts a new history.
///
/// Ring sequence numbers start again if the daemons lose their state directories, so only clocks can order two
/// histories that have never met. A new id is therefore derived from the time at which the newest replica started.
/// Wrong clocks can only change which side has to discard its updates. The application on that side is told of the loss
/// in any case.
fn history(reports: &Reports, continues: Option<u64>, epoch: Epoch) -> u64 {
    let mut last = 0;
    let mut latest_start = 0;
    for report in reports.values() {
        last = last.max(report.last_history).max(report.version.history());
        latest_start = latest_start.max(report.started);
    }
    let has_seen_another = reports.values().any(|report| report.last_history != 0 && report.last_history != last);
    if last != 0 && continues == Some(last) && !has_seen_another {
        return last;
    }
    // A member that missed the last report of a view does not know the history which that view started. So the next
    // view can start another history from the same start times. The salt keeps the two ids distinct.
    let incarnations = reports.values().map(|report| report.incarnation);
    let salt = incarnations.chain([epoch.ring, epoch.count]).fold(Position::default(), Position::after).digest;
    last.max(latest_start).saturating_add(1 + salt % HISTORY_SPREAD)
}
