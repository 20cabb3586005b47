//! The addresses and the socket of each knet link.
//!
//! A link has one socket for all peers and sends from its configured port, as libknet does and firewalls expect.
//! The socket is bound even if the local address is missing, and outlives changes of the interface.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};

use evensong_core::knet::{Engine, Path, PeerSettings, LINKS_MAX};
use evensong_core::links::Link;
use evensong_core::output::LogLevel;
use evensong_proto::ids::{LinkId, NodeId};
use nix::sys::epoll::{Epoll, EpollEvent, EpollFlags};

use super::transmit::Transmitter;
use crate::net::interface::Interfaces;
use crate::net::names::{Answers, Occasion};
use crate::net::peers::{AddressBook, Listed};
use crate::net::plan::{LinkConfig, NetConfig, TransportKind};
use crate::net::port::{capped_buffers, socket_address, Port};
use crate::net::reports::Reports;
use crate::net::{links, path_mtu, Route};
use crate::sys::socket::set_option;

/// The epoll key that all sockets share.
pub const SOCKET: u64 = 0;
/// libknet's buffer size, which holds corosync's default window even if each frame has 64 KiB.
const SOCKET_BUFFER: usize = 8 << 20;
/// libknet's type of service (`IPTOS_LOWDELAY`) as a DSCP.
const DEFAULT_DSCP: u8 = 4;

fn dscp(config: &NetConfig) -> u8 {
    if config.dscp == 0 {
        DEFAULT_DSCP
    } else {
        config.dscp
    }
}

/// The local end of one link: its socket, and the addresses of all nodes on it.
#[derive(Debug)]
struct Endpoint {
    number: LinkId,
    port: u16,
    peers: AddressBook,
    /// The index of the interface that last had the local address.
    index: u32,
    bound: Option<(SocketAddr, Port)>,
    /// Why the link cannot work.
    fault: Option<String>,
    /// Whether the link has ever had a usable local address.
    enabled: bool,
}

impl Endpoint {
    /// Binds the socket if necessary, and checks the local address.
    fn check(&mut self, binding: &mut Binding<'_>) -> Result<(), String> {
        let Some(own) = self.peers.own() else { return self.peers.own_fault().map_or(Ok(()), Err) };
        let found = binding.interfaces.find(own);
        self.index = found.ok().flatten().unwrap_or(self.index);
        let (address, port) = (socket_address(own, self.port, self.index), self.port);
        if self.bound.as_ref().is_none_or(|(bound, _)| *bound != address) {
            self.bind(address, binding).map_err(|error| format!("Cannot bind to {own}, port {port}: {error}"))?;
        }
        match found {
            Ok(None) => Err(format!("The local address {own} is not on any interface that is up")),
            _ => Ok(()),
        }
    }

    fn bind(&mut self, address: SocketAddr, binding: &mut Binding<'_>) -> io::Result<()> {
        let Binding { config, epoll, transmitter, reports, .. } = binding;
        self.bound = None;
        transmitter.set_port(self.number, None);
        let socket = Port::unbound(address.ip())?;
        set_option(&socket, libc::IPPROTO_IP, libc::IP_FREEBIND, 1)?;
        socket.bind(&address.into())?;
        let (sending, port) = (Port::new(socket.try_clone()?, config.offload)?, Port::new(socket, config.offload)?);
        port.set_buffers(SOCKET_BUFFER)?;
        port.set_dscp(dscp(config))?;
        epoll.add(&port, EpollEvent::new(EpollFlags::EPOLLIN, SOCKET))?;
        let text =
            format!("Configured link number {}: local addr: {}, port={}", self.number.0, address.ip(), self.port);
        reports.log(LogLevel::Info, text);
        if let Some(text) = capped_buffers(port.buffers()?, SOCKET_BUFFER) {
            reports.log(LogLevel::Warning, text);
        }
        transmitter.set_port(self.number, Some(sending));
        self.bound = Some((address, port));
        Ok(())
    }

    fn address_of(&self, node: NodeId) -> Option<IpAddr> {
        self.peers.get(node)?.address
    }
}

