//! Finds the local node in the nodelist.

use std::net::IpAddr;

use super::nodes::Node;
use crate::config::host::Host;
use crate::config::keys::tree::{Entry, Section};
use crate::config::keys::value::is_address;
use crate::config::problem::{Problems, Severity};
use crate::config::text::quote::quoted;

/// Returns the index of the local node. Unless `evensong.local_node` names that node, the first of the tests below
/// that any node passes selects it. Only the last test asks the resolver.
pub fn find(root: &Section, nodes: &[Node], host: &Host, problems: &mut Problems) -> Option<usize> {
    if let Some(entry) = root.last("evensong", "local_node") {
        return named_by(entry, nodes, problems);
    }
    if let Some(index) = nodes.iter().position(|node| has_exact_host_name(node, host)) {
        return Some(index);
    }
    if let Some(index) = nodes.iter().position(|node| has_host_name(node, host)) {
        return Some(index);
    }
    if let Some(index) = by_address(nodes, host, problems) {
        return Some(index);
    }
    by_lookup(nodes, host, problems)
}

/// Finds the node that the `entry` for `evensong.local_node` names.
fn named_by(entry: &Entry, nodes: &[Node], problems: &mut Problems) -> Option<usize> {
    let is_named = |node: &Node| node.name.as_ref().is_some_and(|name| name.eq_ignore_ascii_case(&entry.value));
    let found = nodes.iter().position(is_named);
    if found.is_none() {
        let text = format!("no node is named {}", quoted(&entry.value));
        problems
            .error(&entry.at, "evensong.local_node", text)
            .hint("use a name of the nodelist; a change of this key takes a restart");
    }
    found
}

/// Whether the node's `name` or `ring0_addr` is the exact host name.
fn has_exact_host_name(node: &Node, host: &Host) -> bool {
    let by_name = node.name.as_ref().is_some_and(|name| name.eq_ignore_ascii_case(host.name()));
    let by_link_0 = node.addresses[0].as_ref().is_some_and(|(name, _)| name.eq_ignore_ascii_case(host.name()));
    by_name || by_link_0
}

/// Whether the node's `name` is the host name, apart from the domain.
fn has_host_name(node: &Node, host: &Host) -> bool {
    node.name.as_ref().is_some_and(|name| host.is_called(name))
}

/// Finds the first node with a `ringN_addr` that is an address or the name of this host.
fn by_address(nodes: &[Node], host: &Host, problems: &mut Problems) -> Option<usize> {
    let is_this_host = |text: &String| host.is_called(text) || text.parse().is_ok_and(|address| host.has(address));
    let mut matches = nodes.iter().enumerate().filter(|(_, node)| node.hosts().any(is_this_host));
    let (index, first) = matches.next()?;
    if let Some((_, second)) = matches.next() {
        // The checks report two nodes that have the same addresses.
        if first.hosts().ne(second.hosts()) {
            let text = format!("{} and {} both match this host; using the first", first.label(), second.label());
            problems.warning(&second.at, "nodelist.node", text).hint(format!("name the local node {}", host.name()));
        }
    }
    Some(index)
}

/// Finds the first node whose `name` or `ringN_addr` resolves to an address of this host, and reports an error if there
/// is no such node.
fn by_lookup(nodes: &[Node], host: &Host, problems: &mut Problems) -> Option<usize> {
    let mut names: Vec<String> = nodes.iter().flat_map(Node::hosts).cloned().collect();
    names.extend(nodes.iter().filter_map(|node| node.name.clone()));
    names.retain(|name| name.parse::<IpAddr>().is_err() && is_address(name));
    names.dedup();
    let lookups = host.resolve_needed(&names, |found| found.addresses().any(|address| host.has(*address)));

    let is_this_host = |name: &String| lookups.get(name).into_iter().flatten().any(|address| host.has(*address));
    let found = nodes.iter().position(|node| node.name.iter().chain(node.hosts()).any(is_this_host));
    if found.is_none() {
        let at = nodes.first().map(|node| &node.at);
        let text =
            format!("no node matches this host, which has name {} and addresses {}", host.name(), host.address_list());
        problems.add(Severity::Error, at, "nodelist", text).hint(lookups.failures().unwrap_or_default());
    }
    found
}
