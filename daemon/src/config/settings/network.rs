//! Builds the transport's settings from the nodelist and the `interface` sections.

use std::net::IpAddr;
use std::time::Duration;

use evensong_proto::ids::NodeId;

use super::interface::{port, Interface};
use super::legacy::UPGRADE_HINT;
use super::nodes::{endpoints, Node};
use super::{knet, ring, totem};
use crate::config::keys::tree::{Entry, Section};
use crate::config::keys::value::{parse_dscp, parse_int};
use crate::config::problem::Problems;
use crate::net::{IpVersion, KnetConfig, NetConfig, TransportKind};

/// Reads the transport's settings, and reports what is wrong with them to `problems`. A result does not mean that they
/// are valid. Returns `None` only if the local node has no address on the first link.
pub fn read(
    root: &Section,
    nodes: &[Node],
    local: usize,
    ids: &[NodeId],
    problems: &mut Problems,
) -> Option<NetConfig> {
    let transport = totem::transport(root);
    let knet = if transport == TransportKind::Knet {
        knet::read(root, nodes, local, ids, problems)
    } else {
        check_single_link(nodes, problems);
        KnetConfig::default()
    };
    let link = knet.links.first().map_or(0, |link| link.number);
    let (own, peers) = endpoints(nodes, local, ids, link.into())?;
    let interface = |key: &str| interface(root, key);
    let number = |key: &str| interface(key).and_then(|entry| parse_int(&entry.value));
    let totem = |key: &str| root.last("totem", key).map(|entry| entry.value.as_str());
    let config = NetConfig {
        transport,
        own,
        peers,
        discovery: false,
        port: port(root, link),
        group: interface("mcastaddr").and_then(|entry| entry.value.parse().ok()),
        cluster_name: totem("cluster_name").unwrap_or_default().to_owned(),
        ttl: number("ttl").and_then(|ttl| u8::try_from(ttl).ok()).unwrap_or(1),
        broadcast: interface("broadcast").is_some_and(|entry| entry.value == "yes"),
        block_unlisted: totem("block_unlisted_ips") != Some("no"),
        ip_version: ip_version(root),
        downcheck: Duration::from_millis(u64::from(ring::downcheck(root))),
        offload: root.last("evensong", "offload").is_none_or(|entry| entry.value != "no"),
        dscp: totem("ip_dscp").and_then(parse_dscp).unwrap_or(0),
        knet,
    };
    if transport == TransportKind::Udp {
        multicast(root, &config, problems);
    }
    Some(config)
}

/// The address families for which names are resolved.
pub fn ip_version(root: &Section) -> IpVersion {
    match root.last("totem", "ip_version").map(|entry| entry.value.as_str()) {
        Some("ipv4") => IpVersion::V4,
        Some("ipv6") => IpVersion::V6,
        Some("ipv4-6") => IpVersion::V4First,
        Some("ipv6-4") => IpVersion::V6First,
        _ if totem::transport(root) == TransportKind::Udp => IpVersion::V4,
        _ => IpVersion::V6First,
    }
}

/// The last value for link 0 of a key in the `interface` sections.
pub fn interface<'a>(root: &'a Section, key: &str) -> Option<&'a Entry> {
    Interface::new(root, 0).get(key)
}

fn check_single_link(nodes: &[Node], problems: &mut Problems) {
    // A node without any address is reported elsewhere.
    let lacks = |node: &&Node| node.addresses[0].is_none() && node.addresses.iter().any(Option::is_some);
    for node in nodes.iter().filter(lacks) {
        let text = format!("{} has no ring0_addr: udp and udpu use link 0", node.label());
        problems.error(&node.at, "nodelist.node.ring0_addr", text);
    }
    for (_, at) in nodes.iter().flat_map(|node| node.addresses[1..].iter().flatten()) {
        problems.error(at, "nodelist.node", "multiple links require the knet transport").hint(UPGRADE_HINT);
    }
}

fn multicast(root: &Section, config: &NetConfig, problems: &mut Problems) {
    let group = interface(root, "mcastaddr");
    let own = config.own.parse::<IpAddr>().ok();
    if let Some(entry) = interface(root, "broadcast").filter(|_| config.broadcast) {
        if own.is_some_and(|own| own.is_ipv6()) {
            let text = "broadcast requires IPv4, but the nodelist has IPv6 addresses";
            problems.error(&entry.at, "totem.interface.broadcast", text);
        }
        if let Some(group) = group {
            problems.warning(&group.at, "totem.interface.mcastaddr", "ignored: broadcast is used");
        }
        return;
    }
    match (group, config.group) {
        (Some(entry), None) => {
            let text = format!("{} is not an IP address", entry.value);
            problems.error(&entry.at, "totem.interface.mcastaddr", text);
        }
        (Some(entry), Some(group)) if own.is_some_and(|own| own.is_ipv4() != group.is_ipv4()) => {
            let text = format!("{group} is not in the same address family as the local address {}", config.own);
            problems.error(&entry.at, "totem.interface.mcastaddr", text);
        }
        (None, _) if root.last("totem", "cluster_name").is_none() => {
            problems
                .error(&totem::place(root), "totem.cluster_name", "missing: the multicast address is derived from it")
                .hint("set cluster_name, or mcastaddr in interface { }");
        }
        _ => {}
    }
}
