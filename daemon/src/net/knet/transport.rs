//! Implements [`Transport`] for knet by combining the core's protocol engine with sockets, keys and compression.

use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use evensong_core::flow::ends_with_token;
use evensong_core::knet::session::Session;
use evensong_core::knet::wire::Data;
use evensong_core::knet::{self, Activation, Engine, Keyring, Kind, PacketKey, Path, Policy, CONFIRM_TIMEOUT};
use evensong_core::links::Link;
use evensong_core::map::Map;
use evensong_core::output::{CryptoPhase, LogLevel, SessionStep};
use evensong_core::run::Run;
use evensong_core::stats::knet::{KnetStats, Peers};
use evensong_core::time::{Instant as CoreInstant, Span};
use evensong_core::wire::frame::{ring_of, FrameHeader, FrameType};
use evensong_core::wire::status::is_status;
use evensong_proto::ids::{LinkId, NodeId, RingId};
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};

use super::messages::{describe, explain, RejectionLog};
use super::receive::{Origin, Receiver, Reception};
use super::settings;
use super::sockets::{Binding, ReachablePeers, Sockets, SOCKET};
use super::transmit::{Counters, Failure, Transmitter};
use crate::net::buffers::Buffers;
use crate::net::compress::Compressor;
use crate::net::crypto::{EnvelopeKey, SESSION_CIPHER};
use crate::net::interface::Interfaces;
use crate::net::names::{Names, Occasion, RETRY_INTERVAL};
use crate::net::reports::Reports;
use crate::net::{Event, LinkConfig, NetConfig, Outbox, Route, SocketBuffers, Stats, Symptom, Symptoms, Transport};
use crate::wakeup::ready;

/// The epoll key for interface changes.
const WATCH: u64 = SOCKET + 1;
/// The epoll key for answers of the resolver.
const NAMES: u64 = SOCKET + 2;
/// The epoll key for sockets that have send space again.
const WRITABLE: u64 = SOCKET + 3;

/// Upper limit of the preferred frame size: larger frames would make Totem's window, which counts frames, too coarse.
/// With compression, this size is always preferred, because a frame as small as one datagram compresses poorly.
const LARGE_FRAME: u32 = 9000;
/// The time limit for compressing the frames of one token visit, because the token and the pings wait meanwhile. Once
/// it has passed, the remaining frames are sent uncompressed.
const COMPRESSION_BUDGET: Duration = Duration::from_millis(50);
/// In round-robin (`rr`) mode, each link is read up to this many more times before a received token is delivered.
const ROUND_ROBIN_READS: usize = 16;

/// The knet transport.
#[derive(Debug)]
pub struct Knet {
    node: NodeId,
    config: NetConfig,
    engine: Engine,
    /// The instant that is time 0 for the engine and the keys.
    epoch: Instant,
    keys: Keyring<EnvelopeKey>,
    session: Session<EnvelopeKey>,
    compressor: Option<Compressor>,
    sockets: Sockets,
    transmitter: Transmitter,
    /// Scratch space for the paths that the engine chooses for one run of frames.
    paths: Vec<Path>,
    buffers: Buffers,
    receiver: Receiver,
    /// Loopback addresses whose packets are dropped, to simulate a partition in `evensong sandbox`.
    cut_off: Vec<IpAddr>,
    counters: Counters,
    epoll: Epoll,
    interfaces: Interfaces,
    names: Option<Names>,
    check_at: Option<Instant>,
    resolve_at: Option<Instant>,
    reports: Reports,
    rejections: RejectionLog,
    /// The values last reported in `Event::Links`, `Event::DatagramPayload` and `Event::SessionCipher`.
    links: Vec<Link>,
    payload: Option<u32>,
    uses_session: bool,
}

