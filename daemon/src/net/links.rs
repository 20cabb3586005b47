//! What the node is told about addresses and links, for programs that ask.

use std::net::{IpAddr, Ipv4Addr};

use evensong_core::links::Link;
use evensong_proto::ids::{LinkId, NodeId};

use super::Transport;
use crate::config::{DaemonConfig, Host};

/// Largest packet to oneself, as knet tells it.
const LOOPBACK_MTU: u32 = 65_535;

/// The links of a node that has no network: the addresses that the file gives it. Without any, the
/// loopback address stands for it.
pub fn alone(config: &DaemonConfig) -> Vec<Link> {
    if config.net.is_some() {
        return Vec::new();
    }
    let own = config.node.node;
    let listed = config.nodes.first().into_iter().flat_map(|node| node.addresses.iter().enumerate());
    let hosts: Vec<(u8, &str)> =
        listed.filter_map(|(number, address)| Some((number as u8, address.as_ref()?.0.as_str()))).collect();
    let names: Vec<String> =
        hosts.iter().filter(|(_, host)| host.parse::<IpAddr>().is_err()).map(|(_, host)| (*host).to_owned()).collect();
    let found = Host::this().resolve(&names);
    let address = |host: &str| host.parse().ok().or_else(|| found.get(host)?.first().copied());
    if hosts.is_empty() {
        return vec![one(own, 0, Some(Ipv4Addr::LOCALHOST.into()), true, config.transport)];
    }
    hosts.into_iter().map(|(number, host)| one(own, number, address(host), true, config.transport)).collect()
}

/// One node on one link. Only knet tells how each link is, and from where to where it leads; this
/// build knows it for a node that is alone.
pub fn one(node: NodeId, number: u8, address: Option<IpAddr>, enabled: bool, transport: Transport) -> Link {
    let link = Link { node, number: LinkId(number), address, enabled, ..Link::default() };
    match transport {
        Transport::Knet => Link { source: address, connected: Some(enabled), mtu: Some(LOOPBACK_MTU), ..link },
        Transport::Udp | Transport::Udpu => link,
    }
}
