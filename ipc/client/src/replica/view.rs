//! A view: one membership of the replicas (see `protocol`).
//!
//! This module forms a view from the members' reports, on the terms that `guarantee` decides: it chooses the log that
//! the view continues, its epoch and its history. It then tracks how much of that log is committed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::guarantee::{self, Terms};
use super::log::{Content, Entry, Roster};
use super::nodes::NodeSets;
use super::report::{self, Rank, Reports};
use super::version::{Epoch, Position, Version};
use super::{Loss, ReplicaId, Wait};
use crate::Member;

/// A new history's id is a time in nanoseconds, plus a pseudo-random part of up to this size that makes it unique.
const HISTORY_SPREAD: u64 = 1_000_000;

/// The group and the cluster, as this replica sees them.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    /// The group, sorted.
    pub members: Vec<Member>,
    /// The ring sequence number.
    pub ring: u64,
    /// How many nodes the cluster has; 0 until the first ring event.
    pub nodes: u64,
    /// The ids of the configured nodes; empty if they are unknown.
    pub listed: BTreeSet<u32>,
    /// Whether the ring has ended, so that a message may follow a gap. Only a replica with a directory is told.
    pub is_transitional: bool,
}

impl Cluster {
    /// The members that have not reported.
    pub fn silent(&self, reports: &Reports) -> Vec<Member> {
        self.members.iter().copied().filter(|member| !reports.contains_key(member)).collect()
    }
}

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
    pub epoch: Epoch,
    /// The members that have reported. Messages of any other are ignored.
    pub participants: BTreeMap<Member, ReplicaId>,
    /// The member with the latest log, which this view continues.
    pub donor: Member,
    pub base: Rank,
    base_version: Version,
    pub roster: Arc<Roster>,
    /// Once the first entry is committed, only the configured set remains in `terms.sets`.
    terms: Terms,
    /// The highest index that any member has acknowledged.
    pub acknowledged: Option<u64>,
    /// The highest index that a majority of the nodes has acknowledged.
    pub committed: Option<u64>,
    /// The last acknowledgement of each member of the group, including those that have not reported.
    acks: BTreeMap<Member, Option<u64>>,
    /// This replica, and the index up to which it holds the log. That counts before its acknowledgement comes back.
    own: Option<(Member, u64)>,
    keeping: Keeping,
    /// The participants that have sent anything in this view, until it is established.
    promised: BTreeSet<Member>,
    is_established: bool,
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
        Ok(View {
            epoch,
            participants,
            donor,
            base: best.rank,
            base_version,
            roster,
            terms,
            acknowledged: None,
            committed: None,
            acks: cluster.members.iter().map(|member| (*member, None)).collect(),
            own: None,
            keeping,
            promised: BTreeSet::new(),
            is_established: keeping == Keeping::Memory,
        })
    }

    /// Whether each participant has a directory and a node of its own.
    pub fn is_durable(&self) -> bool {
        self.keeping == Keeping::Directories
    }

    /// Whether its participants must promise its epoch. That is so if any of them can outlive a restart.
    pub fn needs_promises(&self) -> bool {
        self.keeping != Keeping::Memory
    }

    /// Whether enough nodes have promised its epoch, so that no other view can have the same one.
    pub fn is_established(&self) -> bool {
        self.is_established
    }

    /// Counts any message that a participant has sent in this view as its promise.
    pub fn on_promise(&mut self, member: Member) {
        if self.is_established {
            return;
        }
        self.promised.insert(member);
        self.is_established = self.is_majority(|member| self.promised.contains(&member));
    }

    /// The members that have not promised its epoch, while it is not established.
    pub fn without_promise(&self) -> Vec<Member> {
        self.acks.keys().copied().filter(|member| !self.promised.contains(member)).collect()
    }

    /// Whether the nodes whose replicas are all `selected` are a majority of each of its sets.
    fn is_majority(&self, selected: impl Fn(Member) -> bool) -> bool {
        let by_node = self.by_node(|member| selected(member).then_some(0));
        self.terms.sets.iter().all(|set| set.committed(&by_node).is_some())
    }

    /// A node counts with the lowest index of its replicas, since any of them may represent it in the next view.
    fn by_node(&self, index_of: impl Fn(Member) -> Option<u64>) -> BTreeMap<u32, Option<u64>> {
        let mut by_node: BTreeMap<u32, Option<u64>> = BTreeMap::new();
        for member in self.acks.keys() {
            let index = index_of(*member);
            by_node.entry(member.node).and_modify(|least| *least = (*least).min(index)).or_insert(index);
        }
        by_node
    }

    /// The member to ask for a transfer after `previous`. The members that have the base take turns.
    pub fn next_donor(&self, previous: Member) -> Option<Member> {
        let can_donate = |member: &Member| *member == self.donor || self.ack_of(*member).is_some();
        let others = Vec::from_iter(self.participants.keys().copied().filter(can_donate).filter(|it| *it != previous));
        others.iter().find(|member| **member > previous).or(others.first()).copied()
    }

    /// Whether the members that hold the log can commit entries without this one.
    pub fn commits_without(&self, absent: Member) -> bool {
        self.is_majority(|member| member != absent && self.ack_of(member).is_some())
    }

    /// The sets of a log that ends at its base.
    pub fn base_sets(&self) -> &NodeSets {
        &self.terms.base_sets
    }

    /// The sets of a log that has entries of this view.
    pub fn sets(&self) -> &NodeSets {
        &self.terms.sets
    }

    /// Whether it has formed without some members.
    pub fn is_partial(&self) -> bool {
        self.participants.len() < self.acks.len()
    }

    /// The highest index that all participants have acknowledged.
    pub fn held_by_all(&self) -> Option<u64> {
        self.participants.keys().map(|member| self.ack_of(*member)).min()?
    }

    pub fn first_entry(&self) -> Entry {
        let id = self.base.position.after(self.roster.history).after(self.epoch.ring).after(self.epoch.count).digest;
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
        (!is_included).then(|| Loss::Discards { own: own.clone(), adopted: self.base_version.clone() })
    }

    /// The highest index that this member has acknowledged.
    pub fn ack_of(&self, member: Member) -> Option<u64> {
        *self.acks.get(&member)?
    }

    /// The members that have not acknowledged this index.
    pub fn behind(&self, index: u64) -> Vec<Member> {
        self.acks.iter().filter(|(_, ack)| **ack < Some(index)).map(|(member, _)| *member).collect()
    }

    pub fn on_ack(&mut self, member: Member, index: u64) {
        self.acks.insert(member, Some(index));
        self.acknowledged = self.acknowledged.max(Some(index));
        self.commit();
    }

    /// Records that this replica holds the log up to `index`, and that its next report will say so.
    pub fn on_held(&mut self, me: Member, index: u64) {
        if self.own != Some((me, index)) {
            self.own = Some((me, index));
            self.commit();
        }
    }

    fn commit(&mut self) {
        let by_node = self.by_node(|member| match self.own {
            Some((me, index)) if me == member => Some(index),
            _ => self.ack_of(member),
        });
        // Every acknowledgement covers the view's first entry. The earlier sets must commit only that one.
        let sets = &mut self.terms.sets;
        if let [earlier @ .., configured] = &sets[..] {
            if !earlier.is_empty() && sets.iter().all(|set| set.committed(&by_node).is_some()) {
                *sets = NodeSets::from([configured.clone()]);
            }
        }
        if let [configured] = &sets[..] {
            self.committed = self.committed.max(configured.committed(&by_node));
        }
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