impl Knet {
    /// Binds the links and starts to ping the peers.
    pub fn new(node: NodeId, config: NetConfig, now: Instant) -> io::Result<Knet> {
        let (keys, mut reports) = (Keyring::new(EnvelopeKey::new(config.knet.crypto.as_ref())), Reports::default());
        reports.log(LogLevel::Notice, "Initializing transport (Kronosnet).".to_owned());
        if let Some(crypto) = &config.knet.crypto {
            reports.log(LogLevel::Info, format!("kronosnet crypto initialized: {crypto}"));
        }
        let (epoll, transmitter) = (
            Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?,
            Transmitter::new(keys.active().clone(), config.knet.threads)?,
        );
        epoll.add(&transmitter, EpollEvent::new(EpollFlags::EPOLLIN, WRITABLE))?;
        let interfaces = Interfaces::new()?;
        epoll.add(&interfaces, EpollEvent::new(EpollFlags::EPOLLIN, WATCH))?;
        let nonce = getrandom::u64().map_err(io::Error::other)?;
        let mut knet = Knet {
            node,
            config: config.clone(),
            engine: Engine::new(
                node,
                settings::for_engine(&config, Vec::new(), keys.active().overhead()),
                nonce,
                CoreInstant(0),
            ),
            epoch: now,
            keys,
            session: Session::new(node),
            compressor: None,
            sockets: Sockets::default(),
            transmitter,
            paths: Vec::new(),
            buffers: Buffers::new(),
            receiver: Receiver::new(node),
            cut_off: Vec::new(),
            counters: Counters::default(),
            epoll,
            interfaces,
            names: None,
            check_at: None,
            resolve_at: None,
            reports,
            rejections: RejectionLog::default(),
            links: Vec::new(),
            payload: None,
            uses_session: false,
        };
        knet.reconfigure(config, now)?;
        Ok(knet)
    }

    #[cfg(test)]
    pub(super) fn sockets(&self) -> &Sockets {
        &self.sockets
    }

    fn clock(&self, now: Instant) -> CoreInstant {
        CoreInstant(now.duration_since(self.epoch).as_nanos() as u64)
    }

    fn resolve(&mut self, occasion: Occasion, now: Instant) {
        if let Some(names) = &mut self.names {
            names.ask(self.sockets.names(occasion), occasion);
        }
        self.resolve_at = self.sockets.names(Occasion::Retry).next().map(|_| now + RETRY_INTERVAL);
    }

    fn check_sockets(&mut self, now: Instant) {
        let Knet { config, epoll, interfaces, transmitter, reports, .. } = self;
        // `in_order` is true if no link has a fault.
        let in_order = self.sockets.check(Binding { config, epoll, interfaces, transmitter, reports });
        self.check_at = if in_order { None } else { Some(now + self.config.downcheck) };
        self.configure_engine(now);
    }

    fn configure_engine(&mut self, now: Instant) {
        let settings = settings::for_engine(&self.config, self.sockets.peers(), self.keys.active().overhead());
        self.engine.reconfigure(settings, self.clock(now));
        self.drain_engine(now);
        self.report_links();
    }

    /// Sends the engine's control packets and queues its events.
    fn drain_engine(&mut self, now: Instant) {
        while let Some(control) = self.engine.poll_control() {
            let size = self.keys.active().overhead().sealed_len(control.packet.len());
            let route = if control.kind == Kind::Probe { self.sockets.route(control.path) } else { None };
            match route {
                Some((mtu, headers)) if size + headers > mtu as usize => {
                    self.engine.too_big(control.path, mtu, self.clock(now))
                }
                _ => self.transmitter.send_control(control, &mut self.counters),
            }
        }
        for Failure { path, kind, errors, retries, errno } in self.counters.failures.drain(..) {
            if let Some(symptom) = errno.and_then(Symptom::of_send) {
                self.reports.note(path.node, path.link, symptom);
            }
            self.engine.count_failures(path, kind, errors, retries);
        }
        let mut changed = false;
        while let Some(event) = self.engine.poll_event() {
            if matches!(event, knet::Event::DataMtu(_)) {
                self.transmitter.retry_offload();
            }
            self.reports.push(describe(event));
            explain(event, &self.engine, self.clock(now), &mut self.reports);
            changed = true;
        }
        if changed {
            self.report_links();
        }
        self.report_session();
        let preferred = |payload: u32| if self.compressor.is_some() { LARGE_FRAME } else { payload.min(LARGE_FRAME) };
        if let Some(payload) = self.engine.datagram_payload().map(preferred).filter(|new| Some(*new) != self.payload) {
            self.payload = Some(payload);
            self.reports.push(Event::DatagramPayload(payload));
        }
    }

