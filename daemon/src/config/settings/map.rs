//! Converts the parsed file into cmap keys, with the names and types that corosync 3.1 uses.
//!
//! Most keys are named after their path in the file, and an integer's type follows from its range. Repeatable sections
//! are identified by a number (nodes, links) or by a name (logging subsystems).

use std::collections::BTreeMap;

use evensong_core::input::MapEdit;
use evensong_core::map::{is_name, Map};
use evensong_core::service::resources;
use evensong_proto::ids::NodeId;
use evensong_proto::Value;

use super::interface::link_number;
use super::nodes::LINKS_MAX;
use crate::config::keys::table::{kind, Kind};
use crate::config::keys::tree::{Entry, Section};
use crate::config::keys::value::{parse_dscp, parse_int, parse_size};
use crate::config::problem::Problems;
use crate::ipc::Access;
use crate::net::{NetConfig, TransportKind};

/// Keys and their values.
pub type Keys = BTreeMap<String, Value>;

/// Key prefixes that the daemon reserves for its own state. A file cannot set them directly.
const RESERVED: [&str; 5] = ["runtime.", "config.", "internal_configuration.", "uidgid.", evensong_core::stats::PREFIX];

/// The text around the link number in the key that shows the port of a knet link.
const PORT_KEY: (&str, &str) = ("runtime.config.totem.interface.", ".mcastport");

/// The values that were derived from the file and also appear in cmap.
pub struct Facts<'a> {
    /// The node ids, in nodelist order.
    pub ids: &'a [NodeId],
    /// The index of the local node in `ids`.
    pub local: Option<usize>,
    /// The network, if there is one.
    pub net: Option<&'a NetConfig>,
    /// The users and groups that may connect.
    pub access: &'a Access,
}

/// Builds all keys. The values have already been checked; a number that cannot be parsed counts as unset.
pub fn keys(root: &Section, facts: &Facts<'_>, problems: &mut Problems) -> Keys {
    let mut writer = Writer { keys: Keys::new(), problems };
    writer.section(root);
    writer.keys.retain(|key, _| !RESERVED.iter().any(|own| key.starts_with(own)));
    writer.subsystems(root);
    writer.nodes(root, facts);
    for (what, ids) in [("uid", &facts.access.users), ("gid", &facts.access.groups)] {
        writer.keys.extend(ids.iter().map(|id| (format!("uidgid.config.{what}.{id}"), Value::U8(1))));
    }
    if let Some(net) = facts.net.filter(|net| net.transport == TransportKind::Udp) {
        let group = net.own.parse().ok().and_then(|own| net.group(own));
        let group = group.map(|group| ("mcastaddr", Value::text(group.to_string())));
        // cmap shows the multicast address and port in use, even if the file does not set them.
        for (key, value) in group.into_iter().chain([("mcastport", Value::U16(net.port))]) {
            writer.keys.entry(format!("totem.interface.0.{key}")).or_insert(value);
        }
    }
    for link in facts.net.iter().flat_map(|net| &net.knet.links) {
        writer.keys.insert(format!("{}{}{}", PORT_KEY.0, link.number, PORT_KEY.1), Value::U16(link.port));
    }
    writer.keys
}

/// A reload deletes a key with one of these prefixes if the new file does not set that key.
const DELETED_ON_RELOAD: [&str; 7] =
    ["logging.", "totem.", "nodelist.", "quorum.", "uidgid.config.", "nozzle.", "evensong."];

/// The edits that bring `map` in line with the `keys` of a reloaded file, by corosync's rules.
pub fn edits(map: &Map, keys: &Keys) -> Vec<MapEdit> {
    let ports = map.iter(PORT_KEY.0).filter(|(key, _)| key.ends_with(PORT_KEY.1));
    let owned = DELETED_ON_RELOAD.iter().flat_map(|prefix| map.iter(prefix)).chain(ports);
    let gone = owned.filter(|(key, _)| !keys.contains_key(*key));
    let gone = gone.map(|(key, _)| MapEdit::Delete { key: key.to_owned() });
    let new = keys.iter().filter(|(key, value)| map.get(key) != Some(value));
    let new = new.map(|(key, value)| MapEdit::Set { key: key.clone(), value: value.clone() });
    gone.chain(resource_resets(map, keys)).chain(new).collect()
}

