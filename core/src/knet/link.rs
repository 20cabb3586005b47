//! One link to one peer. It combines the heartbeat, quality measurement and path MTU discovery, sends their pings and
//! probes, and reports their state changes as events.

use std::net::IpAddr;

use super::event::{Control, Event, Kind, LinkStatus, Local, Path};
use super::heartbeat::Heartbeat;
use super::pings::Stamp;
use super::pmtu::Pmtu;
use super::quality::Quality;
use super::settings::{LinkSettings, Settings};
use super::wire::{Body, Packet, Ping, Probe, HEADER_MAX, PROBE_HEADER};
use crate::stats::knet::{LinkCounters, PacketCounters};
use crate::time::{Instant, Span};

/// A node with n times this many peers probes each link n times less often than `knet_pmtud_interval` says. That limits
/// its probe traffic.
const PEERS_PER_MTU_INTERVAL: usize = 64;
/// The grace period of a peer that is no member, in ping timeouts. Pings wait in the same queues as data, so load alone
/// can take a link down, and that must not cut the peer off.
const GRACE_TIMEOUTS: u64 = 8;
/// A link counts as loaded if it carries more than one byte of the ring's data in this time (2 µs), which is 4 Mbit/s.
const LOADED: Span = Span(2000);

/// The state last reported as events.
#[derive(Clone, Copy, Debug)]
struct Reported {
    up: bool,
    failing: bool,
    impaired: bool,
    /// Whether the link carries packets of at least the minimum MTU.
    valid: bool,
    mtu: u32,
    black_hole: Option<u32>,
}

/// The state of a link.
#[derive(Debug)]
pub(super) struct Link {
    pub path: Path,
    pub address: Option<IpAddr>,
    pub settings: LinkSettings,
    pub heartbeat: Heartbeat,
    pub quality: Quality,
    pub pmtu: Pmtu,
    pub counters: LinkCounters,
    /// Whether a frame that may exceed the minimum MTU was sent since `verified`, so that a new MTU black hole would
    /// matter. A later ping then triggers a check of the MTU.
    pub sent_large: bool,
    /// When `sent_large` last triggered a check of the MTU.
    verified: Instant,
    /// When the peer's latest ping arrived.
    pub pinged: Option<Instant>,
    /// The mean round-trip time in nanoseconds.
    latency: u64,
    /// When the peer began to answer, or resumed that after a silence. Earlier pings may have waited for its start.
    answers_since: Option<Instant>,
    /// The time of the last pong, and the value of [`Local::carried`] at that time.
    carried: (Instant, u64),
    reported: Reported,
}

impl Link {
    pub fn new(path: Path, address: Option<IpAddr>, settings: LinkSettings, all: &Settings) -> Link {
        let mut link = Link {
            path,
            address,
            settings,
            heartbeat: Heartbeat::default(),
            quality: Quality::default(),
            pmtu: Pmtu::new(address.is_some_and(|address| address.is_ipv6())),
            counters: LinkCounters { down_count: 1, ..LinkCounters::default() },
            sent_large: false,
            verified: Instant(0),
            pinged: None,
            latency: 0,
            answers_since: None,
            carried: (Instant(0), 0),
            reported: Reported { up: false, failing: false, impaired: false, valid: true, mtu: 0, black_hole: None },
        };
        link.reported.mtu = link.data_mtu(all);
        link.heartbeat.mark_needed();
        link
    }

    fn is_ipv6(&self) -> bool {
        self.address.is_some_and(|address| address.is_ipv6())
    }

    pub fn is_usable(&self, all: &Settings) -> bool {
        self.heartbeat.is_up() && (self.pmtu.is_valid() || all.mtu.is_some())
    }

    /// Whether data may be getting lost although the link is still up: a pong is overdue, or MTU probes are lost.
    pub fn is_suspect(&self) -> bool {
        self.heartbeat.is_overdue() || self.pmtu.is_in_doubt()
    }

    /// The grace period of a peer that is no member, which counts from its last data or pong.
    pub fn grace(&self) -> Span {
        Span(self.settings.ping_timeout.0.saturating_mul(GRACE_TIMEOUTS))
    }

    pub fn data_mtu(&self, all: &Settings) -> u32 {
        all.overhead.data_mtu(self.pmtu.mtu(all.mtu), self.is_ipv6())
    }

    pub fn status(&self, all: &Settings) -> LinkStatus {
        LinkStatus { path: self.path, address: self.address, connected: self.is_usable(all), mtu: self.data_mtu(all) }
    }

