//! Keeps the settings that a reload cannot change, by corosync's rules.
//!
//! Such a key ([`FIXED`]) keeps its active value and causes a warning, while the rest of the file is applied. The
//! active value replaces the new one before any setting is read, because other settings depend on it.
//!
//! Throughout this module, `before` holds the cmap keys of the active configuration.

use std::net::{IpAddr, Ipv4Addr};

use evensong_core::health::Remedy;
use evensong_proto::Value;

use super::interface::{self, Interface};
use super::map::{value, Keys};
use super::nodes::{IdSetting, Node, LINKS_MAX};
use super::{network, totem};
use crate::config::keys::tree::{Entry, Section};
use crate::config::problem::{Concern, Problems};
use crate::net::{derived_group, TransportKind};

/// The keys that only a restart can change, by section.
const FIXED: [(&str, &[&str]); 5] = [
    ("totem", &["threads", "ip_version", "ip_dscp", "link_mode", "netmtu", "transport", "cluster_name"]),
    ("quorum", &["provider"]),
    ("resources", &["watchdog_device"]),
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
/// The keys of link 0 that only a restart can change with udp and udpu.
const FIXED_LINK: [&str; 4] = ["broadcast", "mcastaddr", "mcastport", "ttl"];

/// Restores the active value of each key that a reload cannot change, and warns if the file has a different one.
pub fn keep_keys(root: &mut Section, before: &Keys, problems: &mut Problems) {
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

/// Keeps the id of a current member if it was derived from a host name, even if that name's address has changed. The
/// id then counts as if the file had set it.
pub fn keep_derived_ids(root: &Section, nodes: &mut [Node], before: &Keys) {
    if totem::transport(root) == TransportKind::Knet {
        return;
    }
    for node in nodes {
        let Some((name, at)) = node.id_source() else { continue };
        if name.parse::<IpAddr>().is_ok() {
            continue;
        }
        if let Some(id) = member_id(&name, before) {
            node.id_setting = IdSetting::Valid(id, at);
        }
    }
}

/// The active id of the node whose `ring0_addr` is `name`, if that node is a member.
fn member_id(name: &str, before: &Keys) -> Option<u32> {
    let is_its_address =
        |(key, value): &(&String, &Value)| key.ends_with(".ring0_addr") && value.as_text() == Some(name);
    let (key, _) = before.iter().find(is_its_address)?;
    let node = key.strip_suffix(".ring0_addr")?;
    let Value::U32(id) = before.get(&format!("{node}.nodeid"))? else { return None };
    let status = before.get(&format!("runtime.members.{id}.status"))?;
    if status.as_text() != Some("joined") {
        return None;
    }
    Some(*id)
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
            .hint(Remedy::ReplaceLink.wording());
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
