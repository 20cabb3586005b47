//! The knet state machine of one node: it routes outgoing frames over the links to its peers, accepts incoming packets,
//! and runs the timers of pings and path MTU probes. It performs no I/O.
//!
//! Status frames get special treatment. They are an evensong extension of Totem (`crate::wire::status`): members
//! exchange them while the token is late, to find out which nodes are still alive.

use std::collections::VecDeque;
use std::net::IpAddr;

use evensong_proto::ids::{LinkId, NodeId};

use super::batch::{advance, Batch};
use super::event::{Control, Event, Kind, LinkStatus, Local, Path};
use super::explain::explain;
use super::heartbeat::{PingThrottle, SAME_TOKEN_DELAY};
use super::host::{Arrival, Host};
use super::link::Link;
use super::session::Serial;
use super::settings::Settings;
use super::wire::{Body, Data, Packet, Rejected, DATA_HEADER, HEADER_MAX};
use super::{OpenedPacket, Overhead, Protection, FRAME_MAX, LINKS_MAX};
use crate::debug::LinkEvent;
use crate::run::Run;
use crate::stats::knet::{DropCounters, KnetStats, LinkCounters, Peers};
use crate::time::{Instant, Span};
use crate::wire::frame::{FrameHeader, FrameType};
use crate::wire::status::{is_status, Mark};

/// Each time the data sequence number passes a multiple of this, an extra ping reports it to all peers. That keeps the
/// duplicate filter of a peer current even if it receives no data.
const ANNOUNCE_EVERY: u16 = 8191;
/// A timer that runs this late means that the process was paused.
const PAUSE: Span = Span::from_millis(100);
/// The data MTU reserves space for the largest header. A data packet's header is shorter by this many bytes.
const SPARE: u32 = (HEADER_MAX - DATA_HEADER) as u32;
/// Frames up to this size fit the minimum MTU with any encryption.
const SMALL: usize = 400;

/// A received frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Frame<'a> {
    /// The sender.
    pub from: NodeId,
    /// The compression model of `bytes`, or 0 if they are not compressed.
    pub compression: u8,
    /// The contents.
    pub bytes: &'a [u8],
}

/// The knet protocol. The caller regularly drains [`Engine::poll_control`] and [`Engine::poll_event`].
#[derive(Debug)]
pub struct Engine {
    local: Local,
    /// The peers ("hosts" in libknet), sorted by node id.
    hosts: Vec<Host>,
    members: Vec<NodeId>,
    deadline: Option<Instant>,
    data_mtu: u32,
    /// The lowest data MTU among the links in use whose MTU is measured or configured. It is `None` until there is such
    /// a link, and keeps its last value when no such link remains.
    measured_mtu: Option<u32>,
    /// The destination and bytes of the last unicast frame that may have been a token, and when it was first sent.
    last_unicast: (NodeId, Vec<u8>, Instant),
    reassembled: Vec<u8>,
    /// The size of the last probe that [`Engine::poll_control`] returned, in bytes.
    last_probe: u64,
    dropped: DropCounters,
}

impl Engine {
    /// Starts to ping all peers. `nonce` must be random. Its top 16 bits set the first sequence number, so that a
    /// delayed fragment from before a restart is unlikely to share its number with a new frame and corrupt it.
    pub fn new(node: NodeId, settings: Settings, nonce: u64, now: Instant) -> Engine {
        let (controls, events) = (VecDeque::new(), VecDeque::new());
        let (seq, carried) = ((nonce >> 48) as u16, [0; LINKS_MAX]);
        let mut engine = Engine {
            local: Local {
                node,
                nonce,
                seq,
                carried,
                throttle: PingThrottle::default(),
                settings: Settings::default(),
                controls,
                events,
            },
            hosts: Vec::new(),
            members: Vec::new(),
            deadline: None,
            data_mtu: settings.overhead.data_mtu(576, false),
            measured_mtu: None,
            last_unicast: (NodeId(0), Vec::new(), now),
            reassembled: Vec::new(),
            last_probe: 0,
            dropped: DropCounters::default(),
        };
        engine.reconfigure(settings, now);
        engine
    }

    /// Applies new settings. Links that remain stay up.
    pub fn reconfigure(&mut self, settings: Settings, now: Instant) {
        let mut old = std::mem::take(&mut self.hosts);
        for peer in settings.peers.iter().filter(|peer| peer.node != self.local.node) {
            let kept = old.iter().position(|host| host.node == peer.node);
            let mut host = kept.map_or_else(|| Host::new(peer.node), |at| old.swap_remove(at));
            host.configure(peer, &settings);
            self.hosts.push(host);
        }
        self.hosts.sort_by_key(|host| host.node);
        self.mark_members();
        if (settings.overhead, settings.mtu) != (self.local.settings.overhead, self.local.settings.mtu) {
            self.links_mut().for_each(|link| link.pmtu.restart());
        }
        self.local.settings = settings;
        self.advance(now);
    }