    pub fn counters_of(&mut self, kind: Kind) -> &mut PacketCounters {
        match kind {
            Kind::Data => &mut self.counters.data,
            Kind::Ping => &mut self.counters.ping,
            Kind::Pong => &mut self.counters.pong,
            Kind::Probe | Kind::ProbeReply => &mut self.counters.pmtu,
        }
    }

    fn send(&mut self, kind: Kind, body: Body<'_>, local: &mut Local) {
        if self.address.is_some() {
            let mut packet = Vec::with_capacity(HEADER_MAX);
            Packet { node: local.node, body }.encode(&mut packet);
            local.controls.push_back(Control { path: self.path, kind, packet });
        }
    }

    /// Sends an extra ping that reports the current sequence number. The more frames are sent, the more such pings
    /// there are. Their pongs are ignored, so that load does not bring a link up sooner.
    pub fn announce(&mut self, local: &mut Local) {
        let ping = Ping { link: self.path.link, time: [0xff; 16], seq: local.seq, timed: false };
        self.send(Kind::Ping, Body::Ping(ping), local);
    }

    fn ping(&mut self, seq: u16, local: &mut Local, now: Instant) {
        let Stamp { number, sent } = self.heartbeat.on_ping_sent(&self.settings, now);
        // The pong echoes these bytes, from which `on_pong` recovers the ping's number and send time.
        let time = (u128::from(local.nonce.wrapping_add(number)) << 64 | u128::from(sent.0)).to_le_bytes();
        self.send(Kind::Ping, Body::Ping(Ping { link: self.path.link, time, seq, timed: true }), local);
    }

    /// Counts data that is sent.
    pub fn on_data_sent(&mut self, packets: usize, bytes: usize, local: &mut Local) {
        self.counters.data.tx_packets += packets as u64;
        self.counters.data.tx_bytes += bytes as u64;
        local.carried[usize::from(self.path.link.0)] += bytes as u64;
    }

    /// Counts a packet of `len` bytes and, unless it is data, handles it. Returns true for a valid, timely pong.
    /// `fastest` is the best round trip of any link to the peer.
    #[inline]
    pub fn receive(
        &mut self,
        body: &Body<'_>,
        len: usize,
        fastest: Option<Span>,
        local: &mut Local,
        now: Instant,
    ) -> bool {
        let mut answered = false;
        let kind = match *body {
            Body::Data(..) => {
                local.carried[usize::from(self.path.link.0)] += len as u64;
                self.heartbeat.ration.on_data();
                Kind::Data
            }
            Body::Ping(ping) => {
                self.send(Kind::Pong, Body::Pong(ping), local);
                self.heartbeat.on_activity();
                self.pinged = Some(now);
                Kind::Ping
            }
            Body::Pong(pong) => {
                answered = self.on_pong(&pong, fastest, local, now);
                Kind::Pong
            }
            Body::Probe(probe, _) => {
                self.send(Kind::ProbeReply, Body::ProbeReply(probe), local);
                Kind::Probe
            }
            Body::ProbeReply(probe) => {
                self.pmtu.on_reply(probe.size.into(), now);
                Kind::ProbeReply
            }
        };
        let counters = self.counters_of(kind);
        counters.rx_packets += 1;
        counters.rx_bytes += len as u64;
        answered
    }

    fn on_pong(&mut self, pong: &Ping, fastest: Option<Span>, local: &Local, now: Instant) -> bool {
        let time = u128::from_le_bytes(pong.time);
        let ping = Stamp { number: ((time >> 64) as u64).wrapping_sub(local.nonce), sent: Instant(time as u64) };
        let (carried, (since, before)) = (local.carried[usize::from(self.path.link.0)], self.carried);
        let loaded = carried - before > now.since(since).0 / LOADED.0;
        let Some(answer) = self.heartbeat.on_pong(ping, loaded, &self.settings, now) else { return false };
        self.carried = (now, carried);
        self.quality.on_answer(answer, fastest, now);
        let timely = answer.round_trip <= self.settings.ping_timeout;
        if now.since(since) > self.settings.ping_interval + self.settings.ping_timeout {
            self.answers_since = None;
        }
        if timely && ping.sent >= *self.answers_since.get_or_insert(now) {
            self.record_latency(answer.round_trip);
        }
        timely
    }

