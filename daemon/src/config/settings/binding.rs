//! Finds the local node and its peers in a legacy file, which has no nodelist.
//!
//! `bindnetaddr` selects the local address, and the node id is `totem.nodeid` or that address. Peers are the
//! `member` entries with udpu, and any node in the multicast group with udp. The transport learns their ids.

use std::collections::BTreeSet;
use std::net::IpAddr;

use evensong_proto::ids::{NodeId, NODES_MAX};

use super::legacy::{self, ID_KEY};
use super::nodes::Node;
use super::{ids, network, totem};
use crate::config::host::Host;
use crate::config::keys::tree::{Entry, Section};
use crate::config::keys::value::is_address;
use crate::config::lookup::Lookups;
use crate::config::problem::Problems;
use crate::config::text::quote::quoted;
use crate::net::{NetConfig, Peer, TransportKind};

/// The place of this host in the cluster of a legacy file.
pub struct Binding {
    /// The local address.
    address: IpAddr,
    /// The member list of udpu; `None` with udp.
    pub members: Option<Members>,
}

/// The `member` entries, as nodes of which only the address is known.
pub struct Members {
    /// All members, in the order of the file.
    pub nodes: Vec<Node>,
    /// The index of the local node in `nodes`.
    pub local: usize,
}

/// Finds the local address, and with udpu the local member. Returns `None` only for a file that is rejected.
pub fn find(root: &Section, host: &Host, problems: &mut Problems) -> Option<Binding> {
    // Each redundant ring has its own local address. The checks reject such a file.
    if legacy::redundant_rings(root).is_some() {
        return None;
    }
    if totem::transport(root) != TransportKind::Udpu {
        let candidates = bind_candidates(root, host, problems)?;
        return Some(Binding { address: candidates[0], members: None });
    }
    let entries = legacy::members(root);
    if !(1..=NODES_MAX).contains(&entries.len()) {
        let text = format!("udpu needs a nodelist or 1 to {NODES_MAX} members, not {}", entries.len());
        problems.error(&totem::place(root), "totem.interface.member", text);
        return None;
    }
    let candidates = bind_candidates(root, host, problems)?;
    let (local, address) = local_member(root, &entries, &candidates, host, problems)?;
    let nodes = entries.iter().map(|entry| Node::at_address(&entry.value, &entry.at)).collect();
    Some(Binding { address, members: Some(Members { nodes, local }) })
}

impl Binding {
    /// The id of the local node.
    pub fn node_id(&self, root: &Section, problems: &mut Problems) -> Option<NodeId> {
        let configured = root.find(ID_KEY).and_then(|entry| entry.value.parse().ok());
        match (configured, self.address) {
            (Some(id @ 1..), _) => Some(NodeId(id)),
            (_, IpAddr::V4(address)) => Some(ids::from_address(root, address)),
            (_, IpAddr::V6(_)) => {
                problems.error(&totem::place(root), ID_KEY, "missing: it cannot be derived from an IPv6 address");
                None
            }
        }
    }

    /// The transport's settings for the local node, which has this `id`.
    pub fn network(&self, root: &Section, id: NodeId, problems: &mut Problems) -> Option<NetConfig> {
        let own = Node::at_address(&self.address.to_string(), &root.at);
        let mut net = network::read(root, &[own], 0, &[id], problems)?;
        net.discovery = true;
        if let Some(members) = &self.members {
            net.peers = members.peers();
        }
        Some(net)
    }
}

impl Members {
    /// The other members, sorted and without duplicates. Their ids are not known yet.
    fn peers(&self) -> Vec<Peer> {
        let mut hosts: BTreeSet<&String> = self.nodes.iter().flat_map(Node::hosts).collect();
        for own in self.nodes[self.local].hosts() {
            hosts.remove(own);
        }
        hosts.into_iter().map(|host| Peer { node: NodeId(0), host: host.clone() }).collect()
    }
}

/// The local addresses that `bindnetaddr` allows, best first; at least one.
fn bind_candidates(root: &Section, host: &Host, problems: &mut Problems) -> Option<Vec<IpAddr>> {
    let key = "totem.interface.bindnetaddr";
    let Some(entry) = root.find(key) else {
        problems.error(&totem::place(root), key, "missing: without a nodelist it selects the local address");
        return None;
    };
    let (addresses, lookups) = resolve(root, &[entry], host, |_| true);
    let Some(network) = addresses[0] else {
        let text = format!("expected a network address or a local address, not {}", quoted(&entry.value));
        problems.error(&entry.at, key, text).hint(lookups.failures().unwrap_or_default());
        return None;
    };
    let candidates = host.addresses_on(network);
    if candidates.is_empty() {
        let text = format!("no interface is on the network {network}; this host has {}", host.address_list());
        problems.error(&entry.at, key, text);
        return None;
    }
    Some(candidates)
}

/// The address of each entry, if known, and the name lookups. Those end as soon as `wanted` accepts an address, so
/// other names may stay unresolved.
fn resolve(
    root: &Section,
    entries: &[&Entry],
    host: &Host,
    wanted: impl Fn(&IpAddr) -> bool,
) -> (Vec<Option<IpAddr>>, Lookups) {
    let literal = |entry: &Entry| entry.value.parse::<IpAddr>().ok();
    let has_wanted_literal = entries.iter().filter_map(|entry| literal(entry)).any(|address| wanted(&address));
    let names =
        entries.iter().filter(|entry| !has_wanted_literal && literal(entry).is_none() && is_address(&entry.value));
    let names: Vec<String> = names.map(|entry| entry.value.clone()).collect();
    let found = host.resolve_needed(&names, |found| found.addresses().any(&wanted));
    let version = network::ip_version(root);
    let addresses = entries.iter().map(|entry| literal(entry).or_else(|| version.choose(found.get(&entry.value)?)));
    (addresses.collect(), found)
}

/// The index and address of the local host in the member list.
fn local_member(
    root: &Section,
    members: &[&Entry],
    candidates: &[IpAddr],
    host: &Host,
    problems: &mut Problems,
) -> Option<(usize, IpAddr)> {
    let (addresses, lookups) = resolve(root, members, host, |address| candidates.contains(address));
    let found =
        candidates.iter().find_map(|own| Some((addresses.iter().position(|member| *member == Some(*own))?, *own)));
    if found.is_none() {
        let text = format!("no member has the local address {}", candidates[0]);
        let hint = lookups.failures().unwrap_or_else(|| "list every node, including this one".to_owned());
        problems.error(&members[0].at, "totem.interface.member", text).hint(hint);
    }
    found
}
