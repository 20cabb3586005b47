//! Reads the `nodelist` section.

use evensong_proto::ids::{NodeId, NODES_MAX};

use crate::config::keys::tree::{Entry, Section};
use crate::config::keys::value::parse_int;
use crate::config::problem::{Place, Problems};
use crate::net::Peer;

/// Maximum number of links.
pub const LINKS_MAX: usize = 8;

/// The `nodeid` key of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IdSetting {
    /// The node has no such key.
    Missing,
    /// The value on this line is 0, which counts as unset.
    Zero(Place),
    /// The value is not a node id. `keys::validate` has reported it.
    Invalid,
    /// This id is set on this line.
    Valid(u32, Place),
}

/// A node as listed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// Line that opens its section.
    pub at: Place,
    /// Its `nodeid` key.
    pub id_setting: IdSetting,
    /// The id that has been derived from its address because `nodeid` is unset, with the line of that address.
    pub derived_id: Option<(u32, Place)>,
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
            id_setting: IdSetting::Missing,
            derived_id: None,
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

    /// The id that is set or derived, with the line that it comes from.
    pub fn id(&self) -> Option<(u32, &Place)> {
        if let IdSetting::Valid(id, at) = &self.id_setting {
            return Some((*id, at));
        }
        let (id, at) = self.derived_id.as_ref()?;
        Some((*id, at))
    }

    /// The address on link 0 with its line, if `nodeid` is unset and the id must therefore come from that address.
    pub fn id_source(&self) -> Option<(String, Place)> {
        match self.id_setting {
            IdSetting::Missing | IdSetting::Zero(_) => self.addresses[0].clone(),
            IdSetting::Invalid | IdSetting::Valid(..) => None,
        }
    }

    /// The names or addresses of the node on all its links.
    pub fn hosts(&self) -> impl Iterator<Item = &String> {
        self.addresses.iter().flatten().map(|(host, _)| host)
    }

    /// The node's description in messages.
    pub fn label(&self) -> String {
        match (&self.name, self.id()) {
            (None, Some((id, _))) => format!("node {id}"),
            _ => self.label_without_id(),
        }
    }

    /// The node's description in a message about its missing `nodeid`.
    pub fn label_without_id(&self) -> String {
        match &self.name {
            Some(name) => format!("node \"{name}\""),
            None => format!("the node on line {}", self.at.line),
        }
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
            ("nodeid", _) => node.id_setting = id_setting(entry),
            ("quorum_votes", _) => node.votes = entry.value.parse().ok(),
            ("name", _) if !entry.value.is_empty() => node.name = Some(entry.value.clone()),
            (_, Some(link)) if link < LINKS_MAX => {
                node.addresses[link] = Some((entry.value.clone(), entry.at.clone()));
            }
            _ => {}
        }
    }
}

fn id_setting(entry: &Entry) -> IdSetting {
    match parse_int(&entry.value).map(u32::try_from) {
        Some(Ok(0)) => IdSetting::Zero(entry.at.clone()),
        Some(Ok(id)) => IdSetting::Valid(id, entry.at.clone()),
        Some(Err(_)) | None => IdSetting::Invalid,
    }
}

/// The address of the node at index `local` on a link, and its peers there.
pub fn endpoints(nodes: &[Node], local: usize, ids: &[NodeId], link: usize) -> Option<(String, Vec<Peer>)> {
    let host = |node: &Node| node.addresses[link].as_ref().map(|(host, _)| host.clone());
    let peers = nodes.iter().zip(ids).enumerate().filter(|(index, _)| *index != local);
    let peers = peers.filter_map(|(_, (node, id))| Some(Peer { node: *id, host: host(node)? }));
    Some((host(&nodes[local])?, peers.collect()))
}