    fn report_session(&mut self) {
        let in_use = self.session.is_in_use(&self.engine, &self.keys);
        if std::mem::replace(&mut self.uses_session, in_use) != in_use {
            let cipher = if in_use { Some(SESSION_CIPHER) } else { None };
            self.reports.push(Event::SessionCipher(cipher));
        }
    }

    fn report_links(&mut self) {
        let links = self.sockets.status(self.node, &self.engine);
        if links != self.links {
            for status in self.engine.links().filter(|status| status.connected) {
                self.sockets.mark_working(status.path);
            }
            self.links.clone_from(&links);
            self.reports.push(Event::Links(links));
        }
    }

    /// Advances a key rotation: switches to the loaded key if it is due, because the members have confirmed it or the
    /// wait for them has timed out.
    fn rotate(&mut self, now: Instant) {
        let knet = &self.config.knet;
        let token_timeout = Span(knet.token_timeout.as_nanos() as u64);
        let Some(activation) = self.keys.tick(token_timeout, self.clock(now)) else { return };
        if activation == Activation::TimedOut {
            let text = format!(
                "Not all members confirmed the new crypto settings within {} s of the last one. A node without \
                 them will leave the ring: update its configuration and key, and reload it",
                Duration::from_nanos(CONFIRM_TIMEOUT.0).as_secs()
            );
            self.reports.log(LogLevel::Warning, text);
        }
        self.transmitter.set_key(self.keys.active().clone());
        let suite = knet.crypto.as_ref().map_or("none/none".to_owned(), ToString::to_string);
        let text =
            format!("kronosnet crypto reconfigured on index {}: {}/{suite}", self.keys.slot(), knet.crypto_model);
        self.reports.log(LogLevel::Info, text);
        self.reports.push(Event::Crypto(CryptoPhase::Activated));
        self.configure_engine(now);
    }

    /// Queues frames in the transmitter. `to` holds the addressee (0 for all peers) and the ring that the frames belong
    /// to, if any. `compression` is the id of the compression model, or 0 for uncompressed frames.
    fn send_run(&mut self, to: (NodeId, Option<RingId>), frames: Run, compression: u8, now: CoreInstant) {
        let count = frames.len() as u64;
        match self.session.send((&mut self.engine, &self.keys), to, (frames, compression), now, &mut self.paths) {
            Some((batch, sealer)) => self.transmitter.push(&batch, sealer.as_ref(), &self.paths),
            None => self.counters.stats.lost_unreachable += count,
        }
    }

    /// Returns the compressed frame and the id of its compression model. Returns `None` if compression is off, if
    /// `deadline` has passed, or if the compressor leaves this frame uncompressed.
    fn compress(&mut self, frame: &[u8], deadline: Instant) -> Option<(Run, u8)> {
        let (compressor, handle, start) = (self.compressor.as_mut()?, &mut self.counters.handle, Instant::now());
        let compressed = if start < deadline { compressor.compress(frame) } else { None };
        let Some(bytes) = compressed.map(Bytes::copy_from_slice) else {
            handle.tx_uncompressed_packets += 1;
            return None;
        };
        handle.tx_compressed.record(frame.len(), bytes.len(), start.elapsed().as_nanos() as u64);
        Some((bytes.into(), compressor.model().id()))
    }

