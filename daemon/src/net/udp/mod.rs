//! The udp (multicast) and udpu (unicast) transports: one link, one frame per datagram.
//!
//! Frames are handled in runs: a `Run` is a buffer of consecutive frames of one size.

mod discovery;
mod identity;
mod ports;
#[cfg(test)]
pub(super) mod tests;

use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, Instant};

use evensong_core::links::Link;
use evensong_core::map::Map;
use evensong_core::output::LogLevel;
use evensong_core::run::Run;
use evensong_core::transport::outbox::{count, Outbox};
use evensong_core::wire::status::is_status;
use evensong_proto::ids::{LinkId, NodeId};
use evensong_proto::Value;
use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};

use self::discovery::Discovery;
use self::identity::Identities;
use self::ports::Ports;
use crate::net::buffers::Buffers;
use crate::net::interface::Interfaces;
use crate::net::names::{Names, Occasion, RETRY_INTERVAL};
use crate::net::peers::AddressBook;
use crate::net::plan::{NetConfig, TransportKind};
use crate::net::port::{capped_buffers, socket_address, Destination, SOCKET_BUFFER};
use crate::net::reports::Reports;
use crate::net::stats::Stats;
use crate::net::{foreign, links, Event, Route, SocketBuffers, Symptom, Symptoms, Transport};
use crate::wakeup::ready;

/// The maximum number of batches of multicasts that one `receive` call reads before it delivers the held tokens.
const BATCHES: usize = 16;

/// Bytes that are sent to one peer before the same frames are sent to the next. If the peers' links are slower than
/// this node's, alternating keeps all of them busy instead of one at a time.
const BYTES_PER_PEER: usize = 60_000;

/// The epoll key for the receiving sockets.
const SOCKET: u64 = 0;
/// The epoll key for interface changes.
const WATCH: u64 = 1;
/// The epoll key for answers of the resolver.
const NAMES: u64 = 2;
/// The epoll key for sockets that have send space again.
const WRITABLE: u64 = 3;

/// The transport.
#[derive(Debug)]
pub struct Udp {
    node: NodeId,
    config: NetConfig,
    peers: AddressBook,
    /// The other members of the ring.
    members: Vec<NodeId>,
    identities: Identities,
    /// Replaces `identities` where there is no nodelist.
    discovery: Option<Discovery>,
    ports: Option<Ports>,
    /// The index of the interface that `ports` are bound on.
    index: u32,
    epoll: Epoll,
    interfaces: Interfaces,
    names: Option<Names>,
    buffers: Buffers,
    /// Received tokens, held until the multicasts that arrived before them have been read.
    held: Vec<Run>,
    stats: Stats,
    check_at: Option<Instant>,
    resolve_at: Option<Instant>,
    /// The last sender whose address is not in the nodelist, until it is reported.
    unlisted_sender: Option<IpAddr>,
    /// The last sender that used an incompatible protocol, and that protocol's name, until they are reported.
    foreign: Option<(IpAddr, &'static str)>,
    reports: Reports,
    /// The link status that was last reported to the node.
    links: Vec<Link>,
}

impl Udp {
    /// Creates the transport. Its sockets are bound as soon as the local address exists, which may be later.
    pub fn new(node: NodeId, config: NetConfig, now: Instant) -> io::Result<Udp> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        let mut reports = Reports::default();
        let kind = if config.transport == TransportKind::Udp { "Multicast" } else { "Unicast" };
        reports.log(LogLevel::Notice, format!("Initializing transport (UDP/IP {kind})."));
        let interfaces = Interfaces::new()?;
        epoll.add(&interfaces, EpollEvent::new(EpollFlags::EPOLLIN, WATCH))?;
        let peers = AddressBook::new(&config);
        let mut names = None;
        if peers.names(Occasion::Load).next().is_some() {
            let thread = Names::new()?;
            epoll.add(&thread, EpollEvent::new(EpollFlags::EPOLLIN, NAMES))?;
            names = Some(thread);
        }
        let mut net = Udp {
            node,
            discovery: if config.discovery { Some(Discovery::new(node)) } else { None },
            config,
            peers,
            members: Vec::new(),
            identities: Identities::new(node),
            ports: None,
            index: 0,
            epoll,
            interfaces,
            names,
            buffers: Buffers::new(),
            held: Vec::new(),
            stats: Stats::default(),
            check_at: None,
            resolve_at: None,
            unlisted_sender: None,
            foreign: None,
            reports,
            links: Vec::new(),
        };
        net.resolve(Occasion::Load, now);
        net.check_interface(now);
        Ok(net)
    }

