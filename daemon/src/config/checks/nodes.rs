//! Checks the names, ids and links of the nodes in the nodelist.

use std::net::IpAddr;

use crate::config::problem::Problems;
use crate::config::settings::nodes::{Node, LINKS_MAX};
use crate::config::text::quote::quoted;

/// Checks each node, and compares it with the other nodes.
pub fn check(nodes: &[Node], problems: &mut Problems) {
    for (n, node) in nodes.iter().enumerate() {
        if node.addresses.iter().all(Option::is_none) {
            problems
                .error(&node.at, "nodelist.node", format!("{} has no address on any link", node.label()))
                .hint("add ring0_addr");
        }
        check_name(node, &nodes[..n], problems);
        check_id(node, &nodes[..n], problems);
    }
    links(nodes, problems);
}

fn check_id(node: &Node, earlier: &[Node], problems: &mut Problems) {
    let Some((id, at)) = node.id() else { return };
    let is_duplicate = |other: &&Node| other.id().is_some_and(|(other, _)| other == id);
    if let Some(duplicate) = earlier.iter().find(is_duplicate) {
        let text = format!("{} and {} (line {}) both have id {id}", node.label(), duplicate.label(), duplicate.at.line);
        problems.error(at, "nodelist.node.nodeid", text);
    }
}

fn check_name(node: &Node, earlier: &[Node], problems: &mut Problems) {
    let Some(name) = &node.name else { return };
    let is_duplicate = |other: &&Node| other.name.as_ref().is_some_and(|other| other.eq_ignore_ascii_case(name));
    if let Some(duplicate) = earlier.iter().find(is_duplicate) {
        let text = format!("duplicate name {}: the node on line {} has it too", quoted(name), duplicate.at.line);
        problems.flaw(&node.at, "nodelist.node.name", text).hint("each host finds its entry by name");
    }
    if name.contains([' ', '\t']) && !name.contains('#') {
        let text = format!("{} contains white space, so it matches no host name", quoted(name));
        problems.warning(&node.at, "nodelist.node.name", text);
    }
}

fn links(nodes: &[Node], problems: &mut Problems) {
    let used: Vec<usize> =
        (0..LINKS_MAX).filter(|link| nodes.iter().any(|node| node.addresses[*link].is_some())).collect();
    for node in nodes {
        let has_any_address = node.addresses.iter().any(Option::is_some);
        for link in used.iter().filter(|link| has_any_address && node.addresses[**link].is_none()) {
            let text = format!("{} has no address on link {link}, which other nodes use", node.label());
            problems.error(&node.at, "nodelist.node", text).hint(format!("add ring{link}_addr"));
        }
        if used.len() > 1 && node.name.is_none() {
            let text = format!("{} needs a name when multiple links are configured", node.label());
            problems.error(&node.at, "nodelist.node.name", text);
        }
    }
    for link in used {
        let known = |node: &Node| {
            let (text, at) = node.addresses[link].as_ref()?;
            Some((text.parse::<IpAddr>().ok()?, at.clone()))
        };
        let mut addresses = nodes.iter().filter_map(known);
        let Some((first, _)) = addresses.next() else { continue };
        for (address, at) in addresses.filter(|(address, _)| address.is_ipv4() != first.is_ipv4()) {
            let text = format!("link {link} mixes IPv4 and IPv6: {address} here, {first} before");
            problems.error(&at, &format!("nodelist.node.ring{link}_addr"), text);
        }
    }
}
