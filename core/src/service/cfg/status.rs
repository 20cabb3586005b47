//! Builds the cfg service's replies about the addresses and states of nodes and links, which `corosync-cfgtool` shows.

use evensong_proto::cfg::{Answer, LinkStatus, LinkText};
use evensong_proto::ids::NodeId;
use evensong_proto::Status;

use crate::config::payload_limit;
use crate::config::NodeConfig;
use crate::links::{self, Link};
use crate::service::context::Context;

/// The versions of knet's on-wire protocol in a node's status. They are always zero: udp and udpu have no such
/// versions, and corosync with libknet 1.x reports none for knet either.
const NO_VERSIONS: [u8; 3] = [0; 3];

/// The addresses of a node, one for each link on which it has one.
pub fn addresses(node: NodeId, context: &Context<'_>) -> Result<Answer, Status> {
    let addresses: Vec<_> = links::of(context.links, node).filter_map(|link| link.address).collect();
    if addresses.is_empty() {
        return Err(Status::NotExist);
    }
    Ok(Answer::Addresses { addresses })
}

/// The status of a node and its links. As in corosync, an unknown node is an error with knet. With a transport that
/// does not monitor links, the call succeeds and reports that node as unreachable.
pub fn node(node: NodeId, context: &Context<'_>) -> Result<Answer, Status> {
    let unknown = links::of(context.links, node).next().is_none();
    if unknown && context.links.iter().any(|link| link.connected.is_some()) {
        return Err(Status::FailedOperation);
    }
    // With knet a peer is reachable over any connected link, whether or not it is a member.
    let connected = links::of(context.links, node).filter_map(|link| link.connected).max();
    let reachable = connected.filter(|_| node != context.config.node).unwrap_or(context.members.contains(&node));
    let status = |link: &Link| link_status(link, reachable, context.config);
    let links = links::of(context.links, node).map(status).collect();
    Ok(Answer::NodeStatus { reachable, versions: NO_VERSIONS.to_vec(), links })
}

fn link_status(link: &Link, reachable: bool, config: &NodeConfig) -> LinkStatus {
    let text = |address: Option<std::net::IpAddr>| address.map(|address| address.to_string()).unwrap_or_default();
    let (source, destination) = match link.source {
        Some(source) => (source.to_string(), text(link.address)),
        None => (text(link.address), String::new()),
    };
    LinkStatus {
        number: link.number,
        enabled: link.enabled,
        connected: link.connected.unwrap_or(reachable),
        dynamic: link.dynamic,
        mtu: link.mtu.unwrap_or(payload_limit(config) as u32),
        source,
        destination,
    }
}

/// The status text of each link of this node. It is `OK` if the transport does not monitor links. Otherwise it has one
/// character per node, in order of node id: `n` for this node, or else a digit whose bits mean enabled (1), connected
/// (2) and dynamic (4). A link whose state is unknown gets `?`.
pub fn ring(context: &Context<'_>) -> Answer {
    let text = |own: &Link| {
        let address = own.address.map(|address| address.to_string()).unwrap_or_default();
        let ends = context.links.iter().filter(|link| link.number == own.number);
        let mut ends: Vec<&Link> = ends.collect();
        ends.sort_by_key(|link| link.node);
        let watched = ends.iter().any(|link| link.connected.is_some());
        let digit = |link: &&Link| match link.connected {
            _ if link.node == own.node => 'n',
            Some(connected) => {
                char::from(b'0' + (u8::from(link.enabled) | u8::from(connected) << 1 | u8::from(link.dynamic) << 2))
            }
            None => '?',
        };
        let status = if watched { ends.iter().map(digit).collect() } else { "OK".to_owned() };
        LinkText { name: format!("{} {address}", own.number.0), status }
    };
    Answer::Links { links: links::of(context.links, context.config.node).map(text).collect() }
}
