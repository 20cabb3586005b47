//! Checks what a reload may change, by corosync's rules.
//!
//! Some keys ([`FIXED`]) keep their active value and cause a warning, while the rest of the file is applied. Two
//! changes reject the whole file: a new id for the local node, and a new address for an existing node id.
//! `legacy::check` also rejects adding or removing the nodelist.
//!
//! Throughout this module, `before` holds the cmap keys of the active configuration.

pub mod legacy;

use std::net::{IpAddr, Ipv4Addr};

use evensong_core::map::Map;
use evensong_proto::ids::NodeId;
use evensong_proto::Value;

use crate::config::host::Host;
use crate::config::keys::tree::{Entry, Section};
use crate::config::problem::{Concern, Problems, Severity};
use crate::config::settings::interface::{self, Interface};
use crate::config::settings::map::{value, Keys};
use crate::config::settings::nodes::{Node, LINKS_MAX};
use crate::config::settings::{network, totem};
use crate::net::{derived_group, TransportKind};

/// The keys that only a restart can change, by section.
const FIXED: [(&str, &[&str]); 4] = [
    ("totem", &["threads", "ip_version", "ip_dscp", "link_mode", "netmtu", "transport", "cluster_name"]),
    ("quorum", &["provider"]),
    (
        "system",
        &["move_to_root_cgroup", "allow_knet_handle_fallback", "sched_rr", "priority", "qb_ipc_type", "state_dir"],
    ),
    (
        "evensong",
        &[
            "ipc_ring_size",
            "ipc_clients_max",
            "ipc_memory_max",
            "ipc_socket_mode",
            "foreign_ipc",
            "openais_cpg_flow_control",
            "reader_timeout_ms",
            "replica_timeout_ms",
            "reader_backlog_soft",
            "reader_backlog_max",
            "spin_us",
            "offload",
            "rt",
            "lock_memory",
            "sa_forum",
            "local_node",
        ],
    ),
];
/// The keys of `quorum` that the votequorum service reads only at the start. As in corosync, cmap shows their new
/// values.
const READ_AT_START: [&str; 7] = [
    "wait_for_all",
    "last_man_standing",
    "last_man_standing_window",
    "auto_tie_breaker",
    "auto_tie_breaker_node",
    "allow_downscale",
    "expected_votes_tracking",
];
/// The keys of link 0 that only a restart can change with udp and udpu.
const FIXED_LINK: [&str; 4] = ["broadcast", "mcastaddr", "mcastport", "ttl"];

/// The cmap keys of the active configuration and of the members, which a reload is checked against.
pub fn active_keys(map: &Map) -> Keys {
    let sections = ["totem.", "nodelist.", "quorum.", "system.", "evensong.", "runtime.members."];
    let keys = sections.iter().flat_map(|prefix| map.iter(prefix));
    keys.map(|(key, value)| (key.to_owned(), value.clone())).collect()
}

/// Restores the active value of each key that a reload cannot change, and warns if the file has a different one.
pub fn keep_fixed(root: &mut Section, before: &Keys, problems: &mut Problems) {
    for (section, keys) in FIXED {
        for key in keys {
            let entry = root.last(section, key).cloned();
            keep(root, section, entry, &format!("{section}.{key}"), before, problems);
        }
    }
    if totem::transport(root) == TransportKind::Knet {
        keep_ports(root, before, problems);
    } else {
        for key in FIXED_LINK {
            let (entry, path) = (network::interface(root, key).cloned(), format!("totem.interface.0.{key}"));
            let new = entry.as_ref().and_then(|entry| value("totem.interface", entry));
            let old = before.get(&path).cloned();
            let default = default_value(root, key, old.as_ref().or(new.as_ref()));
            // Port 0 also selects the default.
            let effective = |value: Option<Value>| value.filter(|value| *value != Value::U16(0)).or(default.clone());
            if effective(old) != effective(new) {
                keep(root, "totem.interface", entry, &path, before, problems);
            }
        }
    }
}

/// Warns about each changed key that the votequorum service will not read before a restart.
pub fn check_quorum(root: &Section, before: &Keys, problems: &mut Problems) {
    for key in READ_AT_START {
        let (entry, path) = (root.last("quorum", key), format!("quorum.{key}"));
        if entry.and_then(|entry| value("quorum", entry)).as_ref() != before.get(&path) {
            let at = entry.map_or(&root.at, |entry| &entry.at);
            problems.warning(at, &path, "a change takes effect only after a restart").concern(Concern::NotApplied);
        }
    }
}