    /// The link status of all nodes, if it has changed since the last report.
    fn changed_links(&mut self) -> Option<Vec<Link>> {
        let (up, transport) = (self.is_up(), self.config.transport);
        let others =
            self.peers.list().iter().filter(|peer| peer.node != NodeId(0)).map(|peer| (peer.node, peer.address));
        let link = |(node, address)| links::one(node, 0, address, up, transport);
        let is_guest = |node: &NodeId| self.members.contains(node) && self.peers.get(*node).is_none();
        let guests = self.identities.guests.addresses().iter().filter(|(node, _)| is_guest(node));
        let others = others.chain(guests.map(|(node, address)| (*node, Some(*address))));
        let now: Vec<Link> = others.chain([(self.node, self.peers.own())]).map(link).collect();
        if now == self.links {
            return None;
        }
        self.links.clone_from(&now);
        Some(now)
    }

    /// Brings ids, destinations and sockets in line with the current peers.
    fn update_peers(&mut self) {
        match &self.discovery {
            Some(discovery) if self.config.transport == TransportKind::Udp => self.peers.replace(discovery.addresses()),
            Some(discovery) => self.peers.identify(discovery.addresses()),
            None => {}
        }
        if let Some(ports) = &mut self.ports {
            self.peers.set_destinations(self.config.port, self.index);
            ports.retain(|node| self.peers.list().iter().any(|peer| peer.node == node));
        }
    }

    /// Whether there are sockets.
    fn is_up(&self) -> bool {
        self.ports.is_some()
    }

    /// Sends the frames to every peer, [`BYTES_PER_PEER`] at a time: one peer processes them while they are sent to the
    /// next, and they are still in the CPU cache. The recipient of the token comes last, so that no node can learn of
    /// frames from the token before they have been sent to it.
    fn send_to_each(&mut self, runs: &[(NodeId, Run)]) {
        // Whether any of the frames, such as the token, is addressed to the peer `node` alone.
        let single = |node: NodeId| runs.iter().any(|(to, _)| *to == node);
        let (mut first, mut last) = (Vec::new(), Vec::new());
        for peer in self.peers.list() {
            let Some(to) = peer.to else {
                let for_peer = runs.iter().filter(|(to, _)| to.0 == 0 || *to == peer.node).map(|(_, run)| run);
                self.stats.lost(Errno::EHOSTUNREACH, count(for_peer));
                continue;
            };
            if single(peer.node) { &mut last } else { &mut first }.push((peer.node, to));
        }
        // From here on, `first` holds all peers that have a destination, in the order in which they are served.
        first.append(&mut last);
        let mut list: Vec<&Run> = Vec::new();
        let mut rest = runs;
        while !rest.is_empty() {
            let mut bytes = 0;
            let ends = |(_, run): &(NodeId, Run)| {
                bytes += run.bytes().len();
                bytes >= BYTES_PER_PEER
            };
            let (turn, later) = rest.split_at(rest.iter().position(ends).map_or(rest.len(), |at| at + 1));
            rest = later;
            for (node, to) in &first {
                list.clear();
                list.extend(turn.iter().filter(|(to, _)| to.0 == 0 || to == node).map(|(_, run)| run));
                if !list.is_empty() {
                    self.send_list(*node, to, &list);
                }
            }
        }
    }

    fn send_to_group(&mut self, runs: &[(NodeId, Run)]) {
        let Some(Ports::Udp { to: group, .. }) = &self.ports else { return };
        let group = *group;
        for same in runs.chunk_by(|(a, _), (b, _)| a == b) {
            let list: Vec<&Run> = same.iter().map(|(_, run)| run).collect();
            let node = same[0].0;
            if node.0 == 0 {
                self.send_list(node, &group, &list);
            } else if let Some(to) = self.destination(node) {
                self.send_list(node, &to, &list);
            } else {
                self.stats.lost(Errno::EHOSTUNREACH, count(list));
            }
        }
    }

    /// Sends the status frames (evensong's messages for failure detection) whose addressee has no known address. With
    /// udp they go to the multicast group, and with udpu to all peers with unknown ids. A status frame names its
    /// addressee, so only that node answers. All other frames stay in `outbox`.
    ///
    /// The address of another ring's member can be unknown, because only that ring's representative reveals its own.
    fn send_to_unknown(&mut self, outbox: &mut Outbox) {
        let is_unknown =
            |(to, run): &(NodeId, Run)| to.0 != 0 && is_status(run.bytes()) && self.destination(*to).is_none();
        if !outbox.runs().iter().any(is_unknown) {
            return;
        }
        let (unknown, known): (Vec<_>, Vec<_>) = outbox.drain().partition(is_unknown);
        for (to, run) in known {
            outbox.push(to, run);
        }
        let targets: Vec<Destination> = match &self.ports {
            Some(Ports::Udp { to: group, .. }) => vec![*group],
            _ => self.peers.list().iter().filter(|peer| peer.node == NodeId(0)).filter_map(|peer| peer.to).collect(),
        };
        let list: Vec<&Run> = unknown.iter().map(|(_, run)| run).collect();
        if targets.is_empty() {
            self.stats.lost(Errno::EHOSTUNREACH, count(list.iter().copied()));
        }
        for to in &targets {
            self.send_list(NodeId(0), to, &list);
        }
    }