/// The edits that return those settings of `resources` to their defaults which the file no longer has.
fn resource_resets(map: &Map, keys: &Keys) -> Vec<MapEdit> {
    let mut edits = Vec::new();
    for (key, default) in resources::SETTINGS {
        let is_changed = map.get(key).is_some_and(|value| Some(value) != default.as_ref());
        if is_changed && !keys.contains_key(key) {
            let key = key.to_owned();
            edits.push(match default {
                Some(value) => MapEdit::Set { key, value },
                None => MapEdit::Delete { key },
            });
        }
    }
    edits
}

struct Writer<'a> {
    keys: Keys,
    problems: &'a mut Problems,
}

impl Writer<'_> {
    fn set(&mut self, key: String, value: Value, entry: &Entry) {
        if is_name(&key) {
            self.keys.insert(key, value);
        } else {
            let text = "invalid cmap key: only letters, digits and . _ - / : are allowed";
            self.problems.error(&entry.at, &key, text);
        }
    }

    /// Adds the keys of a section and its subsections, except for nodes and logging subsystems, which have their own
    /// naming rules.
    fn section(&mut self, section: &Section) {
        let prefix = match section.path.as_str() {
            "totem.interface" => format!("totem.interface.{}", link_number(section)),
            path => path.to_owned(),
        };
        for entry in &section.entries {
            // In an `interface` section, unknown and obsolete keys do not get the link number in their path.
            let known = kind(&section.path, &entry.key).filter(|kind| !matches!(kind, Kind::Obsolete(_)));
            let path = if known.is_some() { prefix.as_str() } else { section.path.as_str() };
            let key = if path.is_empty() { entry.key.clone() } else { format!("{path}.{}", entry.key) };
            if let Some(value) = value(&section.path, entry).filter(|_| entry.key != "linknumber") {
                self.set(key, value, entry);
            }
        }
        // Corosync numbers the members of a link in reverse order, across all `member` sections.
        let members = section.sections.iter().filter(|inner| inner.path == "totem.interface.member");
        for (n, entry) in members.flat_map(|inner| &inner.entries).rev().enumerate() {
            self.set(format!("{prefix}.member.{n}"), Value::text(entry.value.clone()), entry);
        }
        for inner in &section.sections {
            match inner.path.as_str() {
                "logging.logger_subsys" | "logging.logging_daemon" | "nodelist.node" | "totem.interface.member" => {}
                _ => self.section(inner),
            }
        }
    }

    fn subsystems(&mut self, root: &Section) {
        for section in root.all("logging.logger_subsys") {
            if let Some(subsys) = last(section, "subsys") {
                self.all(section, &format!("logging.logger_subsys.{}", subsys.value));
            }
        }
        for section in root.all("logging.logging_daemon") {
            let Some(name) = last(section, "name") else { continue };
            let prefix = match (name.value.as_str(), last(section, "subsys")) {
                ("corosync", None) => "logging".to_owned(),
                ("corosync", Some(subsys)) => format!("logging.logger_subsys.{}", subsys.value),
                (name, None) => format!("logging.logging_daemon.{name}"),
                (name, Some(subsys)) => format!("logging.logging_daemon.{name}.{}", subsys.value),
            };
            self.all(section, &prefix);
            if name.value == "corosync" {
                self.keys.remove(&format!("{prefix}.name"));
            }
        }
    }

    /// Adds the keys of a `logger_subsys` or `logging_daemon` section. As in corosync, the first value of a repeated
    /// key applies, but the last value of `name` and `subsys`.
    fn all(&mut self, section: &Section, prefix: &str) {
        let names = ["name", "subsys"].into_iter().filter_map(|key| last(section, key));
        for entry in section.entries.iter().rev().chain(names) {
            self.set(format!("{prefix}.{}", entry.key), Value::text(entry.value.clone()), entry);
        }
        self.subsections(section, prefix);
    }

    /// Adds the keys in the subsections of a node or logging subsystem, as text. The daemon itself uses none of them,
    /// and has reported each subsection as unknown, so a key with an invalid name is only left out.
    fn subsections(&mut self, section: &Section, prefix: &str) {
        for inner in &section.sections {
            let prefix = format!("{prefix}{}", &inner.path[section.path.len()..]);
            let keys =
                inner.entries.iter().map(|entry| (format!("{prefix}.{}", entry.key), Value::text(entry.value.clone())));
            self.keys.extend(keys.filter(|(key, _)| is_name(key)));
            self.subsections(inner, &prefix);
        }
    }

    fn nodes(&mut self, root: &Section, facts: &Facts<'_>) {
        for list in root.all("nodelist") {
            let nodes = list.sections.iter().filter(|section| section.name() == "node");
            for (n, node) in nodes.enumerate() {
                for entry in &node.entries {
                    if let Some(value) = value("nodelist.node", entry) {
                        self.set(format!("nodelist.node.{n}.{}", entry.key), value, entry);
                    }
                }
                self.subsections(node, &format!("nodelist.node.{n}"));
            }
        }
        for (n, id) in facts.ids.iter().enumerate() {
            // This overwrites `nodeid: 0`, which means that the id is derived from the address.
            self.keys.insert(format!("nodelist.node.{n}.nodeid"), Value::U32(id.0));
        }
        let Some(local) = facts.local else { return };
        self.keys.insert("nodelist.local_node_pos".to_owned(), Value::U32(local as u32));
        for link in 0..LINKS_MAX {
            if let Some(address) = self.keys.get(&format!("nodelist.node.{local}.ring{link}_addr")).cloned() {
                self.keys.insert(format!("totem.interface.{link}.bindnetaddr"), address);
            }
        }
    }
}