/// The parts of the transport that a new socket is registered with.
pub struct Binding<'a> {
    pub config: &'a NetConfig,
    pub epoll: &'a Epoll,
    pub interfaces: &'a mut Interfaces,
    pub transmitter: &'a mut Transmitter,
    pub reports: &'a mut Reports,
}

/// For each link, the peers that count as reachable over it. A reload or a name lookup must not change their addresses
/// on that link.
#[derive(Debug, Default)]
pub struct ReachablePeers([Vec<NodeId>; LINKS_MAX]);

impl ReachablePeers {
    /// Lists each peer under the links on which it is connected. A ring member without any connected link is listed
    /// under all links, because its pongs may merely be late.
    pub fn new(engine: &Engine) -> ReachablePeers {
        let connected: BTreeSet<NodeId> =
            engine.links().filter(|status| status.connected).map(|status| status.path.node).collect();
        let mut working = ReachablePeers::default();
        for status in engine.links() {
            let Path { node, link } = status.path;
            if status.connected || (engine.members().contains(&node) && !connected.contains(&node)) {
                working.0[usize::from(link.0)].push(node);
            }
        }
        working
    }

    fn on(&self, link: LinkId) -> &[NodeId] {
        &self.0[usize::from(link.0)]
    }
}

/// All links, in the order of the configuration.
#[derive(Debug, Default)]
pub struct Sockets(Vec<Endpoint>);

impl Sockets {
    /// Adds and removes links and peers. Sockets and resolved addresses that are still needed stay.
    pub fn configure(
        &mut self,
        config: &NetConfig,
        working: &ReachablePeers,
        transmitter: &mut Transmitter,
        reports: &mut Reports,
    ) {
        let mut old = std::mem::take(&mut self.0);
        for LinkConfig { number, own, peers, port, .. } in &config.knet.links {
            let (number, port, peers) = (LinkId(*number), *port, AddressBook::of_link(own, peers, config.ip_version));
            let kept = old.iter().position(|link| link.number == number).map(|at| old.remove(at));
            self.0.push(match kept {
                Some(kept) => {
                    Endpoint { port, peers: kept.peers.carried_over(peers, working.on(number), reports), ..kept }
                }
                None => Endpoint { number, port, peers, index: 0, bound: None, fault: None, enabled: false },
            });
        }
        old.iter().for_each(|link| transmitter.set_port(link.number, None));
    }

    /// Binds the missing sockets, reports faults and gives the transmitter the peers' current addresses. Returns true
    /// if no link has a fault.
    pub fn check(&mut self, mut binding: Binding<'_>) -> bool {
        let (mut destinations, redundant) = (BTreeMap::new(), self.0.len() > 1);
        for link in &mut self.0 {
            let fault = link.check(&mut binding).err();
            if let Some(fault) = fault.as_ref().filter(|_| redundant && fault != link.fault) {
                binding.reports.log(LogLevel::Warning, format!("Link {}: {fault}", link.number.0));
            }
            link.enabled |= fault.is_none() && link.bound.is_some();
            link.fault = fault;
            link.peers.set_destinations(link.port, link.index);
            let destination = |peer: &Listed| Some((Path { node: peer.node, link: link.number }, peer.to?));
            destinations.extend(link.peers.list().iter().filter_map(destination));
        }
        binding.transmitter.set_destinations(destinations);
        let faults: Vec<&str> = self.0.iter().filter_map(|link| link.fault.as_deref()).collect();
        match faults.len() == self.0.len() {
            true => binding.reports.fault(faults.join(". ")),
            false => binding.reports.clear_fault(),
        }
        faults.is_empty()
    }

    /// The links that cannot work, and why.
    pub fn faults(&self) -> Vec<(LinkId, String)> {
        self.0.iter().filter_map(|link| Some((link.number, link.fault.clone()?))).collect()
    }

    /// The host names to resolve on this occasion.
    pub fn names(&self, occasion: Occasion) -> impl Iterator<Item = &str> {
        self.0.iter().flat_map(move |link| link.peers.names(occasion))
    }