    /// The active settings.
    pub fn settings(&self) -> &Settings {
        &self.local.settings
    }

    /// Sets the members of the ring. If all links of a member time out, its grace period lasts until the ring removes
    /// it.
    pub fn set_members(&mut self, members: &[NodeId]) {
        if self.members != members {
            members.clone_into(&mut self.members);
            self.mark_members();
        }
    }

    /// The members of the ring, as last set.
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    fn mark_members(&mut self) {
        for host in &mut self.hosts {
            host.is_member = self.members.contains(&host.node);
        }
    }

    /// Checks all links and their MTUs now, because a local interface changed.
    pub fn recheck(&mut self, now: Instant) {
        for link in self.links_mut() {
            link.heartbeat.ping_early();
            link.pmtu.refresh();
        }
        self.advance(now);
    }

    /// Prepares `frames` for one peer, or for all if `to` is 0. Fills `paths` with the links to use; the caller must
    /// send every packet of the batch on each of them. Returns `None` if no destination is reachable, or a frame is
    /// empty or too large.
    ///
    /// Status frames take all links that can carry data. A status frame must be uncompressed and alone in `frames`.
    pub fn send(
        &mut self,
        to: NodeId,
        frames: Run,
        compression: u8,
        now: Instant,
        paths: &mut Vec<Path>,
    ) -> Option<Batch> {
        self.send_with(to, (frames, compression), self.local.settings.overhead, now, paths)
    }

    /// Like [`Engine::send`], for packets that are sealed with this `overhead`. It must not exceed the overhead in the
    /// settings.
    pub(super) fn send_with(
        &mut self,
        to: NodeId,
        (frames, compression): (Run, u8),
        overhead: Overhead,
        now: Instant,
        paths: &mut Vec<Path>,
    ) -> Option<Batch> {
        paths.clear();
        if frames.bytes().is_empty() || frames.stride() > FRAME_MAX {
            return None;
        }
        if compression == 0 && is_classic_join(frames.frame(0)) {
            self.on_classic_gather(now);
        }
        let (broadcast, before) = (to.0 == 0, self.local.seq);
        let status = compression == 0 && is_status(frames.frame(0));
        // A retransmitted token is the first sign of a failed link, so it is sent on all links.
        let urgent = !broadcast
            && !status
            && may_be_token(frames.frame(0), compression)
            && self.repeats(to, frames.bytes(), now);
        if status || urgent && now.since(self.last_unicast.2) > SAME_TOKEN_DELAY {
            self.strain(status.then_some(to), now);
        }
        let first = Data { seq: advance(before, 1), compression, broadcast, ..Data::default() };
        let batch = Batch { node: self.local.node, frames, first, fragment: (self.data_mtu + SPARE) as usize };
        let (packets, bytes) = batch.size(overhead);
        // Early pings help to choose among links. With only one link, they would just add load.
        let skips_early_pings = self.local.settings.links.len() == 1;
        let mut pings_early = false;
        for host in self.hosts.iter_mut().filter(|host| broadcast || host.node == to) {
            let route = if status { host.status_route() } else { host.route(self.local.settings.policy, urgent) };
            let known = paths.len();
            for link in host.links.iter_mut().filter(|link| route.has(link)) {
                link.on_data_sent(packets, bytes, &mut self.local);
                link.sent_large |= batch.frames.stride() > SMALL;
                paths.push(link.path);
            }
            // A status frame shows that the token is late.
            for link in host.links.iter_mut().filter(|_| status) {
                if !(link.heartbeat.is_failing() || skips_early_pings && link.heartbeat.is_up()) {
                    link.heartbeat.on_late_token(now);
                    self.deadline = self.deadline.min(Some(link.deadline(&self.local.settings).max(now)));
                }
            }
            // Ping a peer early after the first data that is sent to it, because libknet detects the next restart of
            // this node only if it has seen a ping with a nonzero sequence number.
            if paths.len() > known && host.on_data_sent() {
                host.links
                    .iter_mut()
                    .filter(|link| link.heartbeat.is_up())
                    .for_each(|link| link.heartbeat.ping_early());
                pings_early = true;
            }
        }
        if paths.is_empty() {
            return None;
        }
        let seq = advance(before, batch.frames.len());
        self.local.seq = seq;
        if seq / ANNOUNCE_EVERY != before / ANNOUNCE_EVERY {
            let links = self.hosts.iter_mut().flat_map(|host| &mut host.links);
            links.for_each(|link| link.announce(&mut self.local));
        }
        if urgent && !skips_early_pings {
            self.links_mut().filter(|link| link.heartbeat.is_up()).for_each(|link| link.heartbeat.ping_early());
            pings_early = true;
        }
        if pings_early {
            self.summarize(now);
        }
        Some(batch)
    }