fn last<'a>(section: &'a Section, key: &str) -> Option<&'a Entry> {
    section.entries.iter().rfind(|entry| entry.key == key && !entry.value.is_empty())
}

/// The cmap value of an entry in the section `path`, with the type of its key. Returns `None` for the cluster's secret
/// (`totem.key`), for an empty value of a text key, and for a value of a numeric key that is not a number of the key's
/// type.
pub fn value(path: &str, entry: &Entry) -> Option<Value> {
    let text = || Some(Value::text(entry.value.clone()));
    let number = parse_int(&entry.value);
    match kind(path, &entry.key) {
        Some(Kind::Int(_, 255)) => number?.try_into().ok().map(Value::U8),
        Some(Kind::Int(_, 65_535)) => number?.try_into().ok().map(Value::U16),
        Some(Kind::Int(i64::MIN..0, _)) => number?.try_into().ok().map(Value::I32),
        Some(Kind::Int(_, _)) => number?.try_into().ok().map(Value::U32),
        Some(Kind::Long) => entry.value.parse().ok().map(Value::U64),
        Some(Kind::Size(_, _)) => parse_size(&entry.value).map(Value::U64),
        Some(Kind::Dscp) => parse_dscp(&entry.value).map(Value::U8),
        Some(Kind::Secret) => None,
        // The obsolete `rrp_*` keys stay in cmap, as integers where possible.
        Some(Kind::Obsolete(_)) if path == "totem" && entry.key.starts_with("rrp_") => {
            number.and_then(|number| number.try_into().ok()).map_or_else(text, |number| Some(Value::U32(number)))
        }
        // An empty value counts as unset.
        Some(Kind::Text) if entry.value.is_empty() => None,
        _ => text(),
    }
}

#[cfg(test)]
mod tests;
