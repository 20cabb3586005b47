//! A model of when libknet 1.25 takes a link down and up again. It serves *reference runs*, in which all hosts emulate
//! corosync over knet, in passive mode.
//!
//! Link state decides much of corosync's behaviour under loss, because libknet neither sends nor accepts data on a link
//! that is down. Evensong's own knet engine keeps a lossy link up for longer, so it cannot serve as the model.

use bytes::Bytes;
use evensong_core::input::Input;
use evensong_proto::ids::NodeId;

use crate::queue::Event;
use crate::world::World;

/// The heartbeat thread sends pings and checks timeouts only at this interval.
const BEAT: u64 = 200_000_000;
const BEATS_PER_SECOND: u64 = 5;
/// corosync's default `knet_pong_count`. A link comes up once it has received more pongs than this.
const PONG_COUNT: u64 = 2;
/// The factor on the timeout of a link that has just timed out or been created. It falls by one each second, to 1.
const BACKOFF: u64 = 10;

/// The packet types. A packet begins with one byte each for its type, the sending host and the link.
const DATA: u8 = 0;
const PING: u8 = 1;
const PONG: u8 = 2;

/// One link to one peer. Times are in nanoseconds.
#[derive(Clone, Copy, Debug)]
struct Link {
    is_up: bool,
    /// The timely pongs since the last timeout, which need not be consecutive.
    pongs: u64,
    last_ping: Option<u64>,
    last_pong: Option<u64>,
    /// The shortest round-trip time of the pongs that `pongs` counts.
    round_trip: u64,
    backoff: u64,
    /// The timeout multiplied by `backoff`, plus two round trips, as of the last full second.
    effective_timeout: u64,
}

/// The links of one daemon.
#[derive(Debug)]
pub struct Libknet {
    /// `knet_ping_timeout`. The ping interval is half of it.
    timeout: u64,
    beats: u64,
    /// By peer and link number.
    links: Vec<Vec<Link>>,
}

impl Libknet {
    /// Starts the heartbeat of a new daemon, with all links down.
    pub(crate) fn start(world: &mut World, host: usize) -> Libknet {
        world.queue.push(world.now + BEAT, Event::Heartbeat { host, life: world.hosts[host].life });
        let timeout = world.config_of(host).totem.token.0 / PONG_COUNT;
        let (backoff, effective_timeout) = (BACKOFF, BACKOFF * timeout);
        let link = Link {
            is_up: false,
            pongs: 0,
            last_ping: None,
            last_pong: None,
            round_trip: 0,
            backoff,
            effective_timeout,
        };
        Libknet { timeout, beats: 0, links: vec![vec![link; world.options.reference_links]; world.hosts.len()] }
    }

    /// Follows a reload.
    pub(crate) fn set_token_timeout(&mut self, token: u64) {
        self.timeout = token / PONG_COUNT;
        self.links.iter_mut().flatten().for_each(|link| link.effective_timeout = self.timeout * link.backoff);
    }

    /// The link that carries the data to a peer.
    fn active(&self, peer: usize) -> Option<usize> {
        self.links[peer].iter().position(|link| link.is_up)
    }

    fn of(world: &mut World, host: usize) -> &mut Libknet {
        world.hosts[host].libknet().expect("the daemon must be running")
    }

    /// Sends the pings that are due, and takes silent links down.
    pub(crate) fn beat(world: &mut World, host: usize) {
        let (busy_until, next) =
            (world.hosts[host].busy_until, Event::Heartbeat { host, life: world.hosts[host].life });
        if busy_until > world.now {
            return world.queue.push(busy_until, next);
        }
        world.queue.push(world.now + BEAT, next);
        let now = world.local(host).0;
        Libknet::of(world, host).beats += 1;
        for peer in (0..world.hosts.len()).filter(|peer| *peer != host) {
            let was_reachable = Libknet::of(world, host).active(peer).is_some();
            for link in Libknet::of(world, host).advance(peer, now) {
                emit(world, (host, peer, link), PING, &now.to_le_bytes());
            }
            if was_reachable && Libknet::of(world, host).active(peer).is_none() {
                world.witness.iter_mut().for_each(|witness| witness.on_unreachable(host, world.hosts[peer].id));
            }
        }
    }

    /// Updates the timeouts of a peer's links, takes silent ones down, and returns those to ping.
    fn advance(&mut self, peer: usize, now: u64) -> Vec<usize> {
        let mut due = Vec::new();
        for (number, link) in self.links[peer].iter_mut().enumerate() {
            if self.beats.is_multiple_of(BEATS_PER_SECOND) {
                link.backoff = (link.backoff - 1).max(1);
                link.effective_timeout = self.timeout * link.backoff + 2 * link.round_trip;
            }
            if link.last_ping.is_none_or(|last| now - last >= self.timeout / 2) {
                link.last_ping = Some(now);
                due.push(number);
            }
            if link.last_pong.is_some_and(|last| now - last >= link.effective_timeout) {
                *link = Link { is_up: false, pongs: 0, last_pong: None, backoff: BACKOFF, ..*link };
            }
        }
        due
    }

    fn on_pong(&mut self, peer: usize, number: usize, sent: u64, now: u64) {
        let link = &mut self.links[peer][number];
        link.last_pong = Some(now);
        if now - sent <= self.timeout {
            link.round_trip = if link.pongs == 0 { now - sent } else { link.round_trip.min(now - sent) };
            link.pongs += 1;
            link.is_up |= link.pongs > PONG_COUNT;
        }
    }

    /// Sends a frame to one node or to all, on the links that are up.
    pub(crate) fn send(world: &mut World, host: usize, to: NodeId, frame: &[u8]) {
        for peer in 0..world.hosts.len() {
            let is_addressed = to == NodeId(0) || to == world.hosts[peer].id;
            if let Some(link) = Libknet::of(world, host).active(peer).filter(|_| is_addressed) {
                emit(world, (host, peer, link), DATA, frame);
            }
        }
    }

    /// Handles a received packet.
    pub(crate) fn receive(world: &mut World, host: usize, packet: &Bytes) {
        let (peer, link) = (usize::from(packet[1]), usize::from(packet[2]));
        let (body, now) = (packet.slice(3..), world.local(host).0);
        match packet[0] {
            PING => emit(world, (host, peer, link), PONG, &body),
            PONG => {
                let sent = u64::from_le_bytes(body[..].try_into().expect("a pong must return the time of its ping"));
                Libknet::of(world, host).on_pong(peer, link, sent, now);
            }
            _ if Libknet::of(world, host).active(peer).is_some() => {
                world.feed(host, Input::Packet { bytes: world.hosts[host].strip_extensions(body) });
            }
            _ => {}
        }
    }
}

fn emit(world: &mut World, (from, to, link): (usize, usize, usize), kind: u8, body: &[u8]) {
    let packet = Bytes::from([&[kind, from as u8, link as u8], body].concat());
    world.network.send_on(link, &mut world.queue, world.now, from, to, &packet);
}
