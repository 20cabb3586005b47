//! Checks the `totem` section: version, transport, links and node ids. The module `ring` checks the timers.
//!
//! The errors that prevent a start are those for which corosync 3.1.7 refuses a file (`corosync.conf(5)`).

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use crate::config::keys::tree::Section;
use crate::config::keys::value::parse_int;
use crate::config::problem::{Problems, Severity};
use crate::config::settings::interface::{link_number, PORT};
use crate::config::settings::nodes::{IdSetting, Node, LINKS_MAX};
use crate::config::settings::totem::{place, transport};
use crate::net::TransportKind;

/// The knet transport needs node ids below this.
const KNET_ID_END: u32 = 65_536;

/// Checks the whole section, including the timers.
pub fn check(root: &Section, nodes: &[Node], problems: &mut Problems) {
    version(root, problems);
    super::ring::check(root, nodes.len(), problems);
    // With an invalid `transport`, these checks would apply knet's rules and report misleading errors.
    if root
        .last("totem", "transport")
        .is_none_or(|entry| entry.value == "knet" || transport(root) != TransportKind::Knet)
    {
        interfaces(root, nodes, problems);
        links(root, nodes, problems);
        node_ids(root, nodes, problems);
        other_transports(root, problems);
    }
    for entry in root.all("totem").into_iter().flat_map(|section| &section.entries) {
        let why = match entry.key.as_str() {
            "nodeid" if !nodes.is_empty() => "the node id is set in nodelist { node { } }",
            "threads" if transport(root) != TransportKind::Knet => "only the knet transport has send workers",
            _ => continue,
        };
        problems.warning(&entry.at, &format!("totem.{}", entry.key), "ignored").hint(why);
    }
}

fn version(root: &Section, problems: &mut Problems) {
    match root.last("totem", "version") {
        None => {
            problems.error(&place(root), "totem.version", "missing; it must be 2");
        }
        Some(entry) if entry.value.parse::<u32>().is_ok_and(|version| version != 2) => {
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
        if let Some((_, entry)) = number("ttl").filter(|(ttl, _)| *ttl == 0 && transport == TransportKind::Udp) {
            let severity = if nodes.len() == 1 { Severity::Info } else { Severity::Flaw };
            problems.add(severity, Some(&entry.at), "totem.interface.ttl", "with 0, multicasts do not leave this host");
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
            } else if entry.value.parse::<Ipv4Addr>().is_ok_and(|group| group.octets().starts_with(&[224, 0, 0])) {
                let text = "224.0.0.0/24 is reserved for network control traffic";
                problems.warning(&entry.at, "totem.interface.mcastaddr", text).hint("use a group in 239.0.0.0/8");
            }
        }
        if let Some(entry) = last("bindnetaddr").filter(|_| !nodes.is_empty()) {
            let text = "ignored: the nodelist addresses take precedence";
            problems.warning(&entry.at, "totem.interface.bindnetaddr", text);
        }
        for member in &section.sections {
            if member.name() == "member" && (!nodes.is_empty() || transport != TransportKind::Udpu) {
                problems
                    .warning(&member.at, &member.path, "ignored")
                    .hint("member lists apply only to udpu without a nodelist");
            }
        }
    }
}

/// Checks that each `interface` section configures a different link, and that the nodelist has addresses on that link.
fn links(root: &Section, nodes: &[Node], problems: &mut Problems) {
    let exists: [bool; LINKS_MAX] = std::array::from_fn(|link| nodes.iter().any(|node| node.addresses[link].is_some()));
    let mut seen = BTreeMap::new();
    for section in root.all("totem").into_iter().flat_map(|totem| totem.all("totem.interface")) {
        let link = link_number(section);
        if let Some(line) = seen.insert(link, section.at.line) {
            let text = format!("link {link} is already configured on line {line}; the last value of each key applies");
            problems.warning(&section.at, "totem.interface", text).hint("give each section its own linknumber");
        } else if exists.contains(&true) && usize::try_from(link).is_ok_and(|link| exists.get(link) == Some(&false)) {
            let at = section.get("linknumber").map_or(&section.at, |entry| &entry.at);
            let text = format!("link {link} does not exist: no node has ring{link}_addr");
            problems.flaw(at, "totem.interface.linknumber", text);
        }
    }
}

/// Warns about settings that the selected transport does not use.
fn other_transports(root: &Section, problems: &mut Problems) {
    let transport = transport(root);
    for section in root.all("totem").into_iter().chain(root.all("totem.interface")) {
        for entry in &section.entries {
            let owner = match entry.key.as_str() {
                "mcastaddr" | "broadcast" if transport != TransportKind::Udp => "udp",
                key if transport != TransportKind::Knet && (key.starts_with("knet_") || key == "link_mode") => "knet",
                _ => continue,
            };
            let text = format!("ignored: it applies only to the {owner} transport");
            problems.warning(&entry.at, &section.key_path(&entry.key), text);
        }
    }
}

/// Checks the `nodeid` keys against the transport: knet needs a small id for every node, whereas udp and udpu can
/// derive one.
fn node_ids(root: &Section, nodes: &[Node], problems: &mut Problems) {
    let key = "nodelist.node.nodeid";
    let is_knet = transport(root) == TransportKind::Knet;
    for node in nodes {
        match &node.id_setting {
            IdSetting::Valid(id, at) if is_knet && *id >= KNET_ID_END => {
                problems.error(at, key, format!("the knet transport needs ids below {KNET_ID_END}, not {id}"));
            }
            IdSetting::Valid(..) | IdSetting::Invalid => {}
            IdSetting::Zero(at) if is_knet => {
                problems.error(at, key, "0 is reserved; ids start at 1");
            }
            IdSetting::Zero(at) => {
                problems.flaw(at, key, "0 is reserved; the id is derived from ring0_addr instead");
            }
            IdSetting::Missing if is_knet => {
                problems.error(&node.at, key, format!("missing for {}", node.label_without_id()));
            }
            IdSetting::Missing => {
                let text = format!("missing for {}; derived from ring0_addr", node.label_without_id());
                problems.info(&node.at, key, text);
            }
        }
    }
}
