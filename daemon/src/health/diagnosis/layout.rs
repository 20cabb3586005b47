//! The configured nodes and links, and how messages name them.

use std::collections::BTreeMap;

use evensong_core::config::DataPath;

use crate::health::summary::LinkDigests;
use crate::net::TransportKind;

/// Maximum number of nodes that a message lists by name.
const NAMED: usize = 4;

/// A node of the nodelist.
#[derive(Clone, Debug, Default)]
pub struct Listed {
    /// Its name, or empty.
    pub name: String,
    /// Its address or host name on each link.
    pub hosts: BTreeMap<u8, String>,
}

/// The configured transport, links and nodes.
#[derive(Clone, Debug, Default)]
pub struct Layout {
    /// The transport.
    pub transport: TransportKind,
    /// How the transport sends data packets, which determines the advice when large ones are lost.
    pub data_path: DataPath,
    /// The UDP port of each link.
    pub ports: BTreeMap<u8, u16>,
    /// The nodelist, by id.
    pub nodes: BTreeMap<u32, Listed>,
    /// Whether any node may join, because there is no nodelist.
    pub discovery: bool,
    /// Whether the nodes are those of `evensong sandbox`.
    pub is_sandbox: bool,
}

impl Layout {
    /// The value of `totem.transport`.
    pub fn transport_name(&self) -> &'static str {
        match self.transport {
            TransportKind::Knet => "knet",
            TransportKind::Udp => "udp",
            TransportKind::Udpu => "udpu",
        }
    }

    /// A digest of all nodes' addresses on each link, as the file spells them.
    pub fn link_digests(&self) -> LinkDigests {
        let mut hashers: BTreeMap<u8, crc32fast::Hasher> = BTreeMap::new();
        for (link, host) in self.nodes.values().flat_map(|node| &node.hosts) {
            let hasher = hashers.entry(*link).or_default();
            hasher.update(host.as_bytes());
            hasher.update(b" ");
        }
        hashers.into_iter().map(|(link, hasher)| (link, hasher.finalize())).collect()
    }

    /// A node's name, or else its first address or its id.
    pub fn title(&self, node: u32) -> String {
        let names =
            self.nodes.get(&node).into_iter().flat_map(|node| [&node.name].into_iter().chain(node.hosts.values()));
        names.into_iter().find(|name| !name.is_empty()).cloned().unwrap_or_else(|| format!("node {node}"))
    }

    /// A list of nodes for a message. A long list ends with "and N more".
    pub fn names(&self, nodes: &[u32]) -> String {
        let names = nodes.iter().take(NAMED).map(|node| self.title(*node)).collect::<Vec<_>>().join(", ");
        match nodes.len().saturating_sub(NAMED) {
            0 => names,
            more => format!("{names} and {more} more"),
        }
    }

    /// The names, followed by the form of a verb that fits their number.
    pub(super) fn subject(&self, nodes: &[u32], singular: &str, plural: &str) -> String {
        format!("{} {}", self.names(nodes), if nodes.len() == 1 { singular } else { plural })
    }

    /// A node's address on a link, or else its first address, or else the placeholder `ADDRESS`.
    pub(super) fn host(&self, node: u32, link: Option<u8>) -> &str {
        let hosts = self.nodes.get(&node).map(|node| &node.hosts);
        let host = hosts.and_then(|hosts| link.and_then(|link| hosts.get(&link)).or(hosts.values().next()));
        host.map_or("ADDRESS", String::as_str)
    }

    /// The text that names the UDP port of a link, or the ports of all links.
    pub(super) fn ports(&self, link: Option<u8>) -> String {
        let ports = self.ports.iter().filter(|(number, _)| link.is_none_or(|link| link == **number));
        let ports: Vec<String> = ports.map(|(_, port)| port.to_string()).collect();
        let multicast = if self.transport == TransportKind::Udp { " (unicast and multicast)" } else { "" };
        format!("UDP {} {}{multicast}", if ports.len() == 1 { "port" } else { "ports" }, ports.join(", "))
    }
}