    /// Where unicast frames for `node` go. It may be a listed node, or a guest: an unlisted node that `identities` has
    /// admitted.
    fn destination(&self, node: NodeId) -> Option<Destination> {
        let guest = || {
            let address = self.identities.guests.addresses().get(&node)?;
            Some(Destination::new(socket_address(*address, self.config.port, self.index)))
        };
        self.peers.get(node).and_then(|peer| peer.to).or_else(guest)
    }

    fn send_list(&mut self, node: NodeId, to: &Destination, list: &[&Run]) {
        let Some(ports) = &mut self.ports else { return };
        let sender = match ports.sender(node) {
            Ok(sender) => sender,
            Err(error) => {
                let errno = error.raw_os_error().map_or(Errno::UnknownErrno, Errno::from_raw);
                return self.stats.lost(errno, count(list.iter().copied()));
            }
        };
        self.stats.last_error = None;
        sender.send(to, list, &mut self.stats);
        if let Some(symptom) = self.stats.last_error.take().and_then(Symptom::of_send) {
            self.reports.note(self.peers.get(node).map_or(NodeId(0), |peer| peer.node), LinkId(0), symptom);
        }
        sender.await_space(&self.epoll, WRITABLE);
    }

    fn send_waiting(&mut self) {
        let Some(ports) = &mut self.ports else { return };
        for sender in ports.senders() {
            sender.resume(&self.epoll, &mut self.stats);
        }
    }

    fn resolve(&mut self, occasion: Occasion, now: Instant) {
        self.resolve_at = None;
        let Some(names) = &mut self.names else { return };
        names.ask(self.peers.names(occasion), occasion);
        if self.peers.names(Occasion::Retry).next().is_some() {
            self.resolve_at = Some(now + RETRY_INTERVAL);
        }
    }

    fn on_resolved(&mut self, now: Instant) {
        let Some(names) = &mut self.names else { return };
        let answers = names.take();
        let (before, mut taken) = (self.peers.own(), self.peers.taken().collect());
        let changed = self.peers.found(&answers, &self.members, &mut taken, &mut self.reports);
        if self.peers.own() != before {
            self.close();
        }
        if changed || self.peers.own().is_none() {
            self.peers.set_destinations(self.config.port, self.index);
            self.check_interface(now);
        }
    }

    /// Checks whether the local address is on an interface that is up, and opens or closes the sockets accordingly.
    fn check_interface(&mut self, now: Instant) {
        let found = match self.peers.own().map(|own| (own, self.interfaces.find(own))) {
            Some((own, Ok(index))) => index.map(|index| (own, index)),
            Some((_, Err(error))) => {
                // Existing sockets stay open, so that this error does not make the node appear dead to its peers.
                if self.ports.is_none() {
                    self.reports.fault(format!("Cannot list the network interfaces: {error}"));
                }
                self.check_at = Some(now + self.config.downcheck);
                return;
            }
            None => None,
        };
        match found {
            Some((_, index)) if self.ports.is_some() && index == self.index => {}
            Some((own, index)) => {
                self.close();
                self.open(own, index);
            }
            None if self.ports.is_some() => {
                self.close();
                self.reports.log(LogLevel::Notice, "The network interface is down.".to_owned());
            }
            None => {
                let absent = |own| format!("The local address {own} is not on any interface that is up");
                if let Some(why) = self.peers.own().map(absent).or_else(|| self.peers.own_fault()) {
                    self.reports.fault(why);
                }
            }
        }
        // While the sockets are open, netlink reports changes, so no timer is needed.
        self.check_at = if self.ports.is_none() { Some(now + self.config.downcheck) } else { None };
    }