    /// This node is sending a join message of corosync's membership protocol. See `Host::on_classic_gather`.
    #[cold]
    fn on_classic_gather(&mut self, now: Instant) {
        if self.hosts.iter_mut().map(Host::on_classic_gather).filter(|changed| *changed).count() > 0 {
            self.advance(now);
        }
    }

    /// Rations the extra pings to one `peer` or to all, because the token is late.
    #[cold]
    fn strain(&mut self, peer: Option<NodeId>, now: Instant) {
        let hosts = self.hosts.iter_mut().filter(|host| peer.is_none_or(|peer| peer == host.node));
        hosts.flat_map(|host| &mut host.links).for_each(|link| link.heartbeat.ration.on_late_token(now));
    }

    /// Whether `to` and `frame` are the same as in the previous call. Remembers them for the next call.
    fn repeats(&mut self, to: NodeId, frame: &[u8], now: Instant) -> bool {
        let (node, last, since) = &mut self.last_unicast;
        let same = std::mem::replace(node, to) == to && last == frame;
        frame.clone_into(last);
        *since = if same { *since } else { now };
        same
    }

    /// The peers to which a broadcast is currently sent.
    pub(super) fn recipients(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.hosts.iter().filter(|host| host.has_data_link()).map(|host| host.node)
    }

    /// The peers that still get broadcasts on a link on which they have stopped answering pings.
    pub fn silent_recipients(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.hosts.iter().filter(|host| host.gets_data_in_silence()).map(|host| host.node)
    }