/// Keeps the id of a current member if it was derived from a host name, even if that name's address has changed.
pub fn keep_derived_ids(root: &Section, nodes: &mut [Node], before: &Keys) {
    if totem::transport(root) == TransportKind::Knet {
        return;
    }
    let text = |key: &str| before.get(key).and_then(Value::as_text);
    for node in nodes.iter_mut().filter(|node| node.id.is_none() && !node.id_is_wrong) {
        let Some((name, at)) = node.addresses[0].as_ref().filter(|(name, _)| name.parse::<IpAddr>().is_err()) else {
            continue;
        };
        let old = before.keys().find_map(|key| key.strip_suffix(".ring0_addr").filter(|_| text(key) == Some(name)));
        let Some(Value::U32(id)) = old.and_then(|old| before.get(&format!("{old}.nodeid"))) else { continue };
        if text(&format!("runtime.members.{id}.status")) == Some("joined") {
            node.id = Some((*id, at.clone()));
        }
    }
}

/// Keeps the port of each knet link that exists before and after the reload.
fn keep_ports(root: &mut Section, before: &Keys, problems: &mut Problems) {
    let active = |link: u8, key: &str| before.get(&format!("totem.interface.{link}.{key}"));
    for link in 0..LINKS_MAX as u8 {
        let address = format!("ring{link}_addr");
        let stays = before.contains_key(&format!("nodelist.node.0.{address}"))
            && root.last("nodelist.node", &address).is_some();
        let port = match active(link, "mcastport") {
            Some(Value::U16(port @ 1..)) => *port,
            _ => {
                interface::default_port(link, |link| active(link, "broadcast").and_then(Value::as_text) == Some("yes"))
            }
        };
        if !stays || port == interface::port(root, link) {
            continue;
        }
        let at = Interface::new(root, link).get("mcastport").map_or(&root.at, |entry| &entry.at).clone();
        let text = format!("cannot be changed on an existing link; it remains {port}");
        problems
            .warning(&at, &format!("totem.interface.{link}.mcastport"), text)
            .concern(Concern::NotApplied)
            .hint("remove the link and reload, then add it with the new port and reload again");
        // The last value of a key applies, so a further `interface` section restores the active port.
        let entry = |key: &str, value: u16| Entry { key: key.to_owned(), value: value.to_string(), at: at.clone() };
        let mut section = Section::new("totem.interface", &at);
        section.entries = vec![entry("linknumber", link.into()), entry("mcastport", port)];
        root.sections.push(section);
    }
}

/// The default value of a key of link 0. cmap may hold this value even if the file does not set the key. For
/// `mcastaddr`, `known` is the old or new value, which gives the address family.
fn default_value(root: &Section, key: &str, known: Option<&Value>) -> Option<Value> {
    Some(match key {
        "broadcast" => Value::text("no"),
        "mcastport" => Value::U16(interface::PORT),
        "ttl" => Value::U8(1),
        _ if totem::transport(root) != TransportKind::Udp => return None,
        _ if network::interface(root, "broadcast").is_some_and(|entry| entry.value == "yes") => {
            Value::text(Ipv4Addr::BROADCAST.to_string())
        }
        _ => {
            let known = known?.as_text()?.parse::<IpAddr>().ok()?;
            let name = root.last("totem", "cluster_name").map_or("", |entry| entry.value.as_str());
            Value::text(derived_group(name, known.is_ipv4()).to_string())
        }
    })
}

/// If the `new` entry differs from the active value of the cmap key `path`, warns and puts the active value into the
/// tree.
fn keep(root: &mut Section, section: &str, new: Option<Entry>, path: &str, before: &Keys, problems: &mut Problems) {
    let old = before.get(path);
    if new.as_ref().and_then(|entry| value(section, entry)).as_ref() == old {
        return;
    }
    let at = new.map_or_else(|| root.at.clone(), |entry| entry.at);
    let text = old.map(text);
    let stays = text.as_ref().map_or_else(|| "unset".to_owned(), |text| format!("\"{text}\""));
    problems
        .warning(&at, path, format!("cannot be changed without a restart; it remains {stays}"))
        .concern(Concern::NotApplied);
    let key = path.rsplit('.').next().unwrap_or_default();
    root.put(section, key, text.map(|value| Entry { key: key.to_owned(), value, at }));
}

