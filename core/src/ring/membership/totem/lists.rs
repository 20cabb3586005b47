//! The two lists of a join, and corosync's rule for merging them.
//!
//! `proc` lists the nodes that take part in the gather, and `failed` those of them that are left out of the ring. In
//! corosync's gather both lists only grow until a ring is installed, which is why it converges (Amir et al., 1995).

use evensong_proto::ids::{NodeId, NODES_MAX};

/// The effect of a received join on this node's lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum News {
    /// The join added nothing.
    None,
    /// The join lists failed nodes that this node did not adopt: only the members of this node's old ring may mark
    /// others failed.
    Disagreement,
    /// At least one list has grown.
    Growth,
}

/// The `proc` and `failed` lists, both sorted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lists {
    proc: Vec<NodeId>,
    failed: Vec<NodeId>,
}

impl Lists {
    /// The given lists need not be sorted.
    pub fn new(proc: &[NodeId], failed: &[NodeId]) -> Lists {
        let mut lists = Lists::default();
        grow(&mut lists.proc, proc);
        grow(&mut lists.failed, failed);
        lists
    }

    pub fn into_parts(self) -> (Vec<NodeId>, Vec<NodeId>) {
        (self.proc, self.failed)
    }

    /// The proposed members, sorted.
    pub fn proposed(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.proc.iter().copied().filter(|node| self.failed.binary_search(node).is_err())
    }

    /// The nodes that are marked failed, sorted.
    pub fn failed(&self) -> &[NodeId] {
        &self.failed
    }

    /// Whether every node that `other` marks failed is marked here too.
    pub fn has_marks_of(&self, other: &Lists) -> bool {
        other.failed.iter().all(|node| self.failed.binary_search(node).is_ok())
    }

    /// Adds nodes that take part. Returns whether any is new.
    pub fn add(&mut self, nodes: &[NodeId]) -> bool {
        grow(&mut self.proc, nodes)
    }

    /// Marks nodes failed, if they take part. Returns whether any mark is new.
    pub fn fail(&mut self, nodes: &[NodeId]) -> bool {
        let known = Vec::from_iter(nodes.iter().copied().filter(|node| self.proc.binary_search(node).is_ok()));
        grow(&mut self.failed, &known)
    }

    /// Merges the lists of a join that the node `from` has sent. `members` is the ring that this node comes from. A
    /// sender that is already marked failed is ignored. A sender that marks this node failed is itself marked failed,
    /// and none of its marks is adopted.
    pub fn merge(&mut self, from: NodeId, theirs: &Lists, me: NodeId, members: &[NodeId]) -> News {
        if self.failed.contains(&from) {
            return News::None;
        }

        let has_more_nodes = self.add(&theirs.proc);
        let has_more_marks = if theirs.failed.contains(&me) {
            self.fail(&[from])
        } else if members.contains(&from) {
            self.fail(&theirs.failed)
        } else {
            false
        };

        if has_more_nodes || has_more_marks {
            News::Growth
        } else if self.has_marks_of(theirs) {
            News::None
        } else {
            News::Disagreement
        }
    }
}

/// Adds nodes to a sorted list until it has `NODES_MAX` entries, the most that a join message can carry. Node id 0 is
/// skipped. Returns whether the list has grown.
fn grow(list: &mut Vec<NodeId>, nodes: &[NodeId]) -> bool {
    let before = list.len();
    for node in nodes.iter().filter(|node| **node != NodeId(0)) {
        let Err(at) = list.binary_search(node) else { continue };
        if list.len() < NODES_MAX {
            list.insert(at, *node);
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

    /// Feeds joins (sender, proc, failed) to node 1, which comes from the ring of 1, 2 and 3. Returns its proposal.
    fn proposal(joins: &[(u32, &[u32], &[u32])]) -> Vec<NodeId> {
        let members = nodes(&[1, 2, 3]);
        let mut lists = Lists::new(&members, &[]);
        for &(from, proc, failed) in joins {
            lists.merge(NodeId(from), &Lists::new(&nodes(proc), &nodes(failed)), NodeId(1), &members);
        }
        lists.proposed().collect()
    }

    #[test]
    fn a_failure_mark_stays_although_later_joins_omit_it() {
        assert_eq!(proposal(&[(2, &[3, 1, 2], &[3]), (2, &[1, 2, 3], &[]), (3, &[1, 2, 3], &[])]), nodes(&[1, 2]));
    }

    #[test]
    fn only_a_member_can_mark_another_node() {
        assert_eq!(proposal(&[(4, &[3, 4], &[3])]), nodes(&[1, 2, 3, 4]));
    }

    #[test]
    fn a_node_that_marks_this_one_is_marked_and_then_ignored() {
        assert_eq!(proposal(&[(2, &[1, 2, 3], &[1, 3]), (2, &[1, 2, 3, 4], &[3])]), nodes(&[1, 3]));
    }

    #[test]
    fn forged_joins_cannot_overfill_a_list_or_displace_this_node() {
        let [first, second] = [0, 384].map(|start| Vec::from_iter(start..start + 384));
        let members = proposal(&[(2, &first, &second), (2, &second, &[999])]);
        assert_eq!((members.len(), members[0]), (NODES_MAX, NodeId(1)));
    }
}
