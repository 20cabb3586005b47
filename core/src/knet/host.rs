//! One peer: the choice among its links, its access list and its incoming frames.

use std::cmp::Reverse;
use std::net::IpAddr;

use evensong_proto::ids::{LinkId, NodeId};

use super::dedup::Dedup;
use super::event::{Event, Local, Path};
use super::link::Link;
use super::reassembly::{FrameId, PartialFrames};
use super::replay::ReplayWindow;
use super::session::Serial;
use super::settings::{PeerSettings, Policy, Settings};
use super::wire::{Body, Data, Ping, Rejected};
use crate::time::{Instant, Span};
use crate::wire::frame::{FrameHeader, FrameType};
use crate::wire::status::is_status;

/// A set of link numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct LinkSet(u8);

impl LinkSet {
    fn of<'a>(links: impl Iterator<Item = &'a Link>) -> LinkSet {
        LinkSet(links.fold(0, |set, link| set | 1 << link.path.link.0))
    }

    pub fn has(self, link: &Link) -> bool {
        self.0 & 1 << link.path.link.0 != 0
    }

    fn len(self) -> u32 {
        self.0.count_ones()
    }
}

/// What became of a data packet.
pub(super) enum Arrival {
    /// Its payload is a new frame.
    Frame,
    Reassembled(Vec<u8>),
    Duplicate,
    Nothing,
}

/// A peer.
#[derive(Debug)]
pub(super) struct Host {
    pub node: NodeId,
    /// In order of preference.
    pub links: Vec<Link>,
    usable: LinkSet,
    best: Option<Path>,
    /// The links that carry data.
    chosen: LinkSet,
    turn: u32,
    /// The last data or pong; `None` before the first pong.
    heard: Option<Instant>,
    /// The peer gets no grace until it is reachable again.
    given_up: bool,
    /// Until data is sent to the peer, pings carry sequence number 0, which tells it that this node restarted.
    sent_data: bool,
    dedup: Dedup,
    replays: ReplayWindow,
    reassembly: PartialFrames,
}

impl Host {
    /// The earliest timer of its links.
    pub fn deadline(&self, all: &Settings) -> Option<Instant> {
        self.links.iter().map(|link| link.deadline(all)).min()
    }

    /// The lowest data MTU of its links in use, and of the measured ones among them.
    pub fn data_mtus(&self, all: &Settings) -> [Option<u32>; 2] {
        let measured = self.links_in_use().filter(|link| link.pmtu.is_measured());
        [self.links_in_use().map(|link| link.data_mtu(all)).min(), measured.map(|link| link.data_mtu(all)).min()]
    }

    pub fn new(node: NodeId) -> Host {
        Host {
            node,
            links: Vec::new(),
            usable: LinkSet::default(),
            best: None,
            chosen: LinkSet::default(),
            turn: 0,
            heard: None,
            given_up: false,
            sent_data: false,
            dedup: Dedup::new(),
            replays: ReplayWindow::new(),
            reassembly: PartialFrames::default(),
        }
    }

    /// Links keep their state unless their address changes.
    pub fn configure(&mut self, peer: &PeerSettings, all: &Settings) {
        let mut old = std::mem::take(&mut self.links);
        for &settings in &all.links {
            let Some(&address) = peer.addresses.get(usize::from(settings.number.0)) else { continue };
            let path = Path { node: self.node, link: settings.number };
            let kept = old.iter().position(|link| link.path == path && link.address == address);
            let mut link = kept.map_or_else(|| Link::new(path, address, settings, all), |at| old.swap_remove(at));
            link.settings = settings;
            self.links.push(link);
        }
        self.links.sort_by_key(|link| (Reverse(link.settings.priority), link.path));
    }

    pub fn is_reachable(&self) -> bool {
        self.best.is_some()
    }

    /// Whether data for the peer is sent, which it also is during the grace.
    pub fn has_route(&self) -> bool {
        self.chosen.len() > 0
    }

    /// The links whose MTU limits the fragment size.
    pub fn links_in_use(&self) -> impl Iterator<Item = &Link> {
        self.links.iter().filter(|link| self.usable.has(link) || self.chosen.has(link))
    }

    pub fn buffered(&self) -> usize {
        self.reassembly.buffered()
    }

