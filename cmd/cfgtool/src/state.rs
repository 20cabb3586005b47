//! Queries the state of nodes and links, and prints it in corosync's formats: by link (`-s`) or by node (`-n`).

use std::collections::BTreeMap;
use std::fmt::Write;

use evensong_command::output::cfg::{Endpoint, Link, Links, Nodes, Peer, PeerLink};
use evensong_command::{complain, print, print_json, printable, Failure, Maps};
use evensong_proto::cfg::{Answer, LinkStatus, Request};
use evensong_proto::ids::NodeId;
use evensong_proto::Status;

use crate::{ask, connect};

/// Transport when none is set.
const DEFAULT_TRANSPORT: &str = "knet";

/// The state of all nodes and links, as seen from the local node.
pub struct State {
    /// The local node's id.
    own: u32,
    transport: String,
    /// The `knet_transport` of each link that sets one.
    link_transport: BTreeMap<u8, String>,
    nodes: Vec<Node>,
}

/// A node and the links to it.
struct Node {
    id: u32,
    reachable: bool,
    /// The transport's wire format versions: the lowest, the highest and the one in use.
    versions: Vec<u8>,
    links: Vec<LinkStatus>,
}

impl State {
    /// Queries the daemon.
    pub fn read() -> Result<State, Failure> {
        let session = connect(false)?;
        let maps = Maps::config().map_err(|error| {
            Failure::connect(&format!("Could not initialize corosync cmap API error {}", error.code()), error)
        })?;
        let own = match ask(&session, Request::LocalGet) {
            Ok(Answer::Node { node }) => node.0,
            Ok(_) => return Err(Failure::new("Could not get the local node id")),
            Err(error) => {
                return Err(Failure::new(format!("Could not get the local node id, the error is: {}", error.code())))
            }
        };
        let nodelist_error =
            |error: Status| Failure::new(format!("Could not get nodelist from cmap. error {}", error.code()));
        let listed = maps.all("nodelist.node.").map_err(nodelist_error)?;
        let is_id = |key: &str| key.strip_prefix("nodelist.node.").is_some_and(|rest| rest.ends_with(".nodeid"));
        let ids = listed.iter().filter(|(key, _)| is_id(key)).filter_map(|(_, value)| value.as_u64());
        let mut ids: Vec<u32> = ids.filter_map(|id| u32::try_from(id).ok()).collect();
        if ids.is_empty() {
            // Without a nodelist, the nodes are the past and present members.
            let id = |key: &str| key.strip_prefix("runtime.members.")?.strip_suffix(".status")?.parse::<u32>().ok();
            let members = maps.all("runtime.members.").map_err(nodelist_error)?;
            ids.extend(members.iter().filter_map(|(key, _)| id(key)).filter(|id| *id != own));
            ids.push(own);
        }
        ids.sort_unstable();
        let mut nodes = Vec::new();
        for id in ids {
            match ask(&session, Request::NodeStatus { node: NodeId(id) }) {
                Ok(Answer::NodeStatus { reachable, versions, links }) => {
                    nodes.push(Node { id, reachable, versions, links });
                }
                other => {
                    let error = other.err().map_or(0, Status::code);
                    complain(&format!("Could not get the node status for nodeid {id}, the error is: {error}"));
                    nodes.push(Node { id, reachable: false, versions: Vec::new(), links: Vec::new() });
                }
            }
        }
        let transport = maps.text("totem.transport").ok().flatten().unwrap_or_else(|| DEFAULT_TRANSPORT.to_owned());
        let link_transport = read_link_transports(&maps);
        Ok(State { own, transport, link_transport, nodes })
    }

    fn is_knet(&self) -> bool {
        !matches!(self.transport.as_str(), "udp" | "udpu")
    }

    fn link_transport(&self, link: u8) -> &str {
        let default = if self.is_knet() { "udp" } else { "" };
        self.link_transport.get(&link).map_or(default, String::as_str)
    }

    fn head(&self) -> String {
        format!("Local node ID {}, transport {}\n", self.own, self.transport)
    }

