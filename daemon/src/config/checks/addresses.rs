//! Checks that the addresses of the nodelist are unique, resolvable and reachable by the other nodes.
//!
//! These checks resolve names only in the configuration test (`-t`). A running daemon leaves name resolution to the
//! transport, so that a slow resolver does not make these checks delay a start or a reload.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use crate::config::host::Host;
use crate::config::keys::tree::Section;
use crate::config::keys::value::is_address;
use crate::config::problem::{Concern, Place, Problem, Problems};
use crate::config::settings::network;
use crate::config::settings::nodes::Node;

/// One `ringN_addr`.
struct Endpoint<'a> {
    node: &'a Node,
    link: usize,
    host: &'a str,
    at: &'a Place,
    /// The address that the transport would use, if known.
    address: Option<IpAddr>,
}

impl Endpoint<'_> {
    fn key(&self) -> String {
        // A node from a `member` list has no `node` section, so its position in the file is the line of its address.
        if self.node.at == *self.at {
            return "totem.interface.member.memberaddr".to_owned();
        }
        format!("nodelist.node.ring{}_addr", self.link)
    }

    fn is_name(&self) -> bool {
        self.host.parse::<IpAddr>().is_err()
    }

    fn label(&self) -> String {
        let resolved = self.address.filter(|_| self.is_name());
        resolved.map_or_else(|| self.host.to_owned(), |address| format!("{} ({address})", self.host))
    }

    /// Reports a problem with this address that fails `-t` but does not prevent the start.
    fn flaw<'a>(&self, problems: &'a mut Problems, text: &str) -> &'a mut Problem {
        problems.flaw(self.at, &self.key(), format!("{} {text}", self.label()))
    }
}

/// Checks all addresses as seen from the node at index `local`.
pub fn check(root: &Section, nodes: &[Node], local: usize, host: &Host, problems: &mut Problems) {
    let mut endpoints = Vec::new();
    for node in nodes {
        for (link, address) in node.addresses.iter().enumerate() {
            if let Some((host, at)) = address.as_ref().filter(|(host, _)| is_address(host)) {
                endpoints.push(Endpoint { node, link, host, at, address: host.parse().ok() });
            }
        }
    }
    if host.is_verifying() {
        resolve(root, &mut endpoints, host, problems);
    }
    check_local(&nodes[local], root.last("evensong", "local_node").is_none(), &endpoints, host, problems);
    check_unique(&endpoints, problems);
    let version = root.last("totem", "ip_version").map(|_| network::ip_version(root));
    for endpoint in &endpoints {
        let Some(address) = endpoint.address else { continue };
        if version.is_some_and(|version| version.choose(&[address]).is_none()) {
            endpoint.flaw(problems, "is not in the address family that totem.ip_version selects");
        }
        check_usable_by_peers(endpoint, address, &endpoints, problems);
    }
}