fn text(value: &Value) -> String {
    let number = || value.as_u64().map(|number| number.to_string());
    value.as_text().map(str::to_owned).or_else(number).unwrap_or_default()
}

/// Reports the changes that reject a reload. `id` is the local node's id in the new file, and `ids` are the ids of
/// `nodes`.
pub fn check(id: NodeId, nodes: &[Node], ids: &[NodeId], before: &Keys, host: &Host, problems: &mut Problems) {
    let own = before.get("nodelist.local_node_pos").and_then(Value::as_u64);
    let own = own.and_then(|at| before.get(&format!("nodelist.node.{at}.nodeid"))).and_then(Value::as_u64);
    if let Some(own) = own.filter(|own| *own != u64::from(id.0)) {
        let at = nodes.iter().zip(ids).find(|(_, other)| **other == id).map(|(node, _)| &node.at);
        let text = format!("a reload cannot change the local nodeid from {own} to {}", id.0);
        problems.add(Severity::Error, at, "nodelist.node.nodeid", text).hint("restart the daemon to change it");
    }
    let hint = match before.get("totem.transport").and_then(Value::as_text) {
        None | Some("knet") => "add the new addresses as another link and reload, then remove the old link and reload",
        Some(_) => "stop that node, remove it and reload; then add it with the new address, reload and start it",
    };
    for (node, id) in nodes.iter().zip(ids) {
        let same = |key: &&String| key.ends_with(".nodeid") && before.get(*key) == Some(&Value::U32(id.0));
        let Some(old) = before.keys().find(same).and_then(|key| key.strip_suffix(".nodeid")) else { continue };
        for link in 0..LINKS_MAX {
            let Some((new, line)) = &node.addresses[link] else { continue };
            let Some(old) = before.get(&format!("{old}.ring{link}_addr")).and_then(Value::as_text) else { continue };
            if old == new {
                continue;
            }
            let key = format!("nodelist.node.ring{link}_addr");
            let change = format!("the address of {} from {old} to {new}", node.label());
            match compare_hosts(old, new, host) {
                Hosts::Same => {}
                Hosts::OldUnknown(reason) => {
                    let text = format!("changing {change} without checking that both are one host: {reason}");
                    problems.warning(line, &key, text);
                }
                Hosts::NewUnknown(reason) => {
                    problems.error(line, &key, format!("cannot check the change of {change}: {reason}"));
                }
                Hosts::Different => problems.error(line, &key, format!("a reload cannot change {change}")).hint(hint),
            }
        }
    }
}

/// How the old and the new name or address of a node relate.
enum Hosts {
    /// They resolve to a common address.
    Same,
    Different,
    /// The old name does not resolve, for this reason. It may be replaced by anything, so that an operator can repair
    /// the file.
    OldUnknown(String),
    /// Only the new name does not resolve.
    NewUnknown(String),
}

