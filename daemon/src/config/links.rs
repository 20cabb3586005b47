//! The links that a node without peers reports to clients.

use std::net::{IpAddr, Ipv4Addr};

use evensong_core::links::Link;

use super::host::Host;
use super::load::DaemonConfig;
use crate::net::links::one;

/// The links of a node that runs without a network: one for each address in its nodelist entry, or one loopback link if
/// it has no address. For a node with a network, the list is empty.
pub fn standalone_links(config: &DaemonConfig) -> Vec<Link> {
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
