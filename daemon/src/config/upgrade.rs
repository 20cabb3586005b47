//! Converts a udp or udpu configuration file of openais or any corosync release to the equivalent knet file.
//!
//! The text is edited line by line, so comments and unrelated settings stay as they are. The result does not depend
//! on the host.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;

use zeroize::Zeroizing;

use super::keys::parse;
use super::keys::table::{kind, Kind, OBSOLETE};
use super::keys::tree::{Entry, Section};
use super::keys::value::is_address;
use super::problem::{Place, Problem, Problems, Rejected};
use super::settings::nodes::LINKS_MAX;
use super::settings::{legacy, totem};
use super::text::encoding;
use super::text::source::{self, Source, DEFAULT_FILE};
use crate::net::TransportKind;

/// A node for the new nodelist, written `[NAME=]ADDRESS[,ADDRESS...]`.
#[derive(Clone, Debug, Default)]
pub struct NewNode {
    name: Option<String>,
    /// One address for each redundant ring of the old file. Each ring becomes a knet link.
    addresses: Vec<String>,
}

impl FromStr for NewNode {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<NewNode, Self::Err> {
        let (name, list) = text.split_once('=').map_or((None, text), |(name, list)| (Some(name.to_owned()), list));
        let addresses: Vec<String> = list.split(',').map(str::to_owned).collect();
        if !name.iter().chain(&addresses).all(|word| is_address(word)) {
            return Err("expected [NAME=]ADDRESS[,ADDRESS...] with IP addresses or host names");
        }
        Ok(NewNode { name, addresses })
    }
}

/// A converted file.
pub struct Upgraded {
    /// The new text, which includes `totem.key` if the old one did.
    pub text: Zeroizing<Vec<u8>>,
    /// What the operator has to know or do.
    pub notes: Vec<Problem>,
}

/// The file that the daemon would read without `-c`, including the fallbacks that it tries when started as `aisexec`.
pub fn default_file() -> PathBuf {
    match Source::locate_as(None, true) {
        Source::File(path) => path,
        Source::BuiltIn => PathBuf::from(DEFAULT_FILE),
    }
}

/// Converts the file at `path`. `nodes` apply only to a file without a nodelist, and become its nodelist. If such a
/// file has `member` sections, `nodes` are optional and take the place of those sections. Without `member` sections, as
/// with multicast, `nodes` are required.
pub fn upgrade(path: &Path, nodes: &[NewNode]) -> Result<Upgraded, Rejected> {
    let (file, mut problems) = (Place { file: Arc::from(path), line: 0 }, Problems::default());
    let text = match source::read(path) {
        Ok(bytes) => convert(&bytes, &file, nodes, &mut problems),
        Err(error) => {
            problems.error(&file, "", error);
            None
        }
    };
    match text.filter(|_| !problems.rejected()) {
        Some(text) => Ok(Upgraded { text, notes: problems.into_sorted() }),
        None => Err(Rejected::from_all(problems.into_sorted())),
    }
}

fn convert(bytes: &[u8], file: &Place, nodes: &[NewNode], problems: &mut Problems) -> Option<Zeroizing<Vec<u8>>> {
    let text = encoding::normalize(bytes, file, problems)?;
    let root = &parse::parse(&text, &file.file, problems).root;
    if problems.rejected() {
        return None;
    }
    let Some(version) = root.last("totem", "version") else {
        problems.error(file, "totem.version", "missing: this is not a corosync or openais file");
        return None;
    };
    let has_nodelist = !root.all("nodelist").is_empty();
    // The default transport was udp in corosync 2 and is knet in corosync 3. A file with `rrp_mode` but no `transport`
    // is taken to be from corosync 2.
    let may_be_knet = root.last("totem", "rrp_mode").is_none() || root.last("totem", "transport").is_some();
    let was_knet = has_nodelist && totem::transport(root) == TransportKind::Knet && may_be_knet;
    let mut converter = Converter { edits: Edits::default(), was_knet, problems };
    converter.section(root);
    converter.edits.append(&version.at, "transport: knet");
    if legacy::implies_secauth(root) && !has_nodelist {
        converter.edits.append(&version.at, "secauth: on");
        converter.problems.info(file, "totem.secauth", "added, because it was on by default");
    } else if legacy::implies_secauth(root) {
        let text = "not set, so traffic is unprotected; corosync 2 encrypted by default";
        converter.problems.warning(file, "totem.secauth", text).hint("add secauth: on to encrypt");
    }
    if !has_nodelist {
        converter.add_nodelist(root, nodes);
    } else if nodes.is_empty() {
        converter.complete_nodelist(root);
    } else {
        converter.problems.error(file, "nodelist", "--node does not apply to a file that has a nodelist");
    }
    if root.last("quorum", "provider").is_none() {
        let text = "not set, so every partition is quorate; pacemaker needs corosync_votequorum";
        converter.problems.warning(file, "quorum.provider", text);
    }
    if !was_knet {
        let text = "install the new file and any key (/etc/corosync/authkey) on all nodes, then restart them together";
        converter.problems.info(file, "", text);
    }
    Some(converter.edits.apply(&text))
}