    /// Takes the resolver's answers. Returns whether they may affect a socket, a destination or a fault.
    pub fn resolved(&mut self, answers: &Answers, working: &ReachablePeers, reports: &mut Reports) -> bool {
        let (mut taken, mut affects) = (self.0.iter().flat_map(|link| link.peers.taken()).collect(), false);
        for link in &mut self.0 {
            affects |= link.peers.found(answers, working.on(link.number), &mut taken, reports);
            affects |= link.peers.own().is_none();
        }
        affects
    }

    /// Records that a path to a peer works.
    pub fn mark_working(&mut self, path: Path) {
        self.0.iter_mut().filter(|link| link.number == path.link).for_each(|link| link.peers.mark_working(path.node));
    }

    pub fn ports(&self) -> impl Iterator<Item = (LinkId, &Port)> {
        self.0.iter().filter_map(|link| Some((link.number, &link.bound.as_ref()?.1)))
    }

    /// The peers, with their addresses on the links that have a socket.
    pub fn peers(&self) -> Vec<PeerSettings> {
        let mut peers = BTreeMap::new();
        for link in &self.0 {
            for peer in link.peers.list() {
                let addresses = peers.entry(peer.node).or_insert([None; LINKS_MAX]);
                addresses[usize::from(link.number.0)] = peer.address.filter(|_| link.bound.is_some());
            }
        }
        peers.into_iter().map(|(node, addresses)| PeerSettings { node, addresses }).collect()
    }

    /// The addresses of `peers` on each link that has a socket, whether the link is up or not.
    pub fn routes(&self, peers: &[NodeId], config: &NetConfig) -> Vec<Route> {
        let route = |link: &Endpoint| {
            let addresses = peers.iter().filter_map(|node| link.address_of(*node));
            let to = addresses.map(|address| socket_address(address, link.port, link.index)).collect();
            Some(Route { from: link.bound.as_ref()?.0, dscp: dscp(config), to })
        };
        self.0.iter().filter_map(route).collect()
    }

    /// The peer that has `address` on any link.
    pub fn node_at(&self, address: IpAddr) -> Option<NodeId> {
        let mut peers = self.0.iter().flat_map(|link| link.peers.list());
        peers.find(|peer| peer.address == Some(address)).map(|peer| peer.node)
    }

    fn link(&self, number: LinkId) -> Option<&Endpoint> {
        self.0.iter().find(|link| link.number == number)
    }

    /// Returns the IP MTU of the route and the combined size of the IP and UDP headers. The MTU reflects what the
    /// kernel has learnt from ICMP.
    pub fn route(&self, path: Path) -> Option<(u32, usize)> {
        let link = self.link(path.link)?;
        let (own, peer) = (link.peers.own()?, link.address_of(path.node)?);
        let mtu = path_mtu::route_mtu(socket_address(own, 0, link.index), socket_address(peer, link.port, link.index));
        // If the kernel reports no MTU, 1500 is assumed. Without any limit, a probe above the real MTU might arrive as
        // IP fragments and pass for a success.
        Some((mtu.unwrap_or(1500), if peer.is_ipv6() { 48 } else { 28 }))
    }

    /// The links of all nodes, as clients see them.
    pub fn status(&self, local: NodeId, engine: &Engine) -> Vec<Link> {
        let own = self
            .0
            .iter()
            .map(|link| links::one(local, link.number.0, link.peers.own(), link.enabled, TransportKind::Knet));
        let peers = engine.links().filter_map(|status| {
            let (node, link) = (status.path.node, self.link(status.path.link)?);
            let (address, source) = (link.address_of(node), link.peers.own());
            let (connected, mtu) = (Some(status.connected), Some(status.mtu));
            Some(Link { node, number: link.number, address, source, enabled: true, connected, dynamic: false, mtu })
        });
        let mut all: Vec<Link> = own.chain(peers).collect();
        all.sort_by_key(|link| (link.node, link.number));
        all
    }
}
