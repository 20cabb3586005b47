//! One membership of the replicas: whether it may go on, from whose log, and how much of that is committed.

use std::collections::{BTreeMap, BTreeSet};

use super::log::Position;
use crate::Member;

/// Orders the views that have had a majority. Two of them share a node, whose ring numbers only rise.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Epoch {
    pub ring: u64,
    pub count: u64,
}

/// How recent a replica's log is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rank {
    /// The default for a replica that has only its initial state.
    pub epoch: Epoch,
    pub position: Position,
}

impl Rank {
    fn key(self) -> (Epoch, u64) {
        (self.epoch, self.position.index)
    }
}

/// What each member sends at the start of a view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Report {
    pub rank: Rank,
    /// The base of its last view. That includes all that earlier replicas on its node have acknowledged.
    pub witnessed: Option<Rank>,
    /// The size of the cluster.
    pub nodes: u64,
}

/// A view that may accept updates.
#[derive(Debug)]
pub struct View {
    pub epoch: Epoch,
    /// The member with the latest log, which this view continues.
    pub donor: Member,
    pub base: Rank,
    /// The highest index that any member has acknowledged.
    pub acknowledged: Option<u64>,
    /// The highest index that a majority has.
    pub committed: Option<u64>,
    acks: BTreeMap<Member, Option<u64>>,
    majority: usize,
}

impl View {
    /// Decides from the reports of all members. `None`: they must wait for more.
    pub fn form(reports: &BTreeMap<Member, Report>, ring: u64) -> Option<View> {
        let nodes = usize::try_from(reports.values().map(|report| report.nodes).max()?).ok()?;
        let (donor, report) = reports.iter().rev().max_by_key(|(_, report)| report.rank.key())?;
        let count = |selected: &dyn Fn(&Report) -> bool| {
            BTreeSet::from_iter(reports.iter().filter(|(_, report)| selected(report)).map(|(member, _)| member.node))
                .len()
        };
        // Whether the donor's log has every committed entry that this member's node has acknowledged.
        let vouches = |other: &Report| {
            other.rank.epoch != Epoch::default() || other.witnessed.is_some_and(|base| base.key() <= report.rank.key())
        };
        let (present, vouching) = (count(&|_| true), count(&vouches));
        // Half of the nodes include one of every majority. If half have lost their state, waiting guarantees nothing.
        if 2 * present <= nodes || 2 * vouching.max(present - vouching) < nodes {
            return None;
        }
        let latest = report.rank.epoch.max(Epoch { ring, count: 0 });
        Some(View {
            epoch: Epoch { count: latest.count.saturating_add(1), ..latest },
            donor: *donor,
            base: report.rank,
            acknowledged: None,
            committed: None,
            acks: reports.keys().map(|member| (*member, None)).collect(),
            majority: nodes / 2 + 1,
        })
    }

    /// The highest index that this member has acknowledged.
    pub fn ack_of(&self, member: Member) -> Option<u64> {
        *self.acks.get(&member)?
    }

    pub fn on_ack(&mut self, member: Member, index: u64) {
        self.acks.insert(member, Some(index));
        self.acknowledged = self.acknowledged.max(Some(index));
        // A node holds what all its replicas do, since any one of them may speak for it in the next view.
        let mut by_node: BTreeMap<u32, Option<u64>> = BTreeMap::new();
        for (member, ack) in &self.acks {
            by_node.entry(member.node).and_modify(|least| *least = (*least).min(*ack)).or_insert(*ack);
        }
        let mut held = Vec::from_iter(by_node.into_values());
        held.sort_unstable();
        self.committed = self.committed.max(held.into_iter().nth_back(self.majority - 1).flatten());
    }
}
