//! The two lists of corosync's gather, which forms every ring that a node without fast membership takes part in.
//!
//! `proc` has the nodes that take part, and `failed` those that are left out. Both only grow until a ring is installed, so
//! the gather converges (Amir et al., 1995). A node that has not sent the same lists within the consensus timeout has failed.

use std::collections::BTreeSet;

use evensong_proto::ids::{NodeId, NODES_MAX};

use crate::wire::join::Join;

/// What a join has meant for the lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum News {
    /// It had nothing that they lack.
    None,
    /// A foreign node has marked others failed, which only a member of the old ring may do.
    Disagreement,
    Growth,
}

/// This node's lists, and the nodes that have sent the same ones.
#[derive(Debug, Default)]
pub struct Lists {
    proc: BTreeSet<NodeId>,
    failed: BTreeSet<NodeId>,
    agreeing: BTreeSet<NodeId>,
}

impl Lists {
    /// The lists that follow a ring of these members.
    pub fn new(members: impl IntoIterator<Item = NodeId>) -> Lists {
        Lists { proc: members.into_iter().collect(), ..Lists::default() }
    }

    /// The proposed members, sorted.
    pub fn proposed(&self) -> Vec<NodeId> {
        self.proc.difference(&self.failed).copied().collect()
    }

    /// The proposed members that have not agreed.
    pub fn awaited(&self, me: NodeId) -> impl Iterator<Item = NodeId> + '_ {
        self.proc.difference(&self.failed).copied().filter(move |node| *node != me && !self.agreeing.contains(node))
    }

    /// `proc` and `failed`, for a join.
    pub fn to_vecs(&self) -> (Vec<NodeId>, Vec<NodeId>) {
        (self.proc.iter().copied().collect(), self.failed.iter().copied().collect())
    }

    /// All must agree again.
    pub fn forget_agreement(&mut self) {
        self.agreeing.clear();
    }

    /// Adds the sender of a frame of another ring. Returns whether it is new.
    pub fn add(&mut self, node: NodeId) -> bool {
        grow(&mut self.proc, &[node])
    }

    /// Marks the nodes failed that have not agreed. Returns whether there were any.
    pub fn fail_awaited(&mut self, me: NodeId) -> bool {
        let awaited = Vec::from_iter(self.awaited(me));
        grow(&mut self.failed, &awaited)
    }

    /// Adds what is new in a join. This node comes from the ring of these `members`.
    pub fn merge(&mut self, join: &Join, me: NodeId, members: &[NodeId]) -> News {
        if self.failed.contains(&join.from) {
            return News::None;
        }
        let has_more_nodes = grow(&mut self.proc, &join.proc);
        let has_more_marks = match join.failed.contains(&me) {
            true => grow(&mut self.failed, &[join.from]),
            false => members.contains(&join.from) && grow(&mut self.failed, &join.failed),
        };
        if has_more_nodes || has_more_marks {
            News::Growth
        } else if join.failed.iter().all(|node| self.failed.contains(node)) {
            News::None
        } else {
            self.agreeing.remove(&join.from);
            News::Disagreement
        }
    }

    /// Counts the agreement of a join that has been merged. A list may name a node twice.
    pub fn count(&mut self, join: &Join) {
        let equals = |ours: &BTreeSet<NodeId>, theirs: &[NodeId]| {
            ours.iter().eq(theirs) || theirs.len() >= ours.len() && *ours == theirs.iter().copied().collect()
        };
        if !join.leaves && equals(&self.proc, &join.proc) && equals(&self.failed, &join.failed) {
            self.agreeing.extend(self.proc.get(&join.from));
        }
    }
}

/// Adds nodes to a list, as far as a join has room for them. Returns whether any was new.
fn grow(list: &mut BTreeSet<NodeId>, nodes: &[NodeId]) -> bool {
    let before = list.len();
    if !list.iter().eq(nodes) {
        for node in nodes.iter().filter(|node| **node != NodeId(0)) {
            list.extend((list.len() < NODES_MAX).then_some(node));
        }
    }
    list.len() > before
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(ids: &[u32]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    /// Gives node 1, which comes from the ring of 1, 2 and 3, these joins.
    fn after(joins: &[(u32, &[u32], &[u32])]) -> Lists {
        let members = nodes(&[1, 2, 3]);
        let mut lists = Lists::new(members.clone());
        for &(from, proc, failed) in joins {
            let join =
                Join { from: NodeId(from), leaves: false, proc: nodes(proc), failed: nodes(failed), ring_seq: 8 };
            lists.merge(&join, NodeId(1), &members);
            lists.count(&join);
        }
        lists
    }

    #[test]
    fn a_failure_mark_outlives_its_cause() {
        let lists = after(&[(2, &[1, 2, 3], &[3]), (2, &[1, 2, 3], &[]), (3, &[1, 2, 3], &[])]);
        assert_eq!(lists.proposed(), nodes(&[1, 2]));
    }

    #[test]
    fn only_a_member_can_mark_another_node() {
        assert_eq!(after(&[(4, &[3, 4], &[3])]).proposed(), nodes(&[1, 2, 3, 4]));
    }

    #[test]
    fn a_node_that_marks_this_one_is_marked_and_then_ignored() {
        assert_eq!(after(&[(2, &[1, 2, 3], &[1, 3]), (2, &[1, 2, 3, 4], &[3])]).proposed(), nodes(&[1, 3]));
    }

    #[test]
    fn the_same_lists_agree_in_any_order_and_other_nodes_fail() {
        let mut lists = after(&[(2, &[3, 1, 2], &[]), (3, &[1, 3, 3], &[])]);
        assert!(lists.fail_awaited(NodeId(1)));
        assert_eq!(lists.proposed(), nodes(&[1, 2]));
    }

    #[test]
    fn forged_joins_cannot_overfill_a_list() {
        let [first, second] = [0, 384].map(|start| Vec::from_iter(start..start + 384));
        let (proc, failed) = after(&[(2, &first, &second), (2, &second, &[999])]).to_vecs();
        assert_eq!((proc.len(), failed.len(), proc[0]), (NODES_MAX, NODES_MAX, NodeId(1)));
    }
}