/// Changes by line number.
#[derive(Default)]
struct Edits {
    removed: BTreeSet<u32>,
    /// The lines to insert after the line with this number. They get the indentation of that line.
    appended: BTreeMap<u32, Vec<String>>,
    /// Text to add at the end of the file.
    tail: String,
}

impl Edits {
    fn append(&mut self, at: &Place, line: impl Into<String>) {
        self.appended.entry(at.line).or_default().push(line.into());
    }

    fn apply(&self, text: &[u8]) -> Zeroizing<Vec<u8>> {
        let mut parts = Vec::new();
        for (number, line) in (1..).zip(text.split_inclusive(|byte| *byte == b'\n')) {
            parts.extend((!self.removed.contains(&number)).then_some(line));
            let indentation = &line[..line.len() - line.trim_ascii_start().len()];
            for new in self.appended.get(&number).into_iter().flatten() {
                parts.extend([indentation, new.as_bytes(), b"\n"]);
            }
        }
        parts.push(self.tail.as_bytes());
        Zeroizing::new(parts.concat())
    }
}

struct Converter<'a> {
    edits: Edits,
    /// Whether the old file already uses knet.
    was_knet: bool,
    problems: &'a mut Problems,
}

impl Converter<'_> {
    fn section(&mut self, section: &Section) {
        let obsolete = OBSOLETE.iter().find(|(path, _)| *path == section.path);
        if let Some((_, reason)) = obsolete {
            self.problems.info(&section.at, &section.path, "removed").hint(*reason);
        }
        if obsolete.is_some() || section.path == "totem.interface.member" {
            return self.edits.removed.extend(section.at.line..=section.last_line);
        }
        section.entries.iter().for_each(|entry| self.entry(section, entry));
        section.sections.iter().for_each(|inner| self.section(inner));
    }

    fn entry(&mut self, section: &Section, entry: &Entry) {
        let value = entry.value.as_str();
        // `Some` replaces the entry's line, and `None` removes it.
        let replacement = match (section.path.as_str(), entry.key.as_str()) {
            // The `rrp_mode` line stays, because dlm_controld reads it.
            ("totem", "rrp_mode") if !self.was_knet && matches!(value, "active" | "passive") => {
                return self.edits.append(&entry.at, format!("link_mode: {value}"));
            }
            ("totem", "crypto_cipher") if value == "3des" => Some("crypto_cipher: aes256".to_owned()),
            ("totem", "secauth") if !self.was_knet && !value.starts_with("off") => Some("secauth: on".to_owned()),
            ("totem", "transport" | "nodeid" | "clear_node_high_bit") => None,
            ("totem", "netmtu" | "threads") if !self.was_knet => None,
            ("totem.interface", "ringnumber") => Some(format!("linknumber: {value}")),
            ("totem.interface", "bindnetaddr" | "mcastaddr" | "broadcast" | "ttl") => None,
            ("logging" | "logging.logger_subsys", "to_file") => Some(format!("to_logfile: {value}")),
            ("logging" | "logging.logger_subsys", "syslog_level") => Some(format!("syslog_priority: {value}")),
            ("quorum", "votes") => {
                if value != "1" {
                    self.problems.warning(&entry.at, "quorum.votes", "removed: set quorum_votes for each node");
                }
                None
            }
            (path, key) if matches!(kind(path, key), Some(Kind::Obsolete(_))) => None,
            _ => return,
        };
        self.edits.removed.insert(entry.at.line);
        if let Some(line) = replacement {
            self.edits.append(&entry.at, line);
        }
    }

    fn add_nodelist(&mut self, root: &Section, given: &[NewNode]) {
        let interfaces = root.all("totem.interface").into_iter();
        let rings: BTreeMap<u8, &Section> = interfaces.map(|section| (legacy::ring_number(section), section)).collect();
        if rings.last_key_value().is_none_or(|(last, _)| usize::from(*last) >= LINKS_MAX) {
            self.problems.error(&root.at, "totem.interface", "expected a nodelist, or interfaces numbered 0 to 7");
            return;
        }
        let mut listed: Vec<NewNode> = Vec::new();
        for (index, member) in rings.values().flat_map(|ring| legacy::members(ring).into_iter().enumerate()) {
            listed.resize(listed.len().max(index + 1), NewNode::default());
            listed[index].addresses.push(member.value.clone());
        }
        let nodes = if given.is_empty() { &listed } else { given };
        // Without any nodes the conversion fails. Listing only the local node instead would make each host a quorate
        // cluster of its own.
        if nodes.is_empty() || nodes.iter().any(|node| node.addresses.len() != rings.len()) {
            self.problems
                .error(&root.at, "nodelist", "knet needs the address of every node on every ring")
                .hint(format!("give --node NAME={} for each node", vec!["ADDRESS"; rings.len()].join(",")));
            return;
        }
        if given.is_empty() && rings.len() > 1 {
            self.problems.warning(&root.at, "nodelist", "the members of the rings were paired by position; check them");
        }
        self.problems.info(&root.at, "nodelist", "node ids now count from 1, because knet needs ids below 65536");
        let mut text = "\nnodelist {\n".to_owned();
        for (id, node) in (1..).zip(nodes) {
            text += &format!("    node {{\n        nodeid: {id}\n");
            let fallback = || (rings.len() > 1).then(|| self.provisional_name(&root.at, &node.addresses[0]));
            if let Some(name) = node.name.clone().or_else(fallback) {
                text += &format!("        name: {name}\n");
            }
            for (ring, address) in rings.keys().zip(&node.addresses) {
                text += &format!("        ring{ring}_addr: {address}\n");
            }
            text += "    }\n";
        }
        self.edits.tail = text + "}\n";
    }

    /// Adds the ids and names that knet requires.
    fn complete_nodelist(&mut self, root: &Section) {
        let valid_id = |node: &Section| node.get("nodeid")?.value.parse::<u16>().ok().filter(|id| *id != 0);
        let nodes = root.all("nodelist.node");
        let taken: BTreeSet<u16> = nodes.iter().filter_map(|node| valid_id(node)).collect();
        let mut free = (1..=u16::MAX).filter(|id| !taken.contains(id));
        let rings: BTreeSet<u8> = root.all("totem.interface").into_iter().map(legacy::ring_number).collect();
        for node in nodes {
            if let Some(key) = rings.iter().map(|ring| format!("ring{ring}_addr")).find(|key| node.get(key).is_none()) {
                self.problems.error(&node.at, &node.key_path(&key), "missing: knet needs an address on every ring");
            }
            let mut addresses = node.entries.iter().filter(|entry| entry.key.ends_with("_addr"));
            let Some(first) = addresses.next() else { continue };
            if let Some(id) = valid_id(node).is_none().then(|| free.next()).flatten() {
                self.edits.removed.extend(node.get("nodeid").map(|entry| entry.at.line));
                self.edits.append(&first.at, format!("nodeid: {id}"));
                let text = format!("changed to {id}, because knet needs ids below 65536");
                self.problems.warning(&node.at, "nodelist.node.nodeid", text);
            }
            if addresses.next().is_some() && node.get("name").is_none() {
                let name = self.provisional_name(&node.at, &first.value);
                self.edits.append(&first.at, format!("name: {name}"));
            }
        }
    }

    fn provisional_name(&mut self, at: &Place, address: &str) -> String {
        let text = format!("several links require names; replace {address} with the node's host name");
        self.problems.warning(at, "nodelist.node.name", text);
        address.to_owned()
    }
}