/// Compares two names or addresses. The address that the link uses is not compared. Neither name need resolve to it any
/// more, because the transport keeps a working link's address even if its name has moved to another.
fn compare_hosts(old: &str, new: &str, host: &Host) -> Hosts {
    let names = [old, new].into_iter().filter(|name| name.parse::<IpAddr>().is_err());
    let found = host.resolve(&Vec::from_iter(names.map(str::to_owned)));
    let addresses = |name: &str| match (name.parse::<IpAddr>(), found.get(name)) {
        (Ok(address), _) => Ok(vec![address]),
        (_, Some(addresses)) => Ok(addresses.clone()),
        (_, None) => Err(format!("cannot resolve {name}: {}", found.failure(name).unwrap_or_default())),
    };
    match (addresses(old), addresses(new)) {
        (Err(reason), _) => Hosts::OldUnknown(reason),
        (_, Err(reason)) => Hosts::NewUnknown(reason),
        (Ok(old), Ok(new)) if old.iter().any(|address| new.contains(address)) => Hosts::Same,
        _ => Hosts::Different,
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use super::*;
    use crate::config::load::{load_text, Outcome};

    const FILE: &str = "totem {\nversion: 2\ncluster_name: lab\ntransport: udpu\ninterface {\nmcastport: 5405\n}\n}\n\
                        nodelist {\nnode {\nname: a\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n\
                        node {\nname: b\nnodeid: 2\nring0_addr: 127.0.0.2\n}\n}\n";

    fn load(text: &str, before: Option<&Keys>) -> Outcome {
        let host = Host::fake("a", &[IpAddr::from([127, 0, 0, 1])]);
        load_text(text.as_bytes(), &Arc::from(Path::new("t")), "test", &host, before)
    }

    /// Loads `FILE`, then reloads it with `old` replaced by `new`. Returns the outcome and its messages.
    fn change(old: &str, new: &str) -> (Outcome, Vec<String>) {
        assert!(FILE.contains(old), "{old}");
        let before = load(FILE, None).config.expect("a valid file").keys;
        let outcome = load(&FILE.replacen(old, new, 1), Some(&before));
        let messages = outcome.problems.iter().map(ToString::to_string).collect();
        (outcome, messages)
    }

    #[test]
    fn fixed_keys_keep_their_values_and_the_rest_is_applied() {
        let (outcome, messages) = change("udpu", "udp\ntoken: 5000");
        assert_eq!(
            messages,
            ["t:4: warning: totem.transport: cannot be changed without a restart; it remains \"udpu\""]
        );
        let config = outcome.config.expect("the rest of the file is valid");
        assert_eq!((config.transport, config.keys["totem.token"].as_u64()), (TransportKind::Udpu, Some(5000)));
        let (outcome, messages) = change("mcastport: 5405", "mcastport: 6000");
        assert!(messages[0].contains("totem.interface.0.mcastport: cannot be changed"), "{messages:?}");
        assert_eq!(outcome.config.and_then(|config| config.net).map(|net| net.port), Some(5405));
        let (outcome, messages) = change("cluster_name: lab\n", "");
        assert!(messages[0].contains("remains \"lab\""), "{messages:?}");
        assert_eq!(outcome.config.expect("a valid file").node.cluster_name, "lab");
    }

    #[test]
    fn a_quorum_option_that_needs_a_restart_is_reported_as_not_applied() {
        let file = |lines: &str| format!("{FILE}quorum {{\nprovider: corosync_votequorum\n{lines}\n}}\n");
        let before = load(&file("auto_tie_breaker: 1\nallow_downscale: 1"), None).config.expect("a valid file").keys;
        let outcome = load(&file("wait_for_all: 1\nallow_downscale: 1\nexpected_votes: 2"), Some(&before));
        let notes = outcome.config.expect("a valid file").notes;
        let not_applied = notes.iter().filter(|note| note.concern == Some(Concern::NotApplied)).map(|note| &note.key);
        assert_eq!(Vec::from_iter(not_applied), ["quorum.wait_for_all", "quorum.auto_tie_breaker"]);
    }

    /// A reload keeps the sockets open on their old port. If removing the line made a node switch to the default port,
    /// that node would therefore reach no peer.
    #[test]
    fn a_fixed_key_keeps_its_value_when_its_line_is_removed() {
        let without = |first: &str, line: &str| {
            let before = load(first, None).config.expect("a valid file").keys;
            let outcome = load(&first.replacen(line, "", 1), Some(&before));
            let messages: Vec<String> = outcome.problems.iter().map(ToString::to_string).collect();
            (outcome.config.and_then(|config| config.net).expect("the rest of the file is valid"), messages)
        };
        let (net, messages) = without(&FILE.replace("5405", "6000"), "interface {\nmcastport: 6000\n}\n");
        assert_eq!(net.port, 6000, "{messages:?}");
        assert!(messages[0].contains("totem.interface.0.mcastport: cannot be changed"), "{messages:?}");
        let udp = FILE.replace("udpu", "udp").replace("mcastport: 5405", "mcastaddr: 226.94.1.1\nttl: 3");
        let (net, messages) = without(&udp, "interface {\nmcastaddr: 226.94.1.1\nttl: 3\n}\n");
        assert_eq!((net.group, net.ttl, messages.len()), (Some(IpAddr::from([226, 94, 1, 1])), 3, 2), "{messages:?}");
        let (net, messages) = without(&udp.replace("mcastaddr: 226.94.1.1", "broadcast: yes"), "broadcast: yes\n");
        assert!(net.broadcast && messages.len() == 1, "{messages:?}");
        // Removing a line that sets the default is no change.
        assert_eq!(without(FILE, "mcastport: 5405\n").1, [""; 0]);
        // 239.192.2.214 is the group that is derived from the cluster name `lab`.
        let (net, messages) = without(&udp.replace("226.94.1.1", "239.192.2.214"), "mcastaddr: 239.192.2.214\n");
        assert_eq!((net.group, messages), (None, vec![]));
    }

    /// Some values select a default or a derived value, so cmap may differ from the file. A reload must not take that
    /// difference for a change.
    #[test]
    fn an_unchanged_file_changes_nothing() {
        let odd = [
            ("nodeid: 1", "nodeid: 0"),
            ("nodeid: 2\n", ""),
            ("mcastport: 5405", "mcastport: 0"),
            ("mcastport: 5405", "mcastport: 1"),
            ("udpu", "udp\nnetmtu: 70000"),
            ("cluster_name: lab\ntransport: udpu", "cluster_name:\ntransport: udp"),
            ("udpu\ninterface {", "udp\ninterface {\nbroadcast: yes\nmcastaddr: 226.94.1.1"),
        ];
        for (old, new) in odd {
            assert!(FILE.contains(old), "{old}");
            let text = FILE.replacen(old, new, 1);
            let first = load(&text, None);
            let messages: Vec<String> = first.problems.iter().map(ToString::to_string).collect();
            let first = first.config.unwrap_or_else(|| panic!("{messages:?}"));
            let again = load(&text, Some(&first.keys));
            assert_eq!(again.problems.iter().map(ToString::to_string).collect::<Vec<_>>(), messages, "{new}");
            assert_eq!(again.config.expect("a valid file").keys, first.keys, "{new}");
        }
    }

    #[test]
    fn a_reload_may_add_a_totem_section_to_a_single_node() {
        let alone = "evensong {\nsingle_node: yes\n}\n";
        let before = load(alone, None).config.expect("a valid file").keys;
        let outcome = load(&format!("totem {{\nversion: 2\n}}\n{alone}"), Some(&before));
        let messages: Vec<String> = outcome.problems.iter().map(ToString::to_string).collect();
        assert!(outcome.config.is_some(), "{messages:?}");
    }

    #[test]
    fn a_member_keeps_the_id_that_was_derived_from_its_name() {
        let text = FILE.replace("nodeid: 2\nring0_addr: 127.0.0.2", "ring0_addr: b");
        let load = |host: Host, before: Option<&Keys>| {
            let outcome = load_text(text.as_bytes(), &Arc::from(Path::new("t")), "test", &host, before);
            outcome.config.expect("a valid file")
        };
        let host = || Host::fake("a", &[IpAddr::from([127, 0, 0, 1])]);
        let mut before = load(host().with_names(|_| Ok(vec![[127, 0, 0, 2].into()])), None).keys;
        for (status, id) in [("joined", 0x7f00_0002), ("left", 0x7f00_0009)] {
            before.insert(format!("runtime.members.{}.status", 0x7f00_0002), Value::text(status));
            let moved = host().with_names(|_| Ok(vec![[127, 0, 0, 9].into()]));
            assert_eq!(load(moved, Some(&before)).node.nodes, [NodeId(1), NodeId(id)]);
        }
    }

    #[test]
    fn nodes_can_be_added_and_removed_but_not_readdressed() {
        let second = "node {\nname: b\nnodeid: 2\nring0_addr: 127.0.0.2\n}\n";
        for (old, new) in [(second, ""), (second, &second.replace('2', "3")), ("nodeid: 2", "nodeid: 3")] {
            let (outcome, messages) = change(old, new);
            assert!(outcome.config.is_some(), "{messages:?}");
        }
        let (outcome, messages) = change("127.0.0.2", "127.0.0.3");
        assert!(outcome.config.is_none() && messages[0].contains("from 127.0.0.2 to 127.0.0.3"));
        let (outcome, messages) = change("nodeid: 1", "nodeid: 7");
        assert!(outcome.config.is_none() && messages[0].contains("nodeid from 1 to 7"), "{messages:?}");
    }
}
