//! Determines which nodes form the cluster, and which of them is the local node.

use evensong_proto::ids::NodeId;

use super::binding::{self, Binding};
use super::nodes::Node;
use super::system::EvensongSection;
use super::{ids, legacy, local, network};
use crate::config::host::Host;
use crate::config::keys::tree::Section;
use crate::config::problem::{Problems, Topic};
use crate::net::NetConfig;

/// The way in which a file describes its cluster.
pub enum Layout {
    /// The file has a nodelist with at least one node.
    Nodelist {
        /// The index of the node that matches this host, if one does.
        local: Option<usize>,
    },
    /// The file is a legacy file. The binding is `None` if the local address cannot be determined.
    Legacy(Option<Binding>),
    /// The file sets `single_node` and lists no nodes.
    Standalone,
    /// The file describes no cluster. The checks reject it.
    Missing,
}

/// The nodes of the cluster.
pub struct Membership {
    /// The way in which the file describes them.
    pub layout: Layout,
    /// The node ids, in the order of the nodelist. Without a nodelist there are none.
    pub ids: Vec<NodeId>,
    /// The id of the local node. It is `None` only in a file that is rejected.
    pub local: Option<NodeId>,
}

/// Determines the layout, the node ids and the local node. Each of the `nodes` whose id is derived gets that id.
pub fn read(
    root: &Section,
    nodes: &mut [Node],
    own: &EvensongSection,
    host: &Host,
    problems: &mut Problems,
) -> Membership {
    if legacy::applies(root) {
        return from_legacy_file(root, host, problems);
    }
    if !nodes.is_empty() {
        return from_nodelist(root, nodes, host, problems);
    }
    if own.single_node {
        return Membership { layout: Layout::Standalone, ids: Vec::new(), local: Some(NodeId(own.node_id)) };
    }
    Membership { layout: Layout::Missing, ids: Vec::new(), local: None }
}

fn from_legacy_file(root: &Section, host: &Host, problems: &mut Problems) -> Membership {
    let binding = binding::find(root, host, problems.about(Topic::LocalNode));
    let local = match &binding {
        Some(binding) => binding.node_id(root, problems.about(Topic::LocalId)),
        None => None,
    };
    Membership { layout: Layout::Legacy(binding), ids: Vec::new(), local }
}

fn from_nodelist(root: &Section, nodes: &mut [Node], host: &Host, problems: &mut Problems) -> Membership {
    let known_ids = ids::assign(root, nodes, host, problems.about(Topic::Nodes));
    let index = local::find(root, nodes, host, problems.about(Topic::LocalNode));
    let mut local = None;
    if let Some(index) = index {
        local = known_ids[index];
        let node = &nodes[index];
        // An address from which no id can be derived has its own message, so only a missing address is reported here.
        if local.is_none() && node.addresses[0].is_none() {
            let text = format!("{} has no nodeid, and no ring0_addr to derive one from", node.label());
            problems.about(Topic::LocalId).error(&node.at, "nodelist.node.nodeid", text);
        }
    }
    Membership { layout: Layout::Nodelist { local: index }, ids: ids::with_placeholders(&known_ids), local }
}

impl Membership {
    /// The position of the local node's id in `ids`.
    pub fn local_position(&self) -> Option<usize> {
        let local = self.local?;
        self.ids.iter().position(|id| *id == local)
    }

    /// Reads the transport's settings for the local node, if that node is known and has an address.
    pub fn network(&self, root: &Section, nodes: &[Node], problems: &mut Problems) -> Option<NetConfig> {
        match &self.layout {
            Layout::Nodelist { .. } => network::read(root, nodes, self.local_position()?, &self.ids, problems),
            Layout::Legacy(Some(binding)) => binding.network(root, self.local?, problems),
            Layout::Legacy(None) | Layout::Standalone | Layout::Missing => None,
        }
    }
}
