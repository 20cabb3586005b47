//! Reads the `nodelist` section.

use std::net::{IpAddr, Ipv4Addr};

use evensong_proto::ids::{NodeId, NODES_MAX};

use super::totem;
use crate::config::keys::tree::Section;
use crate::config::keys::value::parse_int;
use crate::config::problem::{Place, Problems};
use crate::net::Peer;

/// Maximum number of links.
pub const LINKS_MAX: usize = 8;

/// A node as listed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// Line that opens its section.
    pub at: Place,
    /// Its id, if one is set or has been derived from its address, with the line of that setting.
    pub id: Option<(u32, Place)>,
    /// Whether `nodeid` is set to an invalid value.
    pub id_is_wrong: bool,
    /// The line of `nodeid: 0`, which counts as unset.
    pub zero_id: Option<Place>,
    /// Its votes, if set.
    pub votes: Option<u32>,
    /// Its name, if set.
    pub name: Option<String>,
    /// Its address on each link, with the line.
    pub addresses: [Option<(String, Place)>; LINKS_MAX],
}

impl Node {
    fn new(at: &Place) -> Node {
        Node {
            at: at.clone(),
            id: None,
            id_is_wrong: false,
            zero_id: None,
            votes: None,
            name: None,
            addresses: Default::default(),
        }
    }

    /// A node of which only the address on link 0 is known.
    pub fn at_address(host: &str, at: &Place) -> Node {
        let mut node = Node::new(at);
        node.addresses[0] = Some((host.to_owned(), at.clone()));
        node
    }

    /// The node's description in messages.
    pub fn label(&self) -> String {
        match (&self.name, &self.id) {
            (Some(name), _) => format!("node \"{name}\""),
            (None, Some((id, _))) => format!("node {id}"),
            (None, None) => format!("the node on line {}", self.at.line),
        }
    }

    /// The configured node id, or else the node's IPv4 address on link 0 as a number.
    pub fn effective_id(&self, clear_high_bit: bool) -> Option<u32> {
        if let Some((id, _)) = &self.id {
            return Some(*id);
        }
        let (address, _) = self.addresses[0].as_ref()?;
        let IpAddr::V4(address) = address.parse().ok()? else { return None };
        Some(id_of(address, clear_high_bit))
    }
}

/// Reads the nodelist. As in corosync, a node is identified by its position within its `nodelist` section, so the nodes
/// of a second section override the values of the nodes at the same positions in the first.
pub fn read(root: &Section, problems: &mut Problems) -> Vec<Node> {
    let mut nodes: Vec<Node> = Vec::new();
    for (n, list) in root.all("nodelist").into_iter().enumerate() {
        if n > 0 {
            problems
                .warning(&list.at, "nodelist", "duplicate nodelist: its nodes override those of the first by position")
                .hint("put all nodes into one nodelist");
        }
        for (position, section) in list.sections.iter().filter(|section| section.name() == "node").enumerate() {
            if position == nodes.len() {
                nodes.push(Node::new(&section.at));
            }
            fill(&mut nodes[position], section);
        }
    }
    if nodes.len() > NODES_MAX {
        let text = format!("lists {} nodes; a ring has at most {NODES_MAX}", nodes.len());
        problems.error(&nodes[NODES_MAX].at.clone(), "nodelist", text);
        // Drop the excess nodes, because later checks compare all pairs of nodes and would take quadratic time.
        nodes.truncate(NODES_MAX);
    }
    nodes
}

fn fill(node: &mut Node, section: &Section) {
    for entry in &section.entries {
        let key = entry.key.as_str();
        let link = key.strip_prefix("ring").and_then(|rest| rest.strip_suffix("_addr"));
        match (key, link.and_then(|link| link.parse::<usize>().ok())) {
            ("nodeid", _) => {
                let id = parse_int(&entry.value).and_then(|id| u32::try_from(id).ok());
                node.id_is_wrong = id.is_none();
                node.zero_id = (id == Some(0)).then(|| entry.at.clone());
                node.id = id.filter(|id| *id != 0).map(|id| (id, entry.at.clone()));
            }
            ("quorum_votes", _) => node.votes = entry.value.parse().ok(),
            ("name", _) if !entry.value.is_empty() => node.name = Some(entry.value.clone()),
            (_, Some(link)) if link < LINKS_MAX => {
                node.addresses[link] = Some((entry.value.clone(), entry.at.clone()));
            }
            _ => {}
        }
    }
}

/// The node id that is derived from an address.
pub fn id_of(address: Ipv4Addr, clear_high_bit: bool) -> u32 {
    u32::from(address) & if clear_high_bit { 0x7fff_ffff } else { u32::MAX }
}

/// The address of the node at index `local` on a link, and its peers there.
pub fn endpoints(nodes: &[Node], local: usize, ids: &[NodeId], link: usize) -> Option<(String, Vec<Peer>)> {
    let host = |node: &Node| node.addresses[link].as_ref().map(|(host, _)| host.clone());
    let peers = nodes.iter().zip(ids).enumerate().filter(|(index, _)| *index != local);
    let peers = peers.filter_map(|(_, (node, id))| Some(Peer { node: *id, host: host(node)? }));
    Some((host(&nodes[local])?, peers.collect()))
}

/// The node ids, configured or derived, in the order of the nodelist.
pub fn effective_ids(nodes: &[Node], root: &Section) -> Vec<NodeId> {
    let clear = totem::clears_high_bit(root);
    // A node without an id has already been reported. It gets a placeholder, so that it still counts as a node.
    let unknown = |n: usize| u32::MAX - n as u32;
    nodes.iter().enumerate().map(|(n, node)| NodeId(node.effective_id(clear).unwrap_or(unknown(n)))).collect()
}