/// Checks that this host has the addresses of the `local` node.
///
/// A missing address is normally reported only by `-t`, because a starting daemon waits for it to appear. One case is
/// always reported, because the host name is then probably wrong: the host has no address of `local`, but has an
/// address of another node. That applies only if `evensong.local_node` is not set (`is_guessed`).
fn check_local(local: &Node, is_guessed: bool, endpoints: &[Endpoint<'_>], host: &Host, problems: &mut Problems) {
    // With `here` true, this tests that the host has the endpoint's address; with `here` false, that the host lacks it.
    // Both tests fail for a loopback address and for an unresolved name.
    let has_address =
        |it: &Endpoint<'_>, here: bool| it.address.is_some_and(|at| !at.is_loopback() && host.has(at) == here);
    let (own, others): (Vec<_>, Vec<_>) = endpoints.iter().partition(|endpoint| endpoint.node.at == local.at);
    let other_match = others.iter().find(|it| has_address(it, true));
    let other_match = other_match.filter(|_| is_guessed && !own.iter().any(|it| has_address(it, true)));
    for absent in own.iter().filter(|it| has_address(it, false)) {
        if let Some(other_match) = other_match {
            let (name, taken, meant) = (host.name(), local.label(), other_match.node.label());
            let text = format!(
                "the host name {name} selects {taken}, but the host has the address {} of {meant}",
                other_match.label()
            );
            let problem = problems.warning(absent.at, &absent.key(), text);
            return problem.concern(Concern::WrongName).hint("correct the host name or the nodelist");
        } else if host.is_verifying() {
            let text = format!("{} is this host, but no interface has the address {}", local.label(), absent.label());
            problems.warning(absent.at, &absent.key(), text).hint(format!("this host has {}", host.address_list()));
        }
    }
}

fn resolve(root: &Section, endpoints: &mut [Endpoint<'_>], host: &Host, problems: &mut Problems) {
    let names = endpoints.iter().filter(|endpoint| endpoint.is_name()).map(|endpoint| endpoint.host.to_owned());
    let found = host.resolve_needed(&Vec::from_iter(names.collect::<BTreeSet<_>>()), |_| false);
    let version = network::ip_version(root);
    for endpoint in endpoints.iter_mut().filter(|endpoint| endpoint.is_name()) {
        let Some(addresses) = found.get(endpoint.host) else {
            let text = format!("cannot be resolved: {}", found.failure(endpoint.host).unwrap_or_default());
            endpoint.flaw(problems, &text).hint("add it to /etc/hosts or DNS, or use an IP address");
            continue;
        };
        endpoint.address = version.choose(addresses);
        if endpoint.address.is_none() {
            endpoint.flaw(problems, "has no address in the family that totem.ip_version selects");
        }
    }
}

fn check_unique(endpoints: &[Endpoint<'_>], problems: &mut Problems) {
    let mut seen = BTreeMap::new();
    for endpoint in endpoints {
        // Endpoints are compared by address (`Ok`), or by name (`Err`) if the name is unresolved.
        let identity =
            endpoint.address.map(|address| address.to_canonical()).ok_or_else(|| endpoint.host.to_lowercase());
        let first = *seen.entry(identity).or_insert(endpoint);
        if first.node.at != endpoint.node.at {
            let (this, other) = (endpoint.node.label(), first.node.label());
            endpoint.flaw(problems, &format!("is the address of both {this} and {other} (line {})", first.at.line));
        } else if first.link != endpoint.link {
            let text = format!("{} is also used for link {}, so it adds no redundancy", endpoint.label(), first.link);
            problems.warning(endpoint.at, &endpoint.key(), text);
        }
    }
}

/// Reports an address that peers cannot use: one that is not unicast, is in another family than the link's first
/// address, or is loopback while the link has other addresses that are not. No packet is sent.
fn check_usable_by_peers(endpoint: &Endpoint<'_>, address: IpAddr, all: &[Endpoint<'_>], problems: &mut Problems) {
    let on_link =
        || all.iter().filter(|other| other.link == endpoint.link).filter_map(|other| Some((other, other.address?)));
    if address.is_unspecified() || address.is_multicast() || address == Ipv4Addr::BROADCAST {
        endpoint.flaw(problems, "is not a unicast address").hint("use the address of one of the node's interfaces");
    } else if let Some((first, _)) = on_link().next().filter(|(_, first)| first.is_ipv4() != address.is_ipv4()) {
        // If both addresses are literal, the `nodes` module reports the mix of families as an error.
        if first.is_name() || endpoint.is_name() {
            let text = format!("and {} mix IPv4 and IPv6 on one link", first.label());
            endpoint.flaw(problems, &text).hint("set totem.ip_version");
        }
    } else if address.is_loopback()
        && on_link().any(|(_, other)| other.is_ipv4() == address.is_ipv4() && !other.is_loopback())
    {
        let problem = endpoint.flaw(problems, "is a loopback address, which other hosts cannot reach");
        if endpoint.is_name() {
            problem.hint("give the name its network address in /etc/hosts");
        }
    }
}
