//! The `totem` section but for its timers (`ring`): version, transport, links, node ids.
//!
//! What is refused is what corosync 3.1.7 refuses (`corosync.conf(5)`).

use super::check::parse_int;
use super::interface::PORT;
use super::nodes::{Node, LINKS_MAX};
use super::parse::Section;
use super::problem::{Place, Problems, Severity};
use super::ring;
use crate::net::TransportKind;

/// Highest node id that the knet transport takes, plus one.
const KNET_ID_END: u32 = 65_536;

/// The transport that the file names, the default when it names none or a wrong one.
pub fn transport(root: &Section) -> TransportKind {
    match root.last("totem", "transport").map(|entry| entry.value.as_str()) {
        Some("udp") => TransportKind::Udp,
        Some("udpu") => TransportKind::Udpu,
        _ => TransportKind::Knet,
    }
}

/// Checks all of it.
pub fn check(root: &Section, nodes: &[Node], problems: &mut Problems) {
    version(root, problems);
    ring::check(root, nodes.len(), problems);
    interfaces(root, nodes, problems);
    node_ids(root, nodes, problems);
    for entry in root.all("totem").into_iter().flat_map(|section| &section.entries) {
        let why = match entry.key.as_str() {
            "nodeid" => "the node id is set in nodelist { node { } }",
            "threads" if transport(root) != TransportKind::Knet => "only the knet transport has send workers",
            _ => continue,
        };
        problems.warning(&entry.at, &format!("totem.{}", entry.key), "ignored").hint(why);
    }
}

/// The line to name when a value of `totem` is missing.
pub fn place(root: &Section) -> Place {
    root.all("totem").first().map_or_else(|| root.at.clone(), |section| section.at.clone())
}

fn version(root: &Section, problems: &mut Problems) {
    match root.last("totem", "version") {
        None => {
            problems.error(&place(root), "totem.version", "missing; it must be 2");
        }
        Some(entry) if parse_int(&entry.value) != Some(2) => {
            problems.error(&entry.at, "totem.version", format!("is {}; only version 2 is supported", entry.value));
        }
        Some(_) => {}
    }
}

fn interfaces(root: &Section, nodes: &[Node], problems: &mut Problems) {
    let transport = transport(root);
    for section in root.all("totem.interface") {
        let last = |key: &str| section.entries.iter().rfind(|entry| entry.key == key);
        let number = |key: &str| last(key).and_then(|entry| Some((parse_int(&entry.value)?, entry)));
        if let Some((link, entry)) = number("linknumber").filter(|(link, _)| (LINKS_MAX as i64..256).contains(link)) {
            let text = format!("links are numbered 0 to {}, not {link}", LINKS_MAX - 1);
            problems.error(&entry.at, "totem.interface.linknumber", text);
        }
        if let Some((_, entry)) = number("mcastport").filter(|(port, _)| *port == 0) {
            problems.warning(
                &entry.at,
                "totem.interface.mcastport",
                format!("0 selects the default, {PORT} + linknumber"),
            );
        }
        if let Some((ttl, entry)) = number("ttl").filter(|(ttl, _)| *ttl != 1 && transport != TransportKind::Udp) {
            let text = format!("{ttl} can be set for the udp transport only");
            problems.error(&entry.at, "totem.interface.ttl", text);
        }
        let priority = number("knet_link_priority");
        if let Some((_, entry)) = priority.filter(|(number, _)| *number > 1 && transport != TransportKind::Knet) {
            let text = "can be set for the knet transport only";
            problems.error(&entry.at, "totem.interface.knet_link_priority", text);
        }
        if let Some(entry) = last("mcastaddr").filter(|_| transport == TransportKind::Udp) {
            if entry.value.parse::<std::net::IpAddr>().is_ok_and(|address| !address.is_multicast()) {
                let text = format!("{} is not a multicast address", entry.value);
                problems.error(&entry.at, "totem.interface.mcastaddr", text);
            }
        }
        if let Some(entry) = last("bindnetaddr").filter(|_| !nodes.is_empty()) {
            let text = "ignored: the nodelist addresses take precedence";
            problems.warning(&entry.at, "totem.interface.bindnetaddr", text);
        }
        for member in &section.sections {
            if member.name() == "member" {
                problems
                    .warning(&member.at, &member.path, "member lists are obsolete and ignored")
                    .hint("list the nodes in nodelist { node { } }");
            }
        }
    }
}

fn node_ids(root: &Section, nodes: &[Node], problems: &mut Problems) {
    let knet = transport(root) == TransportKind::Knet;
    for node in nodes {
        match &node.id {
            Some((id, at)) if knet && *id >= KNET_ID_END => {
                let text = format!("the knet transport needs ids below {KNET_ID_END}, not {id}");
                problems.error(at, "nodelist.node.nodeid", text);
            }
            None if node.id_is_wrong => {}
            None if knet => {
                problems.error(&node.at, "nodelist.node.nodeid", format!("missing for {}", node.label()));
            }
            None => {
                problems.add(
                    Severity::Info,
                    Some(&node.at),
                    "nodelist.node.nodeid",
                    format!("missing for {}; derived from ring0_addr", node.label()),
                );
            }
            Some(_) => {}
        }
    }
}
