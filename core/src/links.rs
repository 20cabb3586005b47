//! The network as the daemon reports it: the address of each node on each link, and the link's state.
//!
//! The ring does not use this. Services need it to answer clients and to fill in cmap keys.

use std::collections::BTreeMap;
use std::net::IpAddr;

use evensong_proto::coded_struct;
use evensong_proto::ids::{LinkId, NodeId, NODES_MAX};

coded_struct! {
    /// One node on one link. This node's own links are included.
    pub struct Link {
        /// The node.
        pub node: NodeId,
        /// The link.
        pub number: LinkId,
        /// The node's address on this link; `None` while its name cannot be resolved.
        pub address: Option<IpAddr>,
        /// The source address of frames to the node, if the transport tracks individual links (knet).
        pub source: Option<IpAddr>,
        /// Whether the link can be used: this node's interface is up.
        pub enabled: bool,
        /// Whether the other end answers. `None` if the transport sends no pings; the ring's members then count as
        /// connected.
        pub connected: Option<bool>,
        /// Whether the link is dynamic in knet's sense: its address was learned from the other end.
        pub dynamic: bool,
        /// The path MTU, if it was measured.
        pub mtu: Option<u32>,
    }
}

/// The links of one node, ordered by link number.
pub fn of(links: &[Link], node: NodeId) -> impl Iterator<Item = &Link> {
    links.iter().filter(move |link| link.node == node)
}

/// The first address of each node, for at most `NODES_MAX` nodes.
pub fn addresses(links: &[Link]) -> Vec<(NodeId, IpAddr)> {
    let mut first: BTreeMap<NodeId, IpAddr> = BTreeMap::new();
    for link in links {
        if let Some(address) = link.address {
            first.entry(link.node).or_insert(address);
        }
    }
    first.into_iter().take(NODES_MAX).collect()
}
