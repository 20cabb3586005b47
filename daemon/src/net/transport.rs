//! The transport as the event loop sees it: one descriptor to wait for, frames in, frames out,
//! and a clock for what has to be tried again.

mod remarks;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, Instant};

use evensong_core::links::Link;
use evensong_core::map::Map;
use evensong_core::output::LogLevel;
use evensong_core::run::Run;
use evensong_proto::ids::NodeId;
use evensong_proto::Value;
use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};

use super::buffers::Buffers;
use super::counters::Counters;
use super::interface::{self, Watch};
use super::links;
use super::names::Names;
use super::outbox::{count, Outbox};
use super::peers::Peers;
use super::plan::{NetConfig, Transport};
use super::port::Destination;
use super::ports::Ports;

/// How often names that are not found are looked up again.
const ASK_AGAIN: Duration = Duration::from_secs(2);
/// Most batches of multicasts that are read for one token.
const BATCHES: usize = 16;

/// Bytes that go to one peer before the next one gets them.
const TURN: usize = 60_000;

const SOCKET: u64 = 0;
const WATCH: u64 = 1;
const NAMES: u64 = 2;
const ROOM: u64 = 3;

/// All of the network.
#[derive(Debug)]
pub struct Net {
    config: NetConfig,
    peers: Peers,
    ports: Option<Ports>,
    /// The interface that `ports` are bound on.
    index: u32,
    epoll: Epoll,
    watch: Option<Watch>,
    names: Option<Names>,
    buffers: Buffers,
    held: Vec<Run>,
    counters: Counters,
    look_at: Option<Instant>,
    ask_at: Option<Instant>,
    /// When packets of strangers were last mentioned in the log, and whose were dropped since.
    strangers_said: Option<Instant>,
    stranger: Option<IpAddr>,
    /// What nodes speak that are not understood, and whether that is news for the statistics map.
    foreign: BTreeMap<NodeId, (&'static str, bool)>,
    /// What the log has been told of that.
    foreign_said: BTreeSet<(NodeId, &'static str)>,
    /// Why there are no sockets, and what of it the statistics map says.
    trouble: String,
    told: String,
    log: Vec<(LogLevel, String)>,
    /// What the node was told last.
    links: Vec<Link>,
}

impl Net {
    /// Sets it up; sockets are bound when the address is there, at once or later.
    pub fn new(config: NetConfig, now: Instant) -> io::Result<Net> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        let mut log = Vec::new();
        let watch = match Watch::new() {
            Ok(watch) => {
                epoll.add(&watch, EpollEvent::new(EpollFlags::EPOLLIN, WATCH))?;
                Some(watch)
            }
            Err(error) => {
                log.push((LogLevel::Warning, format!("Changes of interfaces are not told by the kernel: {error}")));
                None
            }
        };
        let peers = Peers::new(&config);
        let mut names = None;
        if peers.names(true).next().is_some() {
            let thread = Names::new()?;
            epoll.add(&thread, EpollEvent::new(EpollFlags::EPOLLIN, NAMES))?;
            names = Some(thread);
        }
        let mut net = Net {
            config,
            peers,
            ports: None,
            index: 0,
            epoll,
            watch,
            names,
            buffers: Buffers::new(),
            held: Vec::new(),
            counters: Counters::default(),
            look_at: None,
            ask_at: None,
            strangers_said: None,
            stranger: None,
            foreign: BTreeMap::new(),
            foreign_said: BTreeSet::new(),
            trouble: String::new(),
            told: String::new(),
            log,
            links: Vec::new(),
        };
        net.ask(true, now);
        net.look(now);
        Ok(net)
    }

    /// What was counted.
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// Lines for the log.
    pub fn take_log(&mut self) -> Vec<(LogLevel, String)> {
        std::mem::take(&mut self.log)
    }

    /// Addresses and links of all nodes, if they are not what was told last.
    pub fn changed_links(&mut self, own: NodeId) -> Option<Vec<Link>> {
        let (up, transport) = (self.is_up(), self.config.transport);
        let others = self.peers.list().iter().map(|peer| (peer.node, peer.address));
        let link = |(node, address)| links::one(node, 0, address, up, transport);
        let now: Vec<Link> = others.chain([(own, self.peers.own())]).map(link).collect();
        (now != self.links).then(|| {
            self.links.clone_from(&now);
            now
        })
    }

    /// Whether there are sockets.
    pub fn is_up(&self) -> bool {
        self.ports.is_some()
    }

    /// Goes over to another list of nodes; everything else that the transport was made with stays.
    pub fn reconfigure(&mut self, config: NetConfig, now: Instant) -> io::Result<()> {
        let peers = self.peers.renewed(&config);
        if self.names.is_none() && peers.names(true).next().is_some() {
            let thread = Names::new()?;
            self.epoll.add(&thread, EpollEvent::new(EpollFlags::EPOLLIN, NAMES))?;
            self.names = Some(thread);
        }
        (self.peers, self.config) = (peers, config);
        if let Some(ports) = &mut self.ports {
            self.peers.aim(self.config.port, self.index);
            ports.retain(|node| self.peers.list().iter().any(|peer| peer.node == node));
        }
        self.reread(now);
        Ok(())
    }

    /// Does as the configuration map says now, as far as that can change at run time.
    pub fn follow(&mut self, map: &Map) {
        let listed = map.get("totem.block_unlisted_ips").and_then(Value::as_text);
        self.config.block_unlisted = listed.map_or(self.config.transport == Transport::Udpu, |word| word != "no");
        let downcheck = map.get("runtime.config.totem.downcheck").and_then(Value::as_u64);
        self.config.downcheck = downcheck.map_or(self.config.downcheck, Duration::from_millis);
    }

    /// Looks all names up again.
    pub fn reread(&mut self, now: Instant) {
        self.ask(true, now);
        self.look(now);
    }

    /// When [`Net::tick`] wants to be called.
    pub fn deadline(&self) -> Option<Instant> {
        [self.look_at, self.ask_at].into_iter().flatten().min()
    }

    /// Does what is due.
    pub fn tick(&mut self, now: Instant) {
        if self.ask_at.is_some_and(|at| at <= now) {
            self.ask(false, now);
        }
        if self.look_at.is_some_and(|at| at <= now) {
            self.look(now);
        }
    }

    /// Handles what the descriptor tells but for frames: changes of interfaces, answers about
    /// names, room in the socket.
    pub fn attend(&mut self, now: Instant) {
        let mut events = [EpollEvent::empty(); 8];
        let count = self.epoll.wait(&mut events, EpollTimeout::ZERO).unwrap_or(0);
        for event in &events[..count] {
            match event.data() {
                WATCH => {
                    if let Some(watch) = &self.watch {
                        watch.drain();
                    }
                    self.look(now);
                }
                NAMES => self.hear(now),
                ROOM => self.send_waiting(),
                _ => {}
            }
        }
        self.tell_of_strangers(now);
        self.tell_of_dialects();
    }

    /// Reads frames, in an order in which the node can take them; true when there may be more.
    /// With multicast, a token is put behind all multicasts that came before it.
    pub fn receive(&mut self, frames: &mut Vec<Run>) -> bool {
        let Net { ports: Some(ports), buffers, counters, peers, config, held, stranger, .. } = self else {
            return false;
        };
        let own = peers.own();
        let accept = |from: IpAddr, counters: &mut Counters| {
            if Some(from) == own {
                counters.own += 1;
                return false;
            }
            if config.block_unlisted && !peers.has(from) {
                counters.unlisted += 1;
                *stranger = Some(from);
                return false;
            }
            true
        };
        let mut accept = accept;
        match ports {
            Ports::Udpu { main, .. } => main.receive(buffers, counters, accept, frames),
            Ports::Udp { group, token, .. } => {
                let mut more = token.receive(buffers, counters, &mut accept, held);
                let mut batches = 0;
                while group.receive(buffers, counters, &mut accept, frames) {
                    batches += 1;
                    if batches == BATCHES {
                        more = true;
                        break;
                    }
                }
                frames.append(held);
                more
            }
        }
    }

    /// Sends what is in the box and empties it. Per destination, order is kept.
    pub fn send(&mut self, outbox: &mut Outbox) {
        if outbox.is_empty() {
            return;
        }
        if self.ports.is_none() {
            self.counters.lost(Errno::ENETDOWN, outbox.len());
        } else if matches!(self.ports, Some(Ports::Udp { .. })) {
            self.send_to_group(outbox.runs());
        } else {
            self.send_to_each(outbox.runs());
        }
        outbox.clear();
    }

    /// Every peer gets its frames, some at a time: while one peer works on them they are on
    /// their way to another, and still in the processor's cache. The one that gets the
    /// token comes last, so that nobody can hear of frames before they are on their way to him.
    fn send_to_each(&mut self, runs: &[(NodeId, Run)]) {
        let single = |node: NodeId| runs.iter().any(|(to, _)| *to == node);
        let (mut first, mut last) = (Vec::new(), Vec::new());
        for peer in self.peers.list() {
            let Some(to) = peer.to else {
                let for_it = runs.iter().filter(|(to, _)| to.0 == 0 || *to == peer.node).map(|(_, run)| run);
                self.counters.lost(Errno::EHOSTUNREACH, count(for_it));
                continue;
            };
            if single(peer.node) { &mut last } else { &mut first }.push((peer.node, to));
        }
        first.append(&mut last);
        let mut list: Vec<&Run> = Vec::new();
        let mut rest = runs;
        while !rest.is_empty() {
            let mut bytes = 0;
            let ends = |(_, run): &(NodeId, Run)| {
                bytes += run.bytes().len();
                bytes >= TURN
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
            } else if let Some(to) = self.peers.list().iter().find(|peer| peer.node == node).and_then(|peer| peer.to) {
                self.send_list(node, &to, &list);
            } else {
                self.counters.lost(Errno::EHOSTUNREACH, count(list));
            }
        }
    }

    fn send_list(&mut self, node: NodeId, to: &Destination, list: &[&Run]) {
        let Some(ports) = &mut self.ports else { return };
        let sender = match ports.sender(node) {
            Ok(sender) => sender,
            Err(error) => {
                let errno = error.raw_os_error().map_or(Errno::UnknownErrno, Errno::from_raw);
                return self.counters.lost(errno, count(list.iter().copied()));
            }
        };
        let waited = sender.waits();
        sender.send(to, list, &mut self.counters);
        if sender.waits() && !waited {
            if let Err(error) = self.epoll.add(&*sender, EpollEvent::new(EpollFlags::EPOLLOUT, ROOM)) {
                self.log.push((LogLevel::Warning, format!("Cannot watch a socket for room: {error}")));
            }
        }
    }

    fn send_waiting(&mut self) {
        let Some(ports) = &mut self.ports else { return };
        for sender in ports.senders().filter(|sender| sender.waits()) {
            sender.go_on(&mut self.counters);
            if !sender.waits() {
                // It fails where it could not be added.
                let _unwatched = self.epoll.delete(&*sender);
            }
        }
    }

    fn ask(&mut self, all: bool, now: Instant) {
        self.ask_at = None;
        let Some(names) = &mut self.names else { return };
        names.ask(self.peers.names(all));
        if self.peers.names(false).next().is_some() {
            self.ask_at = Some(now + ASK_AGAIN);
        }
    }

    fn hear(&mut self, now: Instant) {
        let Some(names) = &mut self.names else { return };
        let answers = names.take();
        let before = self.peers.own();
        let mut said = Vec::new();
        let changed = self.peers.found(&answers, &mut said);
        for (good, text) in said {
            self.log.push((if good { LogLevel::Notice } else { LogLevel::Warning }, text));
        }
        if self.peers.own() != before {
            self.close();
        }
        if changed {
            self.peers.aim(self.config.port, self.index);
            self.look(now);
        }
    }

    /// Looks whether the own address is there, and makes or gives up the sockets.
    fn look(&mut self, now: Instant) {
        let found = match self.peers.own().map(|own| (own, interface::find(own))) {
            Some((own, Ok(index))) => index.map(|index| (own, index)),
            Some((_, Err(error))) => {
                // Sockets that are there stay: others must not take this node for dead because of it.
                if self.ports.is_none() {
                    self.complain(format!("Cannot list the interfaces: {error}"));
                }
                self.look_at = Some(now + self.config.downcheck);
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
                self.log.push((LogLevel::Notice, "The network interface is down.".to_owned()));
            }
            None => {
                let why = match self.peers.own() {
                    Some(own) => format!("No interface that is up has the address {own} of this node"),
                    None => format!("The address of this node, {}, is not known yet", self.config.own),
                };
                self.complain(why);
            }
        }
        // While there are sockets, the kernel tells when that may have changed.
        let wait = self.ports.is_none() || self.watch.is_none();
        self.look_at = wait.then(|| now + self.config.downcheck);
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
                self.log.push((LogLevel::Notice, format!("The network interface [{own}] is now up.")));
                if let Ok(room) = ports.hearing().receive_room() {
                    self.log.push((LogLevel::Debug, format!("Receive buffer of the socket: {room} bytes")));
                }
                let far = |peer: &super::peers::Listed| peer.address.is_some_and(|address| !address.is_loopback());
                if own.is_loopback() && self.peers.list().iter().any(far) {
                    let text = format!("{} is {own}, which other hosts cannot reach: see /etc/hosts", self.config.own);
                    self.log.push((LogLevel::Error, text));
                }
                self.trouble.clear();
                self.ports = Some(ports);
                self.index = index;
                self.peers.aim(self.config.port, index);
            }
            Err(error) => {
                self.complain(format!("Cannot use the address {own}, port {}: {error}", self.config.port));
            }
        }
    }

    /// Gives the sockets up, with what waits in them.
    fn close(&mut self) {
        // Closing takes a socket out of the epoll set.
        let ports = self.ports.take();
        let waiting: usize =
            ports.into_iter().map(|mut ports| ports.senders().map(|s| s.waiting()).sum::<usize>()).sum();
        self.counters.lost(Errno::ENETDOWN, waiting);
    }
}

impl AsFd for Net {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.epoll.0.as_fd()
    }
}
