//! A view: one membership of the replicas (see `protocol`).
//!
//! This module forms a view from the members' reports, on the terms that `guarantee` decides: it chooses the log that
//! the view continues, its epoch and its history. It then tracks how much of that log is committed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::guarantee::{self, Terms};
use super::image::Format;
use super::log::{Content, Entry, Roster};
use super::nodes::NodeSets;
use super::report::{self, Extension, Rank, Reports};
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
}

impl Cluster {
    /// The members that have not reported.
    pub fn silent(&self, reports: &Reports) -> Vec<Member> {
        self.members.iter().copied().filter(|member| !reports.contains_key(member)).collect()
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
    /// `None` if the view has a replica of release 0.3.0.
    pub roster: Option<Arc<Roster>>,
    /// Once the first entry is committed, only the configured set remains in `terms.sets`.
    terms: Terms,
    /// The highest index that any member has acknowledged.
    pub acknowledged: Option<u64>,
    /// The highest index that a majority of the nodes has acknowledged.
    pub committed: Option<u64>,
    /// The last acknowledgement of each member of the group, including those that have not reported.
    acks: BTreeMap<Member, Option<u64>>,
}

impl View {
    /// Forms a view from the reports received so far, or returns what it must wait for.
    pub fn form(reports: &Reports, cluster: &Cluster) -> Result<View, Wait> {
        let (donor, best) = report::latest(reports).ok_or(Wait::Daemon)?;
        let terms = guarantee::decide(reports, best, cluster)?;
        let (extensions, base_version) = (report::extensions(reports), best.version());
        // The new epoch must exceed every epoch in which a participant took part, and not only the epochs in the
        // participants' ranks. A participant may have been in a view without getting its log, while a silent member got
        // that log and so has that view's epoch in its rank.
        let epochs = extensions.iter().flatten().map(|it| it.last_epoch);
        let last = epochs.chain([best.rank.epoch]).fold(Epoch { ring: cluster.ring, count: 0 }, Epoch::max);
        let epoch = Epoch { count: last.count.saturating_add(1), ..last };
        let participants = BTreeMap::from_iter(reports.iter().map(|(member, report)| (*member, report.id(*member))));
        let roster = extensions.map(|extensions| {
            let history = history(&extensions, Some(base_version.history()).filter(|_| terms.is_guaranteed), epoch);
            Arc::new(Roster { history, epoch, members: participants.values().copied().collect() })
        });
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
        })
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

    /// The format of its snapshots.
    pub fn format(&self) -> Format {
        if self.roster.is_some() {
            Format::Extended
        } else {
            Format::Plain
        }
    }

    pub fn first_entry(&self) -> Option<Entry> {
        let roster = self.roster.clone()?;
        let id =
            [roster.history, self.epoch.ring, self.epoch.count].into_iter().fold(self.base.position, Position::after);
        Some(Entry { id: id.digest, content: Content::Roster(roster) })
    }

    /// The possible loss of updates that concerns all participants. It is `None` if the view's base is certain to have
    /// every committed entry.
    pub fn shared_loss(&self) -> Option<Loss> {
        (!self.terms.is_guaranteed).then(|| match self.base_version.has_updates() {
            true => Loss::Restarts { from: self.base_version.clone(), absent: self.terms.absent },
            false => Loss::StartsEmpty { absent: self.terms.absent },
        })
    }

    /// The loss of updates that a participant suffers when a snapshot replaces its `own` state, if it loses any.
    pub fn loss_of(&self, own: &Version) -> Option<Loss> {
        // `covered` is the index up to which the base of a guaranteed view includes the updates of `own`. If both have
        // the same history, that is the base's last index, because the base has all committed entries of its history.
        // Updates that came through release 0.3.0 may belong to any history. So if `own` is from another history, the
        // base still covers it up to the last update that the base got through that release.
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
        // A node counts with the lowest acknowledgement of its replicas, since any of them may represent it in the next
        // view.
        let mut by_node: BTreeMap<u32, Option<u64>> = BTreeMap::new();
        for (member, ack) in &self.acks {
            by_node.entry(member.node).and_modify(|least| *least = (*least).min(*ack)).or_insert(*ack);
        }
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
fn history(members: &[&Extension], continues: Option<u64>, epoch: Epoch) -> u64 {
    let highest = |field: fn(&Extension) -> u64| members.iter().copied().map(field).max().unwrap_or(0);
    let last = highest(|it| it.last_history.max(it.version.history()));
    if last != 0 && continues == Some(last) && members.iter().all(|it| [0, last].contains(&it.last_history)) {
        return last;
    }
    // A member that missed the last report of a view does not know the history which that view started. So the next
    // view can start another history from the same start times. The salt keeps the two ids distinct.
    let incarnations = members.iter().map(|it| it.incarnation);
    let salt = incarnations.chain([epoch.ring, epoch.count]).fold(Position::default(), Position::after).digest;
    last.max(highest(|it| it.started)).saturating_add(1 + salt % HISTORY_SPREAD)
}
