//! Determines the ids of the nodes in the nodelist.

use std::net::{IpAddr, Ipv4Addr};

use evensong_proto::ids::NodeId;

use super::nodes::Node;
use super::totem;
use crate::config::host::Host;
use crate::config::keys::tree::Section;
use crate::config::problem::Problems;
use crate::net::{IpVersion, TransportKind};

/// Returns the id of each node, in the order of the nodelist. With udp and udpu, a node without a `nodeid` gets the id
/// that is derived from its address. An id is `None` only in a file that is rejected.
pub fn assign(root: &Section, nodes: &mut [Node], host: &Host, problems: &mut Problems) -> Vec<Option<NodeId>> {
    if totem::transport(root) != TransportKind::Knet {
        derive_missing(root, nodes, host, problems);
    }
    nodes.iter().map(|node| id_or_guess(root, node)).collect()
}

/// Replaces each unknown id with a placeholder, so that its node still counts in the checks.
pub fn with_placeholders(ids: &[Option<NodeId>]) -> Vec<NodeId> {
    let placeholder = |index: usize| NodeId(u32::MAX - index as u32);
    ids.iter().enumerate().map(|(index, id)| id.unwrap_or(placeholder(index))).collect()
}

/// The node id that is derived from an address.
pub fn from_address(root: &Section, address: Ipv4Addr) -> NodeId {
    let id = u32::from(address);
    if totem::clears_high_bit(root) {
        return NodeId(id & 0x7fff_ffff);
    }
    NodeId(id)
}

/// Gives each node without a `nodeid` the id that is derived from its IPv4 address on link 0.
fn derive_missing(root: &Section, nodes: &mut [Node], host: &Host, problems: &mut Problems) {
    let mut names: Vec<String> = nodes.iter().filter_map(Node::id_source).map(|(name, _)| name).collect();
    names.retain(|name| name.parse::<IpAddr>().is_err());
    let lookups = host.resolve_needed(&names, |_| false);

    for node in nodes {
        let Some((name, at)) = node.id_source() else { continue };
        let addresses = match name.parse() {
            Ok(literal) => vec![literal],
            Err(_) => lookups.get(&name).cloned().unwrap_or_default(),
        };
        if let Some(IpAddr::V4(address)) = IpVersion::V4.choose(&addresses) {
            node.derived_id = Some((from_address(root, address).0, at));
            continue;
        }
        let cause = match lookups.failure(&name) {
            Some(reason) => format!("cannot be resolved to derive one: {reason}"),
            None => "has no IPv4 address to derive one from".to_owned(),
        };
        let text = format!("{} has no nodeid, and {name} {cause}", node.label());
        problems.error(&node.at, "nodelist.node.nodeid", text).hint("set nodeid");
    }
}

/// The node's id. If `nodeid` is invalid, or is missing with knet, the file is rejected. A literal IPv4 address then
/// stands in for the id, so that the same run can report the problems that depend on the local node.
fn id_or_guess(root: &Section, node: &Node) -> Option<NodeId> {
    if let Some((id, _)) = node.id() {
        return Some(NodeId(id));
    }
    let (address, _) = node.addresses[0].as_ref()?;
    let address = address.parse().ok()?;
    Some(from_address(root, address))
}
