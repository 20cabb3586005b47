//! The state for one peer (a "host" in libknet): which of its links carry data, from which addresses its packets are
//! accepted, and the deduplication and reassembly of its frames.
//!
//! Pings share their queues with data, so load alone can make all links time out. A peer whose links have all timed out
//! therefore still gets a *grace period*, in which data is exchanged. That period lasts while the peer is a member of
//! the ring. For another peer it counts from the last data or pong (see [`Link::grace`]).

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

/// The result of receiving a data packet.
pub(super) enum Arrival {
    /// Its payload is a new frame.
    Frame,
    Reassembled(Vec<u8>),
    Duplicate,
    /// There is no frame to deliver: the packet was ignored, or its frame is still incomplete.
    Nothing,
}

/// A peer.
#[derive(Debug)]
pub(super) struct Host {
    pub node: NodeId,
    /// In order of preference.
    pub links: Vec<Link>,
    usable: LinkSet,
    /// The most preferred usable link that is not impaired, or else the most preferred usable link.
    best: Option<Path>,
    /// The links that carry data.
    chosen: LinkSet,
    /// In round-robin mode, the index among the chosen links of the link that was used last.
    turn: u32,
    /// When data or a pong last arrived, or `None` before the first pong. While the peer is unreachable, only data that
    /// extends its grace period counts.
    last_received: Option<Instant>,
    /// Whether the grace period is cancelled. It stays so until the peer is reachable again.
    grace_cancelled: bool,
    /// Whether the peer is a member of this node's ring.
    pub is_member: bool,
    /// Whether any data has been sent to the peer. Until then, pings carry sequence number 0, which tells the peer that
    /// this node has restarted.
    sent_data: bool,
    dedup: Dedup,
    replays: ReplayWindow,
    reassembly: PartialFrames,
}

impl Host {
    /// The earliest deadline of the peer's links.
    pub fn deadline(&self, all: &Settings) -> Option<Instant> {
        self.links.iter().map(|link| link.deadline(all)).min()
    }