    /// Sends the control packets that are due, and chooses the links for data.
    pub fn advance(&mut self, local: &mut Local, now: Instant) {
        let mut usable = self.links.iter().filter(|link| link.is_usable(&local.settings)).peekable();
        let unreachable = usable.peek().is_none();
        let needy = !usable.any(|link| !link.is_suspect() && !link.quality.is_impaired());
        for link in &mut self.links {
            if needy {
                link.heartbeat.need();
            }
            // During the grace, only frequent pings tell a lossy link from a long queue in time.
            let in_grace = unreachable && self.chosen.has(link);
            link.heartbeat.watch(in_grace || (link.heartbeat.is_up() && link.quality.is_unsettled()), local.restraint);
        }
        let seq = if self.sent_data { local.seq } else { 0 };
        self.links.iter_mut().for_each(|link| link.advance(seq, local, now));
        self.reassembly.expire(now, |seq| self.dedup.covers(seq));
        self.report(local);
        self.given_up &= !self.is_reachable();
        self.chosen = self.choose(local.settings.policy, now);
    }

    /// A classic ring has ended, so links get no more patience than with libknet. The few packets of a lossy link would
    /// restart consensus timeouts, which stalls the healthy nodes or keeps the lossy one quorate beside them.
    /// Returns whether anything changed.
    pub fn on_classic_gather(&mut self) -> bool {
        let mut changed = false;
        for link in &mut self.links {
            changed |= link.heartbeat.fail_if_lossy();
        }
        if changed || !(self.given_up || self.is_reachable()) {
            (self.given_up, changed) = (true, true);
        }
        changed
    }

    fn report(&mut self, local: &mut Local) {
        let usable = LinkSet::of(self.links.iter().filter(|link| link.is_usable(&local.settings)));
        let best = self.links.iter().filter(|link| usable.has(link)).min_by_key(|link| link.quality.is_impaired());
        let best = best.map(|link| (link.path, link.settings.priority));
        if (usable, best.unzip().0) == (self.usable, self.best) {
            return;
        }
        (self.usable, self.best) = (usable, best.unzip().0);
        local.events.push_back(match best {
            Some((path, priority)) if local.settings.policy == Policy::Passive => Event::BestLink { path, priority },
            Some(_) => Event::ActiveLinks { node: self.node, count: usable.len() },
            None => {
                self.forget_frames();
                Event::Unreachable(self.node)
            }
        });
    }

    fn is_in_grace(&self, link: &Link, now: Instant) -> bool {
        !self.given_up && self.heard.is_some_and(|heard| now.since(heard) < link.grace())
    }

    /// A suspect link is backed up at once: waiting for its timeout would use up most of the token's. If all links are
    /// impaired, passive mode uses two, which masks loss and leaves no choice to waver over. A lossy link also stays in use
    /// beside a much slower good one, since the first copy counts.
    fn choose(&self, policy: Policy, now: Instant) -> LinkSet {
        if !self.is_reachable() {
            return LinkSet::of(self.links.iter().filter(|link| self.chosen.has(link) && self.is_in_grace(link, now)));
        }
        let usable = self.links.iter().filter(|link| self.usable.has(link));
        let answering = usable.clone().filter(|link| !link.is_suspect());
        let healthy = answering.clone().filter(|link| !link.quality.is_impaired());
        match policy {
            Policy::Passive => {
                let backup = healthy.chain(answering).take(1);
                match usable.clone().find(|link| !link.quality.is_impaired()) {
                    Some(best) => {
                        let faster = usable.take(1).filter(|link| link.quality.is_much_faster(&best.quality));
                        LinkSet::of(backup.chain(faster).chain([best]))
                    }
                    None => LinkSet::of(backup.chain(usable.take(2))),
                }
            }
            Policy::RoundRobin => {
                let sets = [LinkSet::of(healthy), LinkSet::of(answering)];
                sets.into_iter().find(|set| set.len() > 0).unwrap_or(self.usable)
            }
            Policy::Active => self.usable,
        }
    }

    /// All links that can be sent on, up or down.
    pub fn addressed(&self) -> LinkSet {
        LinkSet::of(self.links.iter().filter(|link| link.address.is_some()))
    }

    /// The links for a status frame. One that loses most pings carries no data, so a status over it would keep a member
    /// that the token cannot reach.
    pub fn status_route(&self) -> LinkSet {
        LinkSet::of(self.links.iter().filter(|link| link.address.is_some() && !link.heartbeat.is_failing()))
    }