    /// Like [`Engine::receive_opened`], for a packet that was not sealed with a session key.
    #[inline]
    pub fn receive<'a>(
        &'a mut self,
        link: LinkId,
        from: IpAddr,
        packet: &'a [u8],
        now: Instant,
    ) -> Result<Option<Frame<'a>>, Rejected> {
        self.receive_opened(link, from, OpenedPacket::new(packet), now)
    }

    /// Handles an opened (decrypted) packet that arrived from the address `from` on the socket of `link`. Returns the
    /// frame that it contains or completes, if any.
    pub fn receive_opened<'a>(
        &'a mut self,
        link: LinkId,
        from: IpAddr,
        OpenedPacket { bytes: packet, protection, .. }: OpenedPacket<'a>,
        now: Instant,
    ) -> Result<Option<Frame<'a>>, Rejected> {
        let serial = match protection {
            Protection::Envelope => None,
            Protection::Session(serial) => Some(serial),
            Protection::Stale => {
                self.dropped.stale += 1;
                return Ok(None);
            }
        };
        let handled = Packet::decode(packet).and_then(|decoded| {
            // A session key may seal only data packets, and only those of the node that it belongs to.
            if serial.is_some_and(|serial| serial.sender != decoded.node || !matches!(decoded.body, Body::Data(..))) {
                return Err(Rejected::Format);
            }
            let arrival = self.handle(link, from, &decoded, (packet.len(), serial), now)?;
            Ok((decoded, arrival))
        });
        let (Packet { node, body }, arrival) = handled.inspect_err(|rejected| match rejected {
            Rejected::Truncated | Rejected::Format | Rejected::Fragment => self.dropped.malformed += 1,
            Rejected::Node(_) | Rejected::Link(_) | Rejected::Address(_) => self.dropped.unlisted += 1,
        })?;
        let Body::Data(Data { compression, .. }, payload) = body else { return Ok(None) };
        let bytes = match arrival {
            Arrival::Frame => payload,
            Arrival::Reassembled(frame) => {
                self.reassembled = frame;
                &self.reassembled
            }
            Arrival::Duplicate => {
                self.dropped.duplicate += 1;
                return Ok(None);
            }
            Arrival::Nothing => return Ok(None),
        };
        Ok(Some(Frame { from: node, compression, bytes }))
    }

    fn handle(
        &mut self,
        link: LinkId,
        from: IpAddr,
        packet: &Packet<'_>,
        (len, serial): (usize, Option<Serial>),
        now: Instant,
    ) -> Result<Arrival, Rejected> {
        let at = self.index(packet.node).ok_or(Rejected::Node(packet.node))?;
        let host = &mut self.hosts[at];
        let all = &self.local.settings;
        let before = (!matches!(packet.body, Body::Data(..))).then(|| (host.deadline(all), host.data_mtus(all)));
        let fastest = before.and_then(|_| host.fastest());
        let admitted = host.admit(link, from, &packet.body, self.local.settings.block_unlisted)?;
        if admitted.receive(&packet.body, len, fastest, &mut self.local, now) {
            host.on_pong(now);
        }
        match &packet.body {
            Body::Data(data, payload) => return host.on_data(link, *data, payload, serial, now),
            Body::Ping(ping) => host.on_ping(ping),
            _ => {}
        }
        host.advance(&mut self.local, now);
        // `summarize` visits every peer, so calling it for each ping and pong would have quadratic cost. It is skipped
        // if the packet changed neither the earliest deadline nor an MTU, unless that deadline has passed.
        let (all, earliest) = (&self.local.settings, self.deadline);
        let unaffected = before.is_some_and(|(was_due, mtus)| {
            let due = host.deadline(all);
            mtus == host.data_mtus(all) && (due == earliest || due.min(was_due) > earliest)
        });
        if !unaffected || earliest < Some(now) {
            self.summarize(now);
        }
        Ok(Arrival::Nothing)
    }

    /// Takes the next control packet to send.
    pub fn poll_control(&mut self) -> Option<Control> {
        loop {
            let control = self.local.controls.pop_front()?;
            let bytes = self.local.settings.overhead.sealed_len(control.packet.len()) as u64;
            if control.kind == Kind::Probe {
                self.last_probe = bytes;
            }
            let Some(link) = self.link_mut(control.path) else { continue };
            // libknet does not count the probe replies that it sends, so they are not counted here either.
            if control.kind != Kind::ProbeReply {
                let counters = link.counters_of(control.kind);
                counters.tx_packets += 1;
                counters.tx_bytes += bytes;
            }
            return Some(control);
        }
    }

    /// Reports that the kernel rejected the last probe because it exceeds the IP MTU of the local route.
    pub fn too_big(&mut self, path: Path, route_mtu: u32, now: Instant) {
        let bytes = self.last_probe;
        let Some(link) = self.link_mut(path) else { return };
        // `poll_control` has already counted the probe as sent.
        let counters = &mut link.counters.pmtu;
        counters.tx_packets = counters.tx_packets.saturating_sub(1);
        counters.tx_bytes = counters.tx_bytes.saturating_sub(bytes);
        link.pmtu.too_big(route_mtu, now);
        self.advance(now);
    }

    /// Counts packets that the kernel refused, and sends that had to wait for buffer space.
    pub fn count_failures(&mut self, path: Path, kind: Kind, errors: u64, retries: u64) {
        if let Some(link) = self.link_mut(path) {
            link.counters_of(kind).tx_errors += errors;
            link.counters_of(kind).tx_retries += retries;
        }
    }

    /// When [`Engine::tick`] must be called next. Returns `None` if there is no link to any peer.
    pub fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Runs expired timers.
    pub fn tick(&mut self, now: Instant) {
        if self.deadline.is_some_and(|due| due <= now) {
            self.compensate_pause(now);
            for host in &mut self.hosts {
                if host.deadline(&self.local.settings).is_some_and(|due| due <= now) {
                    host.links.iter_mut().for_each(|link| link.heartbeat.tick(&link.settings, now));
                    host.advance(&mut self.local, now);
                }
            }
            self.summarize(now);
        }
    }

    /// If the timers run late because this process was paused, extends the wait for outstanding pongs by the pause.
    fn compensate_pause(&mut self, now: Instant) {
        if let Some(late) = self.deadline.take().map(|due| now.since(due)).filter(|late| *late > PAUSE) {
            self.links_mut().for_each(|link| link.heartbeat.extend_wait(late, now));
        }
    }

    fn advance(&mut self, now: Instant) {
        self.hosts.iter_mut().for_each(|host| host.advance(&mut self.local, now));
        self.summarize(now);
    }

    /// Updates the values that depend on all links.
    fn summarize(&mut self, now: Instant) {
        self.compensate_pause(now);
        let is_busy = |host: &&Host| host.links.iter().any(|link| link.heartbeat.is_busy());
        self.local.throttle = PingThrottle::new(self.hosts.len(), self.hosts.iter().filter(is_busy).count());
        let all = &self.local.settings;
        self.deadline = self.all_links().map(|link| link.deadline(all).max(now)).min();
        let in_use = || self.hosts.iter().flat_map(Host::links_in_use);
        let measured = in_use().filter(|link| link.pmtu.is_measured() || all.mtu.is_some());
        self.measured_mtu = measured.map(|link| link.data_mtu(all)).min().or(self.measured_mtu);
        if let Some(mtu) = in_use().map(|link| link.data_mtu(all)).min().filter(|mtu| *mtu != self.data_mtu) {
            self.data_mtu = mtu;
            self.local.events.push_back(Event::DataMtu(mtu));
        }
    }

    /// Takes the next event.
    pub fn poll_event(&mut self) -> Option<Event> {
        self.local.events.pop_front()
    }

    /// The evidence for an event that [`Engine::poll_event`] has just returned, for the debug log.
    pub fn explain(&self, event: Event, now: Instant) -> Option<LinkEvent> {
        explain(event, &self.hosts, &self.local.settings, now)
    }

    /// Whether a peer has a usable link.
    pub fn is_reachable(&self, node: NodeId) -> bool {
        self.index(node).is_some_and(|at| self.hosts[at].is_reachable())
    }

    /// The lowest data MTU of all links in use.
    pub fn data_mtu(&self) -> u32 {
        self.data_mtu
    }

    /// The largest frame that needs no fragmentation, ignoring links whose MTU is still being discovered. Until the
    /// first result, Ethernet's MTU is assumed. Returns `None` if there are no peers.
    pub fn datagram_payload(&self) -> Option<u32> {
        let mtu = self.measured_mtu.unwrap_or_else(|| self.local.settings.overhead.data_mtu(1500, false));
        (!self.hosts.is_empty()).then_some(mtu + SPARE)
    }

    /// The state of each link to each peer.
    pub fn links(&self) -> impl Iterator<Item = LinkStatus> + '_ {
        self.all_links().map(|link| link.status(&self.local.settings))
    }

    /// The counters, apart from those of encryption and compression.
    pub fn stats(&self) -> KnetStats {
        self.stats_of(Peers::All)
    }

    /// The same with only the links to these peers.
    pub fn stats_of(&self, peers: Peers) -> KnetStats {
        let hosts = match peers {
            Peers::All => &self.hosts[..],
            Peers::One(node) => self.index(node).map_or(&[][..], |index| &self.hosts[index..=index]),
            Peers::None => &[],
        };
        let counters = |link: &Link| LinkCounters { quality: link.quality.summary(), ..link.counters };
        let selected = hosts.iter().flat_map(|host| &host.links);
        let links = selected.map(|link| (link.path.node, link.path.link, counters(link))).collect();
        KnetStats { links, dropped: self.dropped, ..KnetStats::default() }
    }

    /// Resets the counters.
    pub fn clear_stats(&mut self) {
        self.dropped = DropCounters::default();
        self.links_mut().for_each(|link| link.counters = LinkCounters::default());
    }

    /// The bytes that are buffered for reassembly.
    pub fn buffered(&self) -> usize {
        self.hosts.iter().map(Host::buffered).sum()
    }

    fn index(&self, node: NodeId) -> Option<usize> {
        self.hosts.binary_search_by_key(&node, |host| host.node).ok()
    }

    fn all_links(&self) -> impl Iterator<Item = &Link> {
        self.hosts.iter().flat_map(|host| &host.links)
    }

    fn links_mut(&mut self) -> impl Iterator<Item = &mut Link> {
        self.hosts.iter_mut().flat_map(|host| &mut host.links)
    }

    fn link_mut(&mut self, path: Path) -> Option<&mut Link> {
        let at = self.index(path.node)?;
        self.hosts[at].links.iter_mut().find(|link| link.path == path)
    }
}

/// Whether a frame is a join message of corosync's membership protocol ("classic"), without the [`Mark`] of evensong's
/// lease-based one. Leave messages, which are joins from node 0, do not count.
#[inline]
fn is_classic_join(frame: &[u8]) -> bool {
    FrameHeader::decode(frame).is_ok_and(|header| header.kind == FrameType::Join && header.node != NodeId(0))
        && Mark::decode(frame).is_none()
}

/// Whether a unicast frame may be a token rather than relayed data. Relayed data is either a multicast frame or a
/// bundle of such frames, and a bundle has the frame type `HoldCancel`. A compressed frame cannot be inspected, so it
/// counts as a possible token.
#[inline]
fn may_be_token(frame: &[u8], compression: u8) -> bool {
    compression != 0
        || !FrameHeader::decode(frame)
            .is_ok_and(|header| matches!(header.kind, FrameType::Mcast | FrameType::HoldCancel))
}