    /// Prints each link with the state of all nodes on it (`-s`). `only` selects one link by number or address.
    pub fn show_links(&self, only: Option<&str>, brief: bool, json: bool) -> Result<(), Failure> {
        // The local node has only a loopback link, so the list of links comes from another node if there is one.
        let other = self.nodes.iter().rfind(|node| node.id != self.own).or(self.nodes.first());
        let wanted =
            |link: &&LinkStatus| link.enabled && only.is_none_or(|only| self.link_matches(link.number.0, only));
        let links = other.into_iter().flat_map(|node| &node.links).filter(wanted);
        if json {
            let links = links.map(|link| self.shown_link(link)).collect();
            return print_json(&Links { node: self.own, transport: &self.transport, links });
        }
        let mut text = self.head();
        for link in links {
            let number = link.number.0;
            let _infallible =
                write!(text, "LINK ID {number} {}\n\taddr\t= {}\n", self.link_transport(number), link.source);
            text += if brief { "\tstatus\t= " } else { "\tstatus:\n" };
            for end in self.shown_link(link).nodes {
                text += &if brief { digit(&end).to_string() } else { line(&end) };
            }
            text += if brief { "\n" } else { "" };
        }
        print(&text);
        Ok(())
    }

    /// Returns true if `name` identifies link `number`, either by that number or by the address of any node on it.
    fn link_matches(&self, number: u8, name: &str) -> bool {
        let mut ends = self.nodes.iter().flat_map(|node| &node.links).filter(|link| link.number.0 == number);
        name.parse() == Ok(number) || ends.any(|link| link.source == name || link.destination == name)
    }

    fn shown_link<'a>(&self, link: &'a LinkStatus) -> Link<'a> {
        let end = |node: &Node| {
            let status = node.links.iter().find(|other| other.number == link.number);
            Endpoint {
                node: node.id,
                own: node.id == self.own,
                enabled: status.is_some_and(|status| status.enabled),
                connected: status.is_some_and(|status| status.connected),
            }
        };
        Link { link: link.number.0, address: &link.source, nodes: self.nodes.iter().map(end).collect() }
    }

    /// Prints the other reachable nodes with their links (`-n`).
    pub fn show_nodes(&self, json: bool) -> Result<(), Failure> {
        let nodes = self.nodes.iter().filter(|node| node.reachable && node.id != self.own);
        if json {
            return print_json(&Nodes {
                node: self.own,
                transport: &self.transport,
                nodes: nodes.map(shown_node).collect(),
            });
        }
        let mut text = self.head();
        for node in nodes {
            let _infallible = write!(text, "nodeid: {} reachable", node.id);
            if let (true, [low, high @ 1..=u8::MAX, used]) = (self.is_knet(), &node.versions[..]) {
                let _infallible = write!(text, "   onwire (min/max/cur): {low}, {high}, {used}");
            }
            text.push('\n');
            for link in node.links.iter().filter(|link| link.enabled) {
                let (number, arrow) = (link.number.0, if self.is_knet() { "->" } else { "" });
                let link_transport = self.link_transport(number);
                let _infallible = write!(
                    text,
                    "   LINK: {number} {link_transport} ({}{arrow}{}) enabled",
                    link.source, link.destination
                );
                text += if link.connected { " connected" } else { "" };
                text += if link.dynamic { " dynconnected" } else { "" };
                let _infallible = writeln!(text, " mtu: {}", link.mtu);
            }
            text.push('\n');
        }
        print(&text);
        Ok(())
    }
}

/// Reads the `knet_transport` of each link that sets one.
fn read_link_transports(maps: &Maps) -> BTreeMap<u8, String> {
    let keys = maps.all("totem.interface.").unwrap_or_default();
    let transport = |(key, value): &(String, evensong_proto::Value)| {
        let link = key.strip_prefix("totem.interface.")?.strip_suffix(".knet_transport")?;
        Some((link.parse().ok()?, printable(value.as_text()?)))
    };
    keys.iter().filter_map(transport).collect()
}

fn shown_node(node: &Node) -> Peer<'_> {
    let fields = |link: &'_ LinkStatus| (link.number.0, link.connected, link.mtu);
    let links = node.links.iter().filter(|link| link.enabled).map(|status| {
        let (link, connected, mtu) = fields(status);
        PeerLink { link, source: &status.source, destination: &status.destination, connected, mtu }
    });
    Peer { node: node.id, links: links.collect() }
}

/// A node's character in the brief format: `n` for the local node, and otherwise a digit. The digit is the sum of 1
/// if the link is enabled and 2 if it is connected.
fn digit(end: &Endpoint) -> char {
    match end.own {
        true => 'n',
        false => char::from(b'0' + u8::from(end.enabled) + 2 * u8::from(end.connected)),
    }
}

fn line(end: &Endpoint) -> String {
    let state = match (end.own, end.connected) {
        (true, _) => "localhost",
        (false, true) => "connected",
        (false, false) => "disconnected",
    };
    format!("\t\tnodeid: {:>10}:\t{state}\n", end.node)
}