    /// The links for the next batch; all of them if it is `urgent`.
    pub fn route(&mut self, policy: Policy, urgent: bool) -> LinkSet {
        match self.chosen.len() {
            1.. if urgent => self.addressed(),
            count @ 2.. if policy == Policy::RoundRobin => {
                self.turn = (self.turn + 1) % count;
                LinkSet::of(self.links.iter().filter(|link| self.chosen.has(link)).skip(self.turn as usize).take(1))
            }
            _ => self.chosen,
        }
    }

    /// Returns true the first time.
    pub fn on_data_sent(&mut self) -> bool {
        !std::mem::replace(&mut self.sent_data, true)
    }

    /// Checks a packet against the access list, and returns the link it arrived on.
    pub fn admit(&mut self, on: LinkId, from: IpAddr, body: &Body<'_>, strict: bool) -> Result<&mut Link, Rejected> {
        let named = match body {
            Body::Data(..) => None,
            Body::Ping(ping) | Body::Pong(ping) => Some(ping.link),
            Body::Probe(probe, _) | Body::ProbeReply(probe) => Some(probe.link),
        };
        let number = named.unwrap_or(on);
        let at =
            self.links.iter().position(|link| link.path.link == on && number == on).ok_or(Rejected::Link(number))?;
        let listed = |link: &Link| link.address == Some(from);
        match listed(&self.links[at]) || (!strict && (named.is_some() || self.links.iter().any(listed))) {
            true => Ok(&mut self.links[at]),
            false => Err(Rejected::Address(self.node)),
        }
    }

    /// The shortest round trip that any of its links has had.
    pub fn fastest(&self) -> Option<Span> {
        self.links.iter().filter_map(|link| link.quality.best()).min()
    }

    pub fn on_pong(&mut self, now: Instant) {
        self.heard = Some(now);
    }

    /// Keeps the duplicate window in step with a peer that restarted or sends only to others.
    pub fn on_ping(&mut self, ping: &Ping) {
        match (ping.timed, ping.seq) {
            (true, 0) => self.forget_frames(),
            (true, seq) => self.dedup.forget_after(seq),
            (false, seq) => self.dedup.slide(seq),
        }
    }

    fn forget_frames(&mut self) {
        (self.dedup, self.reassembly) = (Dedup::new(), PartialFrames::default());
    }

    /// Whether data from a peer without a usable link is accepted. Outside the grace Totem could not answer it, and
    /// its joins would only break the ring of the others.
    #[cold]
    fn tolerates(&mut self, on: LinkId, data: Data, payload: &[u8], now: Instant) -> bool {
        let frame = if data.count == 1 && data.compression == 0 { payload } else { &[] };
        if is_status(frame) {
            return true;
        }
        let in_grace = self.links.iter().any(|link| link.path.link == on && self.is_in_grace(link, now));
        // Only the traffic of a working ring explains why pongs are missing.
        let kind = FrameHeader::decode(frame).map(|header| header.kind);
        if in_grace && !matches!(kind, Ok(FrameType::Join | FrameType::MergeDetect)) {
            self.heard = Some(now);
        }
        in_grace
    }

    #[inline]
    pub fn on_data(
        &mut self,
        on: LinkId,
        data: Data,
        payload: &[u8],
        serial: Option<Serial>,
        now: Instant,
    ) -> Result<Arrival, Rejected> {
        if serial.is_some_and(|serial| !self.replays.admit(serial)) {
            return Ok(Arrival::Duplicate);
        }
        if self.is_reachable() {
            self.heard = Some(now);
        } else if !self.tolerates(on, data, payload, now) {
            return Ok(Arrival::Nothing);
        }
        self.dedup.slide(data.seq);
        self.reassembly.expire(now, |seq| self.dedup.covers(seq));
        if data.channel != 0 {
            return Ok(Arrival::Nothing);
        }
        // Replayed envelopes can mark any sequence number, and must not suppress the packets of a session.
        if serial.is_none() && self.dedup.is_delivered(data.seq) {
            return Ok(Arrival::Duplicate);
        }
        let arrival = match data.count {
            1 => Arrival::Frame,
            _ => match self.reassembly.add(FrameId::of(data, serial), data, payload, now)? {
                Some(frame) => Arrival::Reassembled(frame),
                None => return Ok(Arrival::Nothing),
            },
        };
        self.dedup.mark(data.seq);
        Ok(arrival)
    }
}
