//! What the node is told about addresses and links, for programs that ask.

use std::net::IpAddr;

use evensong_core::links::Link;
use evensong_proto::ids::{LinkId, NodeId};

use super::TransportKind;

/// Largest packet to oneself, as knet tells it.
const LOOPBACK_MTU: u32 = 65_535;

/// One node on one link. Only knet tells how each link is, and from where to where it leads;
/// with knet, `node` is the local node.
pub fn one(node: NodeId, number: u8, address: Option<IpAddr>, enabled: bool, transport: TransportKind) -> Link {
    let link = Link { node, number: LinkId(number), address, enabled, ..Link::default() };
    match transport {
        TransportKind::Knet => Link { source: address, connected: Some(enabled), mtu: Some(LOOPBACK_MTU), ..link },
        TransportKind::Udp | TransportKind::Udpu => link,
    }
}