    /// Returns two values: the lowest data MTU of all links in use, and the lowest of those that are measured.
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
            last_received: None,
            grace_cancelled: false,
            is_member: false,
            sent_data: false,
            dedup: Dedup::new(),
            replays: ReplayWindow::new(),
            reassembly: PartialFrames::default(),
        }
    }

    /// Applies new settings. A link keeps its state unless its address changes.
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

    /// Returns true if data is sent to the peer, because it is either reachable or in its grace period.
    pub fn has_data_link(&self) -> bool {
        self.chosen.len() > 0
    }

    /// Whether data is sent to the peer on a link on which it has stopped answering pings.
    pub fn gets_data_in_silence(&self) -> bool {
        let is_silent = |link: &Link| link.heartbeat.is_overdue() || !link.heartbeat.is_up();
        self.links.iter().any(|link| self.chosen.has(link) && is_silent(link))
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
        let good = LinkSet::of(usable.filter(|link| !link.is_suspect() && !link.quality.is_impaired()));
        // A good link with a queue is no refuge for the data, and may share its bottleneck with the other links.
        let clear = LinkSet::of(self.links.iter().filter(|link| good.has(link) && !link.quality.is_slow()));
        for link in &mut self.links {
            if good.len() == 0 {
                link.heartbeat.mark_needed();
            }
            // Ping frequently in the grace period, and while the link's quality is undecided. Only frequent pings can
            // distinguish a lossy link from a long queue before the grace period ends.
            let in_grace = unreachable && self.chosen.has(link);
            let is_last = clear.len() == u32::from(clear.has(link));
            let is_watched = in_grace || (link.heartbeat.is_up() && link.quality.is_unsettled(is_last));
            link.heartbeat.watch(is_watched, is_last, local.throttle, now);
        }
        let seq = if self.sent_data { local.seq } else { 0 };
        self.links.iter_mut().for_each(|link| link.advance(seq, local, now));
        self.reassembly.expire(now, |seq| self.dedup.covers(seq));
        self.report(local);
        self.grace_cancelled &= !self.is_reachable();
        self.chosen = self.choose(local.settings.policy, now);
    }

    /// Called when this node sends a join message of corosync's membership protocol ("classic", without leases). As
    /// with libknet, an unreachable peer then gets no grace period, and lossy links are taken down early. Otherwise the
    /// few packets that cross a lossy link would restart the consensus timeout, and that would stall the healthy nodes,
    /// or leave both them and the lossy node quorate at the same time.
    ///
    /// Returns whether anything changed.
    pub fn on_classic_gather(&mut self) -> bool {
        let mut changed = false;
        for link in &mut self.links {
            changed |= link.heartbeat.fail_if_lossy();
        }
        if changed || !(self.grace_cancelled || self.is_reachable()) {
            (self.grace_cancelled, changed) = (true, true);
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
                self.links.iter_mut().for_each(|link| link.quality.on_outage());
                Event::Unreachable(self.node)
            }
        });
    }

    /// Whether `link` still carries data although no link to the peer is usable. A link that loses most pings gets no
    /// grace period.
    ///
    /// A member's grace period lasts until the ring removes it, however long the failure timeout is. A link can need a
    /// second or more to come up again, and a member whose silence has ended just in time cannot wait for that.
    fn is_in_grace(&self, link: &Link, now: Instant) -> bool {
        if self.grace_cancelled || link.heartbeat.is_failing() {
            return false;
        }
        let Some(last_received) = self.last_received else { return false };
        self.is_member || now.since(last_received) < link.grace()
    }

    /// Chooses the links that carry data. An unreachable peer keeps its chosen links until their grace period ends.
    ///
    /// In passive mode, a second link is added at once if the best link is suspect (a pong is overdue, or MTU probes
    /// are lost), because waiting for the ping timeout would use up most of the token timeout. If all links are
    /// impaired, passive mode uses two, which masks loss and avoids flapping between them. The preferred link also
    /// stays in use when it is lossy but much faster than the good one, because the receiver delivers the copy that
    /// arrives first.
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

    /// All links whose address is known, up or down.
    pub fn addressed(&self) -> LinkSet {
        LinkSet::of(self.links.iter().filter(|link| link.address.is_some()))
    }

    /// The links for a status frame, by which a member shows that it is alive while the token is late. Only links that
    /// can carry data qualify. On any other, status frames would keep or admit a node that the ring cannot reach.
    pub fn status_route(&self) -> LinkSet {
        LinkSet::of(self.links_in_use())
    }

    /// The links for the next batch. An `urgent` batch (a retransmitted token) takes every link whose address is known,
    /// if any link is up. Otherwise it follows the data, because passing where data cannot would delay the timeout.
    pub fn route(&mut self, policy: Policy, urgent: bool) -> LinkSet {
        match self.chosen.len() {
            1.. if urgent && self.is_reachable() => self.addressed(),
            count @ 2.. if policy == Policy::RoundRobin => {
                self.turn = (self.turn + 1) % count;
                LinkSet::of(self.links.iter().filter(|link| self.chosen.has(link)).skip(self.turn as usize).take(1))
            }
            _ => self.chosen,
        }
    }

    /// Records that data was sent to the peer. Returns true the first time.
    pub fn on_data_sent(&mut self) -> bool {
        !std::mem::replace(&mut self.sent_data, true)
    }

    /// Checks a packet's link and source address against the peer's configuration, and returns the link it arrived on.
    /// `strict` is the option `block_unlisted_ips`. If it is off, control packets may come from any address, and data
    /// may come from the address that the peer has on any of its links.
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
        self.last_received = Some(now);
    }

    /// Updates the duplicate filter from the sequence number in a ping. The peer may have restarted, or used up
    /// sequence numbers on frames for other nodes.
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

    /// Whether to accept data from a peer without a usable link. Status frames are always accepted, other frames only
    /// in the grace period. After that period no link carries data to the peer, so Totem could not reply, and the
    /// peer's joins would only break up the ring.
    #[cold]
    fn accepts_while_unreachable(&mut self, on: LinkId, data: Data, payload: &[u8], now: Instant) -> bool {
        let frame = if data.count == 1 && data.compression == 0 { payload } else { &[] };
        if is_status(frame) {
            return true;
        }
        let in_grace = self.links.iter().any(|link| link.path.link == on && self.is_in_grace(link, now));
        // Only the traffic of a working ring can crowd out pongs, so joins and merge-detects extend no grace period.
        let kind = FrameHeader::decode(frame).map(|header| header.kind);
        if in_grace && !matches!(kind, Ok(FrameType::Join | FrameType::MergeDetect)) {
            self.last_received = Some(now);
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
            self.last_received = Some(now);
        } else if !self.accepts_while_unreachable(on, data, payload, now) {
            return Ok(Arrival::Nothing);
        }
        self.dedup.slide(data.seq);
        self.reassembly.expire(now, |seq| self.dedup.covers(seq));
        // Only channel 0 carries Totem frames.
        if data.channel != 0 {
            return Ok(Arrival::Nothing);
        }
        // An attacker can replay packets in libknet's format to mark any sequence number as delivered in the duplicate
        // filter. So packets with a session key bypass that filter; the replay window above has checked them.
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
