//! Counts the promises and acknowledgements of one view, and so decides when the view is established and how much of
//! its log is committed.
//!
//! Both take a majority of the *nodes*, in each of the view's sets. There is one set, unless the view changes the
//! cluster's nodes (see `model::nodes`).

use std::collections::{BTreeMap, BTreeSet};

use super::view::View;
use crate::replica::model::nodes::NodeSets;
use crate::Member;

/// An index for each node; `None` for a node that has nothing to count.
type ByNode = BTreeMap<u32, Option<u64>>;

#[derive(Debug)]
pub struct Tally {
    /// The last set is the configured one. Once the view's first entry is committed, no other remains.
    sets: NodeSets,
    /// The highest acknowledgement of each member of the group, including those that have not reported.
    acks: BTreeMap<Member, Option<u64>>,
    /// The members that count for their nodes.
    counted: Vec<Member>,
    /// This replica, and the index up to which it holds the log. That counts before its acknowledgement comes back.
    own: Option<(Member, u64)>,
    acknowledged: Option<u64>,
    committed: Option<u64>,
    /// The participants that have sent anything in this view, until it is established.
    promised: BTreeSet<Member>,
    is_established: bool,
}

impl Tally {
    pub fn new(view: &View) -> Tally {
        Tally {
            sets: view.first_sets().clone(),
            acks: view.members().iter().map(|member| (*member, None)).collect(),
            counted: view.members().iter().copied().filter(|member| view.counts(*member)).collect(),
            own: None,
            acknowledged: None,
            committed: None,
            promised: BTreeSet::new(),
            is_established: !view.needs_promises(),
        }
    }

    /// Counts an acknowledgement. A note may have overtaken it, so it never lowers its member's index.
    pub fn on_ack(&mut self, member: Member, index: u64) {
        if self.ack_of(member) >= Some(index) {
            return;
        }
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

    /// Raises `committed` to the highest index that more than half of the nodes hold.
    fn commit(&mut self) {
        let held = self.by_node(|member| self.held_by(member));
        let configured = self.sets.last().expect("a view has the configured set");
        let committed = configured.committed(&held);
        // Every acknowledgement covers the view's first entry. The earlier sets must commit only that one.
        if self.sets.len() > 1 {
            if !self.has_majority_of_each_set(&held) {
                return;
            }
            self.sets = NodeSets::from([configured.clone()]);
        }
        self.committed = self.committed.max(committed);
    }

    fn held_by(&self, member: Member) -> Option<u64> {
        match self.own {
            Some((me, index)) if me == member => Some(index),
            _ => self.ack_of(member),
        }
    }

    /// A node counts with the lowest index of its counted replicas, since any of them may represent it in the next view.
    fn by_node(&self, index_of: impl Fn(Member) -> Option<u64>) -> ByNode {
        let mut by_node = ByNode::new();
        for member in &self.counted {
            let index = index_of(*member);
            let least = by_node.entry(member.node).or_insert(index);
            *least = index.min(*least);
        }
        by_node
    }

    fn has_majority_of_each_set(&self, by_node: &ByNode) -> bool {
        self.sets.iter().all(|set| set.committed(by_node).is_some())
    }

    /// Whether the nodes whose replicas are all `selected` are a majority of each set.
    pub fn is_majority(&self, selected: impl Fn(Member) -> bool) -> bool {
        let by_node = self.by_node(|member| if selected(member) { Some(0) } else { None });
        self.has_majority_of_each_set(&by_node)
    }

    /// Counts any message that a participant has sent in this view as its promise.
    pub fn on_promise(&mut self, member: Member) {
        if self.is_established {
            return;
        }
        self.promised.insert(member);
        self.is_established = self.is_majority(|member| self.promised.contains(&member));
    }

    /// Whether enough nodes have promised the view's epoch, so that no other view can have the same one.
    pub fn is_established(&self) -> bool {
        self.is_established
    }

    /// The highest index that a majority of the nodes holds.
    pub fn committed(&self) -> Option<u64> {
        self.committed
    }

    /// The highest index that any member has acknowledged.
    pub fn acknowledged(&self) -> Option<u64> {
        self.acknowledged
    }

    /// The highest index that this member has acknowledged.
    pub fn ack_of(&self, member: Member) -> Option<u64> {
        *self.acks.get(&member)?
    }

    /// The sets of a log that has entries of this view.
    pub fn sets(&self) -> &NodeSets {
        &self.sets
    }

    /// The members for which the entry with this index waits: for their promises, or else for their acknowledgements.
    pub fn awaited(&self, index: u64) -> Vec<Member> {
        let members = self.counted.iter().copied();
        if !self.is_established {
            return members.filter(|member| !self.promised.contains(member)).collect();
        }
        members.filter(|member| self.ack_of(*member) < Some(index)).collect()
    }
}
