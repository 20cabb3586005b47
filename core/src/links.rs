//! What the caller knows of the network: the address of each node on each link, and how the link
//! is.
//!
//! The ring needs none of it. Services answer programs and fill the maps with it.

use std::collections::BTreeMap;
use std::net::IpAddr;

use evensong_proto::coded_struct;
use evensong_proto::ids::{LinkId, NodeId, NODES_MAX};

coded_struct! {
    /// One node on one link, this node's own links among them.
    pub struct Link {
        /// The node.
        pub node: NodeId,
        /// The link.
        pub number: LinkId,
        /// Its address there; none while its name is not found.
        pub address: Option<IpAddr>,
        /// Where frames to it start from, if the transport knows links one by one (knet).
        pub source: Option<IpAddr>,
        /// Whether it can be used: this node's interface is up.
        pub enabled: bool,
        /// Whether the other end answers; none where the transport does not ask: then members of
        /// the ring do.
        pub connected: Option<bool>,
        /// Whether the other end told its address itself.
        pub dynamic: bool,
        /// Most bytes of a packet, if that was measured.
        pub mtu: Option<u32>,
    }
}

/// The links of one node, in the order of their numbers.
pub fn of(links: &[Link], node: NodeId) -> impl Iterator<Item = &Link> {
    links.iter().filter(move |link| link.node == node)
}

/// Each node once, with its first address; no more nodes than a ring can have.
pub fn addresses(links: &[Link]) -> Vec<(NodeId, IpAddr)> {
    let mut first: BTreeMap<NodeId, IpAddr> = BTreeMap::new();
    for link in links {
        if let Some(address) = link.address {
            first.entry(link.node).or_insert(address);
        }
    }
    first.into_iter().take(NODES_MAX).collect()
}
