//! Checks a legacy configuration file, which has no nodelist, and finds the local node and its peers.
//!
//! `bindnetaddr` selects the local address, and the node id is `totem.nodeid` or that address. Peers are the
//! `member` entries with udpu, and any node in the multicast group with udp. The transport learns their ids.

use std::collections::BTreeSet;
use std::net::IpAddr;

use evensong_proto::ids::{NodeId, NODES_MAX};

use super::addresses;
use crate::config::host::Host;
use crate::config::keys::tree::{Entry, Section};
use crate::config::keys::value::is_address;
use crate::config::lookup::Lookups;
use crate::config::problem::{Problems, Severity};
use crate::config::settings::legacy::{applies, implies_secauth, members, ring_number, ID_KEY, UPGRADE_HINT};
use crate::config::settings::nodes::{id_of, Node};
use crate::config::settings::{network, totem};
use crate::config::text::quote::quoted;
use crate::net::{NetConfig, Peer, TransportKind};

/// Reports redundant rings over udp and udpu, and returns whether the file has any. In a legacy file, an `interface`
/// section for a ring other than 0 prevents the start. In any other file, such a section is reported only if `rrp_mode`
/// is set to a value other than `none`. The configuration test (`-t`) then fails, but the daemon starts.
pub fn check_redundancy(root: &Section, problems: &mut Problems) -> bool {
    let second = root.all("totem.interface").into_iter().find(|section| ring_number(section) != 0);
    let mode = root.last("totem", "rrp_mode").filter(|entry| entry.value != "none");
    let (at, key) = match (second, mode) {
        _ if totem::transport(root) == TransportKind::Knet => return false,
        (Some(_), Some(mode)) => (&mode.at, "totem.rrp_mode"),
        (Some(second), None) if applies(root) => (&second.at, "totem.interface"),
        _ => return false,
    };
    // With a nodelist, evensong 0.1.0 started and used only the first ring, so such a file must still start.
    let severity = if applies(root) { Severity::Error } else { Severity::Flaw };
    problems.add(severity, Some(at), key, "redundant rings require the knet transport").hint(UPGRADE_HINT);
    true
}

/// Reads the local node's id and its network settings, and reports errors to `problems`. Returns `None` if the file
/// configures redundant rings, if udpu has no members or too many, or if the local address or id cannot be determined.
/// Other errors do not prevent a result.
pub fn read(root: &Section, host: &Host, problems: &mut Problems) -> Option<(NodeId, NetConfig)> {
    check_default_secauth(root, host, problems);
    if check_redundancy(root, problems) {
        return None;
    }
    super::totem::check(root, &[], problems);
    let is_unicast = totem::transport(root) == TransportKind::Udpu;
    let members = if is_unicast { members(root) } else { Vec::new() };
    if is_unicast && !(1..=NODES_MAX).contains(&members.len()) {
        let text = format!("udpu needs a nodelist or 1 to {NODES_MAX} members, not {}", members.len());
        problems.error(&totem::place(root), "totem.interface.member", text);
        return None;
    }
    let candidates = bind_candidates(root, host, problems)?;
    let mut own = candidates[0];
    let mut peers = Vec::new();
    if is_unicast {
        let local;
        (local, own) = local_member(root, &members, &candidates, host, problems)?;
        let nodes: Vec<Node> = members.iter().map(|entry| Node::at_address(&entry.value, &entry.at)).collect();
        addresses::check(root, &nodes, local, host, problems);
        let hosts = members.iter().map(|entry| &entry.value).filter(|host| **host != members[local].value);
        peers.extend(BTreeSet::from_iter(hosts).into_iter().map(|host| Peer { node: NodeId(0), host: host.clone() }));
    }
    let id = node_id(root, own, problems)?;
    let net = network::read(root, &[Node::at_address(&own.to_string(), &root.at)], 0, &[id], problems)?;
    Some((id, NetConfig { peers, discovery: true, ..net }))
}

/// Reports a file that may rely on encryption, which was the default before corosync 3 but needs knet today. Those
/// releases did not start if encryption was enabled and the key was missing, so a host without a key cannot have relied
/// on it. An unset `secauth` is therefore an error if a key exists, and only a warning otherwise.
fn check_default_secauth(root: &Section, host: &Host, problems: &mut Problems) {
    let hint = format!("{UPGRADE_HINT}; secauth: off accepts unprotected traffic");
    let is_unclear = |entry: &&Entry| entry.value != "on" && !entry.value.starts_with("off");
    if let Some(entry) = root.last("totem", "secauth").filter(is_unclear) {
        let text = "any value but off enabled encryption before corosync 3, and only knet can encrypt";
        problems.error(&entry.at, "totem.secauth", text).hint(hint);
    } else if implies_secauth(root) {
        let has_key = host.has_default_key() || ["keyfile", "key"].iter().any(|key| root.last("totem", key).is_some());
        let severity = if has_key { Severity::Error } else { Severity::Warning };
        let text = "not set, which enabled encryption before corosync 3; udp and udpu do not encrypt";
        problems.add(severity, Some(&totem::place(root)), "totem.secauth", text).hint(hint);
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

fn node_id(root: &Section, own: IpAddr, problems: &mut Problems) -> Option<NodeId> {
    match (root.find(ID_KEY).and_then(|entry| entry.value.parse().ok()), own) {
        (Some(id @ 1..), _) => Some(NodeId(id)),
        (_, IpAddr::V4(own)) => Some(NodeId(id_of(own, totem::clears_high_bit(root)))),
        (_, IpAddr::V6(_)) => {
            problems.error(&totem::place(root), ID_KEY, "missing: it cannot be derived from an IPv6 address");
            None
        }
    }
}