    fn open(&mut self, own: IpAddr, index: u32) {
        let ports = Ports::bind(&self.config, own, index).and_then(|ports| {
            for socket in ports.readable() {
                self.epoll.add(socket, EpollEvent::new(EpollFlags::EPOLLIN, SOCKET))?;
            }
            Ok(ports)
        });
        match ports {
            Ok(ports) => {
                self.reports.log(LogLevel::Notice, format!("The network interface [{own}] is now up."));
                if let Ok(SocketBuffers { receive, send }) = ports.main_receiver().buffers() {
                    self.reports
                        .log(LogLevel::Debug, format!("Socket buffers: receive {receive} bytes, send {send} bytes"));
                }
                self.reports.clear_fault();
                self.ports = Some(ports);
                if let Some(text) = self.socket_buffers().and_then(|granted| capped_buffers(granted, SOCKET_BUFFER)) {
                    self.reports.log(LogLevel::Warning, text);
                }
                self.index = index;
                self.peers.set_destinations(self.config.port, index);
            }
            Err(error) => {
                self.reports.fault(format!("Cannot bind to {own}, port {}: {error}", self.config.port));
            }
        }
    }

    /// Closes the sockets, and counts their queued frames as lost.
    fn close(&mut self) {
        // Closing takes a socket out of the epoll set.
        let ports = self.ports.take();
        let waiting: usize =
            ports.into_iter().map(|mut ports| ports.senders().map(|s| s.waiting()).sum::<usize>()).sum();
        self.stats.lost(Errno::ENETDOWN, waiting);
    }
}

impl Transport for Udp {
    fn reconfigure(&mut self, config: NetConfig, now: Instant) -> io::Result<()> {
        let peers = AddressBook::new(&config);
        if self.names.is_none() && peers.names(Occasion::Load).next().is_some() {
            let thread = Names::new()?;
            self.epoll.add(&thread, EpollEvent::new(EpollFlags::EPOLLIN, NAMES))?;
            self.names = Some(thread);
        }
        let peers = self.peers.carried_over(peers, &self.members, &mut self.reports);
        if peers.own() != self.peers.own() {
            self.close();
        }
        self.peers = peers;
        self.config = config;
        self.identities.reload();
        self.update_peers();
        self.refresh(now);
        Ok(())
    }

    fn apply_map(&mut self, map: &Map) {
        let listed = map.get("totem.block_unlisted_ips").and_then(Value::as_text);
        self.config.block_unlisted = listed != Some("no");
        let downcheck = map.get("runtime.config.totem.downcheck").and_then(Value::as_u64);
        self.config.downcheck = downcheck.map_or(self.config.downcheck, Duration::from_millis);
    }

    fn set_members(&mut self, members: &[NodeId]) {
        let others = members.iter().filter(|member| **member != self.node);
        if !others.clone().eq(&self.members) {
            self.members = others.copied().collect();
            for member in &self.members {
                self.peers.mark_working(*member);
            }
        }
        self.discovery.as_mut().unwrap_or(&mut self.identities.guests).set_members(members);
    }

    fn refresh(&mut self, now: Instant) {
        self.resolve(Occasion::Load, now);
        self.check_interface(now);
    }

    fn deadline(&self) -> Option<Instant> {
        [self.check_at, self.resolve_at].into_iter().flatten().min()
    }

    fn tick(&mut self, now: Instant) {
        if self.resolve_at.is_some_and(|at| at <= now) {
            self.resolve(Occasion::Retry, now);
        }
        if self.check_at.is_some_and(|at| at <= now) {
            self.check_interface(now);
        }
    }

    fn handle_ready(&mut self, now: Instant) {
        let mut events = [EpollEvent::empty(); 8];
        for event in ready(&self.epoll, &mut events) {
            match event.data() {
                WATCH if self.interfaces.update() => self.check_interface(now),
                NAMES => self.on_resolved(now),
                WRITABLE => self.send_waiting(),
                _ => {}
            }
        }
        if let Some(from) = self.unlisted_sender.take() {
            self.reports.unlisted(from, self.stats.unlisted, now);
            self.reports.note(NodeId(0), LinkId(0), Symptom::unlisted(from));
        }
        if let Some((from, node)) = self.identities.rejected.take() {
            self.reports.wrong_id(from, node, now);
            let owner = self.peers.list().iter().find(|peer| peer.address == Some(from)).or(self.peers.get(node));
            let symptom = Symptom::Rejected(format!("{from} calls itself node {}", node.0));
            self.reports.note(owner.map_or(NodeId(0), |peer| peer.node), LinkId(0), symptom);
        }
        if let Some((from, node)) = self.discovery.as_mut().and_then(|discovery| discovery.conflict.take()) {
            self.reports.duplicate_id(from, node, now);
        }
        if let Some((from, protocol)) = self.foreign.take() {
            if self.discovery.is_some() {
                self.reports.foreign_sender(from, protocol, now);
            } else if let Some(peer) = self.peers.list().iter().find(|peer| peer.address == Some(from)) {
                self.reports.foreign(peer.node, from, protocol);
                self.reports.note(peer.node, LinkId(0), Symptom::Protocol(protocol));
            }
        }
    }

