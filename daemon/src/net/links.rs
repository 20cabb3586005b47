//! Builds the link status that the node reports to clients, such as `corosync-cfgtool`.

use std::net::IpAddr;

use evensong_core::links::Link;
use evensong_proto::ids::{LinkId, NodeId};

use super::TransportKind;

/// The MTU that knet reports for the link of a node to itself.
const LOOPBACK_MTU: u32 = 65_535;

/// The status of one node on one link. Only knet reports a source address, a connection state and an MTU; with knet,
/// `node` must be the local node.
pub fn one(node: NodeId, number: u8, address: Option<IpAddr>, enabled: bool, transport: TransportKind) -> Link {
    let link = Link { node, number: LinkId(number), address, enabled, ..Link::default() };
    match transport {
        TransportKind::Knet => Link { source: address, connected: Some(enabled), mtu: Some(LOOPBACK_MTU), ..link },
        TransportKind::Udp | TransportKind::Udpu => link,
    }
}