    fn record_latency(&mut self, Span(round_trip): Span) {
        let counters = &mut self.counters;
        let first = counters.latency_samples == 0;
        counters.latency_samples = counters.latency_samples.saturating_add(1).min(self.settings.ping_precision.max(1));
        let samples = u64::from(counters.latency_samples);
        self.latency = self.latency.saturating_mul(samples - 1).saturating_add(round_trip) / samples;
        let mean = u32::try_from(self.latency / 1000).unwrap_or(u32::MAX);
        counters.latency_ave = mean;
        counters.latency_min = if first { mean } else { counters.latency_min.min(mean) };
        counters.latency_max = counters.latency_max.max(mean);
    }

    /// The least time between two checks of the MTU, each of which rides on a ping.
    fn verify_interval(&self) -> Span {
        if self.heartbeat.is_rationed() && self.quality.is_impaired() {
            // If the link's packet rate is limited, the probes and their repeats displace the ring's frames. By default
            // this is the token timeout, which leaves the rest of the failure timeout to find a lower MTU.
            self.settings.ping_timeout * 2
        } else if self.heartbeat.is_measuring() {
            // Pings that measure link quality are frequent, and a probe with each would itself load the link.
            self.settings.ping_interval
        } else {
            Span::ZERO
        }
    }

    fn probe_deadline(&self, all: &Settings) -> Option<Instant> {
        let rounds = (all.peers.len().saturating_sub(1) / PEERS_PER_MTU_INTERVAL).max(1);
        let interval = Span(all.pmtud_interval.0.saturating_mul(rounds as u64));
        let deadline = self.pmtu.deadline(interval, self.heartbeat.answered(), self.heartbeat.lost_after());
        deadline.filter(|_| self.heartbeat.is_up() && all.mtu.is_none())
    }

    pub fn deadline(&self, all: &Settings) -> Instant {
        let heartbeat = self.heartbeat.deadline(&self.settings);
        self.probe_deadline(all).map_or(heartbeat, |probe| probe.min(heartbeat))
    }

    /// Sends the packets that are due and reports changes. Pings announce `seq`.
    pub fn advance(&mut self, seq: u16, local: &mut Local, now: Instant) {
        self.report(local);
        let mut ping = self.heartbeat.next_ping(&self.settings) <= now;
        let may_verify = now.since(self.verified) >= self.verify_interval();
        if ping && may_verify && std::mem::take(&mut self.sent_large) {
            self.verified = now;
            self.pmtu.verify();
        }
        if self.probe_deadline(&local.settings).is_some_and(|due| due <= now) {
            if let Some(size) = self.pmtu.advance(now) {
                let len = local.settings.overhead.data_mtu(size, self.is_ipv6()) as usize + HEADER_MAX;
                let probe = Probe { link: self.path.link, size: size as u16 };
                self.send(Kind::Probe, Body::Probe(probe, len - PROBE_HEADER), local);
                // A probe counts as lost only if a later ping is answered, so a ping follows it. A routine probe can
                // wait for the next regular ping.
                ping |= !self.pmtu.is_routine();
            }
            self.report(local);
        }
        if ping {
            self.ping(seq, local, now);
        }
    }

    fn report(&mut self, local: &mut Local) {
        let (path, old) = (self.path, self.reported);
        let (up, valid, mtu) = (self.heartbeat.is_up(), self.pmtu.is_valid(), self.data_mtu(&local.settings));
        let (failing, impaired) = (self.heartbeat.is_failing(), self.quality.is_impaired());
        self.reported = Reported { up, failing, impaired, valid, mtu, black_hole: self.pmtu.black_hole() };
        if impaired != old.impaired {
            self.counters.impaired_count = self.counters.impaired_count.saturating_add(impaired.into());
            let event = if impaired { Event::Impaired(path, self.quality.summary()) } else { Event::Recovered(path) };
            local.events.push_back(event);
        }
        if failing && !old.failing {
            local.events.push_back(Event::Failing(path));
        }
        if up != old.up {
            let count = if up { &mut self.counters.up_count } else { &mut self.counters.down_count };
            *count = count.saturating_add(1);
            self.pmtu.restart();
            local.events.push_back(if up { Event::LinkUp(path) } else { Event::LinkDown(path) });
        }
        if old.valid && !valid {
            local.events.push_back(Event::MtuTooSmall(path));
        }
        if mtu != old.mtu {
            local.events.push_back(Event::LinkMtu { path, from: old.mtu, to: mtu });
        }
        if let (None, Some(route)) = (old.black_hole, self.pmtu.black_hole()) {
            local.events.push_back(Event::BlackHole { path, route, found: self.pmtu.mtu(None) });
        }
    }
}
