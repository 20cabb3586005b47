//! Sets of nodes, which membership keeps as sorted lists.

use evensong_proto::ids::NodeId;

/// The nodes of both lists, sorted.
pub fn union(one: &[NodeId], other: &[NodeId]) -> Vec<NodeId> {
    let mut nodes = [one, other].concat();
    nodes.sort_unstable();
    nodes.dedup();
    nodes
}

/// The `nodes` that are not among the `others`, in their order.
pub fn without(nodes: &[NodeId], others: &[NodeId]) -> Vec<NodeId> {
    nodes.iter().copied().filter(|node| !others.contains(node)).collect()
}
