//! Runs the checks of a file that is not a legacy file, in the order in which they depend on each other.

use evensong_proto::ids::NodeId;

use crate::config::host::Host;
use crate::config::keys::tree::Tree;
use crate::config::problem::Problems;
use crate::config::settings::nodes::Node;
use crate::config::settings::system::EvensongSection;
use crate::config::settings::{network, totem};
use crate::net::TransportKind;

/// Checks the `totem` section and the nodelist, and returns the id of the local node.
pub fn check(
    tree: &Tree,
    nodes: &mut [Node],
    own: &EvensongSection,
    host: &Host,
    problems: &mut Problems,
) -> Option<NodeId> {
    let root = &tree.root;
    if root.entries.is_empty() && root.sections.is_empty() {
        if !problems.rejected() {
            problems
                .error(&root.at, "", "the file is empty or has only comments")
                .hint("see corosync.conf(5); without a file the daemon runs a single node");
        }
        return None;
    }
    if nodes.is_empty() && own.single_node {
        let mut timers = Problems::default();
        super::ring::check(root, 1, &mut timers);
        problems.append_tolerated(timers);
        return Some(NodeId(own.node_id));
    }
    if let Some(entry) = root.last("evensong", "nodeid") {
        problems.warning(&entry.at, "evensong.nodeid", "ignored: it applies only to single_node without a nodelist");
    }
    super::totem::check(root, nodes, problems);
    super::legacy::check_redundancy(root, problems);
    if nodes.is_empty() {
        problems.error(&root.at, "nodelist", "the file lists no nodes").hint(
            "list every node in nodelist { node { } }, or set evensong { single_node: \
             yes } for a standalone node",
        );
        return None;
    }
    if let Some(entry) = root.last("evensong", "single_node").filter(|_| own.single_node && nodes.len() > 1) {
        let text = format!("the nodelist has {} nodes", nodes.len());
        problems.error(&entry.at, "evensong.single_node", text);
    }
    let clear = totem::clears_high_bit(root);
    if totem::transport(root) != TransportKind::Knet {
        network::derive_ids(nodes, clear, host, problems);
    }
    let local = super::nodes::check(nodes, root.last("evensong", "local_node"), host, problems)?;
    super::addresses::check(root, nodes, local, host, problems);
    let node = &nodes[local];
    let id = node.effective_id(clear).map(NodeId);
    // Report only a missing address here. An address from which no id can be derived has already been reported.
    if id.is_none() && node.addresses[0].is_none() {
        let text = format!("{} has no nodeid, and no ring0_addr to derive one from", node.label());
        problems.error(&node.at, "nodelist.node.nodeid", text);
    }
    id
}
