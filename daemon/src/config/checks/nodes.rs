//! Checks the nodelist, and finds the local node in it.

use std::net::IpAddr;

use crate::config::host::Host;
use crate::config::keys::tree::Entry;
use crate::config::keys::value::is_address;
use crate::config::problem::{Problems, Severity};
use crate::config::settings::nodes::{Node, LINKS_MAX};
use crate::config::text::quote::quoted;

/// Checks the nodelist, and returns the index of the local node. `chosen` is the entry `evensong.local_node`.
pub fn check(nodes: &[Node], chosen: Option<&Entry>, host: &Host, problems: &mut Problems) -> Option<usize> {
    for (n, node) in nodes.iter().enumerate() {
        if node.addresses.iter().all(Option::is_none) {
            problems
                .error(&node.at, "nodelist.node", format!("{} has no address on any link", node.label()))
                .hint("add ring0_addr");
        }
        check_name(node, &nodes[..n], problems);
        if let Some((id, at)) = &node.id {
            let duplicate = nodes[..n].iter().find(|other| other.id.as_ref().is_some_and(|(other, _)| other == id));
            if let Some(duplicate) = duplicate {
                let text = format!(
                    "{} and {} (line {}) both have id {id}",
                    node.label(),
                    duplicate.label(),
                    duplicate.at.line
                );
                problems.error(at, "nodelist.node.nodeid", text);
            }
        }
    }
    links(nodes, problems);
    match chosen {
        Some(entry) => by_name(nodes, entry, problems),
        None => local(nodes, host, problems),
    }
}

/// The node that `evensong.local_node` names.
fn by_name(nodes: &[Node], entry: &Entry, problems: &mut Problems) -> Option<usize> {
    let found =
        nodes.iter().position(|node| node.name.as_ref().is_some_and(|it| it.eq_ignore_ascii_case(&entry.value)));
    if found.is_none() {
        let text = format!("no node is named {}", quoted(&entry.value));
        problems.error(&entry.at, "evensong.local_node", text).hint("use a name of the nodelist");
    }
    found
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

/// Finds the local node by the first of these tests that a node passes: its `name` or `ring0_addr` is the exact host
/// name; its `name` is the host name apart from the domain; one of its `ringN_addr` values is an address or the name of
/// this host; its `name` or one of those values resolves to an address of this host.
fn local(nodes: &[Node], host: &Host, problems: &mut Problems) -> Option<usize> {
    let is_host_name = |name: Option<&String>| name.is_some_and(|name| name.eq_ignore_ascii_case(host.name()));
    let exact_name = |node: &Node| {
        is_host_name(node.name.as_ref()) || is_host_name(node.addresses[0].as_ref().map(|(address, _)| address))
    };
    let same_name = |node: &Node| node.name.as_ref().is_some_and(|name| host.is_called(name));
    let texts = |node: &Node| node.addresses.iter().flatten().map(|(text, _)| text.clone()).collect::<Vec<_>>();
    let by_address =
        |node: &Node| texts(node).iter().any(|text| host.is_called(text) || text.parse().is_ok_and(|a| host.has(a)));
    let found = nodes.iter().position(exact_name).or_else(|| nodes.iter().position(same_name));
    let mut matches = nodes.iter().filter(|node| found.is_none() && by_address(node));
    if let Some((first, second)) = matches.next().zip(matches.next()).filter(|(a, b)| texts(a) != texts(b)) {
        let text = format!("{} and {} both match this host; using the first", first.label(), second.label());
        problems.warning(&second.at, "nodelist.node", text).hint(format!("name the local node {}", host.name()));
    }
    let found = found.or_else(|| nodes.iter().position(by_address));
    if found.is_some() || nodes.is_empty() {
        return found;
    }
    let mut names: Vec<String> =
        nodes.iter().flat_map(texts).chain(nodes.iter().filter_map(|n| n.name.clone())).collect();
    names.retain(|name| name.parse::<IpAddr>().is_err() && is_address(name));
    names.dedup();
    let resolved = host.resolve_needed(&names, |found| found.addresses().any(|address| host.has(*address)));
    let by_lookup = |node: &Node| {
        let own = node.name.iter().chain(node.addresses.iter().flatten().map(|(text, _)| text));
        own.flat_map(|name| resolved.get(name)).flatten().any(|address| host.has(*address))
    };
    let found = nodes.iter().position(by_lookup);
    if found.is_none() {
        let problem = problems.add(
            Severity::Error,
            nodes.first().map(|node| &node.at),
            "nodelist",
            format!("no node matches this host, which has name {} and addresses {}", host.name(), host.address_list()),
        );
        problem.hint(resolved.failures().unwrap_or_default());
    }
    found
}