    /// Reads one batch from each link, unless datagrams left from an earlier read use up the decompression budget.
    /// Returns true if more may be waiting.
    fn read(&mut self, frames: &mut Vec<Run>) -> bool {
        let now = Instant::now();
        let clock = self.clock(now);
        let Knet { engine, keys, session, sockets, counters, .. } = self;
        let mut reception = Reception { engine, keys, session, counters, frames, now: clock };
        let (mut any, mut more) = (self.receiver.process_deferred(&mut reception), false);
        let behind = self.receiver.has_backlog();
        for (link, port) in sockets.ports() {
            if behind {
                break;
            }
            let read = port.read(&mut self.buffers, |from, bytes, stride| {
                if self.cut_off.contains(&from.ip()) {
                    return;
                }
                any = true;
                reception.counters.stats.merged += u64::from(bytes.len() > stride);
                self.receiver.process(Origin { link, from }, bytes, stride, &mut reception);
            });
            reception.counters.stats.read_errors += u64::from(read.is_err());
            more |= read.unwrap_or(false);
        }
        if any {
            for rejection in self.receiver.rejections.drain(..) {
                let node = self.sockets.node_at(rejection.origin.from.ip());
                self.counters.stats.unlisted += u64::from(node.is_none());
                self.rejections.report(rejection, node, &mut self.reports, now);
            }
            if std::mem::take(&mut self.receiver.saw_next_key) {
                self.confirm_crypto(CryptoPhase::Loaded, now);
            }
            self.drain_engine(now);
        }
        more || self.receiver.has_backlog()
    }
}

impl Transport for Knet {
    fn send(&mut self, outbox: &mut Outbox) {
        if outbox.is_empty() {
            return;
        }
        let now = Instant::now();
        let clock = self.clock(now);
        self.transmitter.set_batching(outbox.batching());
        for (to, run) in outbox.runs() {
            let to = (*to, ring_of(run.frame(0)));
            // Status frames and joins stay uncompressed, because the engine must recognize them.
            let is_join = || FrameHeader::decode(run.bytes()).is_ok_and(|header| header.kind == FrameType::Join);
            if self.compressor.is_none() || is_status(run.bytes()) || is_join() {
                self.send_run(to, run.clone(), 0, clock);
                continue;
            }
            for (at, frame) in run.frames().enumerate() {
                let (frame, model) =
                    self.compress(frame, now + COMPRESSION_BUDGET).unwrap_or_else(|| (run.part(at..at + 1), 0));
                self.send_run(to, frame, model, clock);
            }
            // Compression is slow, so each run is sent at once, and receivers need not wait for the whole token visit.
            self.transmitter.flush(&mut self.counters);
        }
        outbox.clear();
        self.transmitter.flush(&mut self.counters);
        self.drain_engine(now);
    }

    fn unsent_bytes(&mut self) -> usize {
        self.transmitter.unsent_bytes(self.engine.members(), self.engine.silent_recipients())
    }

    fn receive(&mut self, frames: &mut Vec<Run>) -> bool {
        let start = frames.len();
        let mut more = self.read(frames);
        if self.config.knet.link_mode == Policy::RoundRobin && frames[start..].iter().any(ends_with_token) {
            // The token must not overtake data that has arrived on another link, or that data counts as lost.
            more = (0..ROUND_ROBIN_READS).all(|_| self.read(frames));
            frames[start..].sort_by_key(ends_with_token);
        }
        more
    }

    fn handle_ready(&mut self, now: Instant) {
        let mut events = [EpollEvent::empty(); knet::LINKS_MAX + 3];
        for event in ready(&self.epoll, &mut events) {
            match (event.data(), &mut self.names) {
                (WATCH, _) if self.interfaces.update() => {
                    self.transmitter.retry_offload();
                    self.engine.recheck(self.clock(now));
                    self.check_sockets(now);
                }
                (NAMES, Some(names)) => {
                    let working = ReachablePeers::new(&self.engine);
                    if self.sockets.resolved(&names.take(), &working, &mut self.reports) {
                        self.check_sockets(now);
                    }
                }
                (WRITABLE, ..) => self.transmitter.resume(&mut self.counters),
                _ => {}
            }
        }
    }

    fn deadline(&self) -> Option<Instant> {
        // The loop must not sleep while events or datagrams are pending, as they can be after a read. `epoch` is in the
        // past, so that deadline is due at once.
        let is_pending = !self.reports.is_empty() || self.receiver.has_backlog();
        let events = if is_pending { Some(self.epoch) } else { None };
        let core = self.engine.deadline().into_iter().chain(self.keys.deadline()).min();
        let core = core.map(|due| self.epoch + Duration::from_nanos(due.0));
        [events, core, self.check_at, self.resolve_at].into_iter().flatten().min()
    }