    fn receive(&mut self, frames: &mut Vec<Run>) -> bool {
        let Udp {
            ports: Some(ports),
            buffers,
            stats,
            peers,
            config,
            held,
            unlisted_sender,
            foreign,
            identities,
            discovery,
            ..
        } = self
        else {
            return false;
        };
        let own = peers.own();
        // Without a nodelist, udp accepts any sender, while udpu accepts only the configured addresses, to which it can
        // reply.
        let blocks = if config.discovery { config.transport == TransportKind::Udpu } else { config.block_unlisted };
        // Only udp admits unlisted nodes. With udpu they would receive nothing, and so could only disturb the ring.
        let takes_guests = config.transport == TransportKind::Udp;
        let mut accept = |from: IpAddr, stats: &mut Stats| {
            if Some(from) == own {
                stats.own += 1;
                return false;
            }
            if blocks && !peers.has(from) {
                stats.unlisted += 1;
                *unlisted_sender = Some(from);
                return false;
            }
            true
        };
        let mut keep = |list: &mut Vec<Run>, from, run: Run| {
            if let Some(protocol) = foreign::foreign(run.frame(0)) {
                *foreign = Some((from, protocol));
            }
            let admitted = match discovery {
                // Every frame is checked, because a join need not be the first frame of its run.
                Some(discovery) => run.frames().all(|frame| discovery.admit(from, frame)),
                None => identities.admit(from, run.frame(0), peers, takes_guests),
            };
            if admitted {
                list.push(run);
            }
        };
        let more = match ports {
            Ports::Udpu { main, .. } => main.receive(buffers, stats, accept, |from, run| keep(frames, from, run)),
            Ports::Udp { group, token, .. } => {
                // A token is delivered after the multicasts that arrived before it, up to `BATCHES` batches of them.
                let mut more = token.receive(buffers, stats, &mut accept, |from, run| keep(held, from, run));
                let mut batches = 0;
                while group.receive(buffers, stats, &mut accept, |from, run| keep(frames, from, run)) {
                    batches += 1;
                    if batches == BATCHES {
                        more = true;
                        break;
                    }
                }
                frames.append(held);
                more
            }
        };
        if self.discovery.as_mut().is_some_and(Discovery::take_changed) {
            self.update_peers();
        }
        more
    }

    fn send(&mut self, outbox: &mut Outbox) {
        if outbox.is_empty() {
            return;
        }
        if let Some(ports) = &mut self.ports {
            ports.set_batching(outbox.batching());
        }
        self.send_to_unknown(outbox);
        if self.ports.is_none() {
            self.stats.lost(Errno::ENETDOWN, outbox.len());
        } else if matches!(self.ports, Some(Ports::Udp { .. })) {
            self.send_to_group(outbox.runs());
        } else {
            self.send_to_each(outbox.runs());
        }
        outbox.clear();
    }

    fn unsent_bytes(&mut self) -> usize {
        self.ports.as_mut().map_or(0, |ports| ports.unsent_bytes(&self.members))
    }

    fn poll_event(&mut self) -> Option<Event> {
        self.reports.pop().or_else(|| self.changed_links().map(Event::Links))
    }

    fn routes(&self, peers: &[NodeId]) -> Vec<Route> {
        let at = |address| socket_address(address, self.config.port, self.index);
        let guest = |node: &NodeId| self.identities.guests.addresses().get(node).copied();
        let address = |node: &NodeId| self.peers.get(*node).and_then(|peer| peer.address).or_else(|| guest(node));
        let to = peers.iter().filter_map(address).map(at).collect();
        self.peers.own().map(|own| Route { from: at(own), dscp: self.config.dscp, to }).into_iter().collect()
    }

    fn socket_buffers(&self) -> Option<SocketBuffers> {
        // All sockets request the same sizes under the same limits.
        self.ports.as_ref()?.main_receiver().buffers().ok()
    }

    fn take_symptoms(&mut self) -> Symptoms {
        std::mem::take(&mut self.reports.symptoms)
    }

    fn local_faults(&self) -> Vec<(LinkId, String)> {
        self.reports.current_fault().map(|fault| (LinkId(0), fault.clone())).into_iter().collect()
    }

    fn stats(&self) -> &Stats {
        &self.stats
    }
}

impl AsFd for Udp {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.epoll.0.as_fd()
    }
}