    fn tick(&mut self, now: Instant) {
        if self.resolve_at.is_some_and(|at| at <= now) {
            self.resolve(Occasion::Retry, now);
        }
        if self.check_at.is_some_and(|at| at <= now) {
            self.check_sockets(now);
        }
        self.rotate(now);
        self.engine.tick(self.clock(now));
        self.drain_engine(now);
    }

    fn poll_event(&mut self) -> Option<Event> {
        self.reports.pop()
    }

    fn reconfigure(&mut self, config: NetConfig, now: Instant) -> io::Result<()> {
        let is_name = |host: &str| host.parse::<IpAddr>().is_err();
        let has_names = |link: &LinkConfig| is_name(&link.own) || link.peers.iter().any(|peer| is_name(&peer.host));
        if self.names.is_none() && config.knet.links.iter().any(has_names) {
            let names = Names::new()?;
            self.epoll.add(&names, EpollEvent::new(EpollFlags::EPOLLIN, NAMES))?;
            self.names = Some(names);
        }
        if self.keys.load(EnvelopeKey::new(config.knet.crypto.as_ref()), self.clock(now)) {
            self.reports.push(Event::Crypto(CryptoPhase::Loaded));
        }
        self.compressor = config.knet.compression.map(Compressor::new);
        let working = ReachablePeers::new(&self.engine);
        self.sockets.configure(&config, &working, &mut self.transmitter, &mut self.reports);
        self.config = config;
        self.refresh(now);
        Ok(())
    }

    fn set_members(&mut self, members: &[NodeId]) {
        self.engine.set_members(members);
    }

    fn set_reloading(&mut self, reloading: bool) {
        self.receiver.reloading = reloading;
    }

    fn confirm_crypto(&mut self, phase: CryptoPhase, now: Instant) {
        self.keys.confirm(phase, self.clock(now));
        self.rotate(now);
    }

    fn offers_session(&self) -> bool {
        self.config.knet.aes_gcm
    }

    fn step_session(&mut self, step: SessionStep) {
        self.session.apply(step);
        self.report_session();
    }

    fn apply_map(&mut self, map: &Map) {
        settings::apply_map(&mut self.config, map);
        self.cut_off = settings::cut_off(map);
        self.compressor = self.config.knet.compression.map(Compressor::new);
        self.configure_engine(Instant::now());
    }

    fn refresh(&mut self, now: Instant) {
        self.resolve(Occasion::Load, now);
        self.check_sockets(now);
    }

    fn seal_detached(&self, frame: &[u8]) -> Vec<u8> {
        let mut datagram = BytesMut::new();
        self.keys.active().seal([(Data::DETACHED.header(self.node), frame)], &mut datagram);
        datagram.into()
    }

    fn routes(&self, peers: &[NodeId]) -> Vec<Route> {
        self.sockets.routes(peers, &self.config)
    }

    fn socket_buffers(&self) -> Option<SocketBuffers> {
        let granted = self.sockets.ports().next()?.1.buffers().ok()?;
        // The copies of a frame for all peers share one send buffer, so report one peer's part of it.
        Some(SocketBuffers { send: granted.send / self.config.peers.len().max(1), ..granted })
    }

    fn take_symptoms(&mut self) -> Symptoms {
        std::mem::take(&mut self.reports.symptoms)
    }

    fn local_faults(&self) -> Vec<(LinkId, String)> {
        self.sockets.faults()
    }

    fn stats(&self) -> &Stats {
        &self.counters.stats
    }

    fn knet_stats_of(&self, peers: Peers) -> Option<KnetStats> {
        let mut stats = KnetStats { handle: self.counters.handle, ..self.engine.stats_of(peers) };
        stats.dropped.crypto += self.receiver.dropped.crypto;
        stats.dropped.malformed += self.receiver.dropped.malformed;
        Some(stats)
    }

    fn clear_knet_stats(&mut self) {
        self.engine.clear_stats();
        self.counters.handle = Default::default();
        self.receiver.dropped = Default::default();
    }
}

impl AsFd for Knet {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.epoll.0.as_fd()
    }
}
