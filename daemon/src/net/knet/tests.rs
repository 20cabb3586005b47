//! Tests with two knet transports on loopback addresses.

mod session;

use std::net::UdpSocket;
use std::time::{Duration, Instant};

use bytes::Bytes;
use evensong_core::output::CryptoPhase;
use evensong_core::wire::frame::hold_cancel;
use evensong_proto::ids::{NodeId, RingId};

use super::Knet;
use crate::net::compress::{Compression, Model};
use crate::net::crypto::tests::config as crypto;
use crate::net::plan::{KnetConfig, LinkConfig};
use crate::net::udp::tests::{config, free_port};
use crate::net::{Event, NetConfig, Outbox, Peer, Transport, TransportKind};

struct Side {
    knet: Knet,
    config: NetConfig,
    frames: Vec<Vec<u8>>,
    events: Vec<Event>,
}

impl Side {
    /// Starts node 1 or 2 at `127.0.0.<node>`, with the other one as its peer on link 3. `suite` is `cipher/hash`, and
    /// `key` selects a test key.
    fn new(node: u32, port: u16, suite: &str, key: u8) -> Side {
        let own = format!("127.0.0.{node}");
        let link = LinkConfig {
            number: 3,
            own: own.clone(),
            peers: vec![Peer { node: NodeId(3 - node), host: format!("127.0.0.{}", 3 - node) }],
            port,
            priority: 1,
            ping_interval: Duration::from_millis(20),
            ping_timeout: Duration::from_secs(60),
            ping_precision: 8,
            pong_count: 2,
        };
        let (crypto, token_timeout) = (crypto(suite, key), Duration::from_secs(60));
        let knet = KnetConfig { links: vec![link], crypto, token_timeout, mtu: Some(1500), ..KnetConfig::default() };
        let config = NetConfig { transport: TransportKind::Knet, knet, ..config(&own, &[], port) };
        let knet = Knet::new(NodeId(node), config.clone(), Instant::now()).expect("a transport");
        Side { knet, config, frames: Vec::new(), events: Vec::new() }
    }

    fn send(&mut self, frames: &[Vec<u8>]) {
        let mut outbox = Outbox::default();
        frames.iter().for_each(|frame| outbox.push(NodeId(0), Bytes::from(frame.clone())));
        self.knet.send(&mut outbox);
    }

    fn reload(&mut self, change: impl FnOnce(&mut KnetConfig)) {
        change(&mut self.config.knet);
        self.knet.reconfigure(self.config.clone(), Instant::now()).expect("a reload");
    }

    fn logged(&self, part: &str) -> usize {
        self.events.iter().filter(|event| matches!(event, Event::Log(line) if line.text.contains(part))).count()
    }

    fn dropped(&self) -> u64 {
        self.knet.knet_stats().map_or(0, |stats| stats.dropped.crypto + stats.dropped.malformed)
    }
}

#[track_caller]
fn run_until(sides: &mut [Side], done: impl Fn(&[Side]) -> bool) {
    let start = Instant::now();
    loop {
        for Side { knet, frames, events, .. } in sides.iter_mut() {
            let mut runs = Vec::new();
            knet.handle_ready(Instant::now());
            while knet.receive(&mut runs) {}
            knet.tick(Instant::now());
            frames.extend(runs.iter().flat_map(|run| run.frames().map(<[u8]>::to_vec)));
            events.extend(std::iter::from_fn(|| knet.poll_event()));
            assert!(start.elapsed() < Duration::from_secs(30), "timed out: {events:?}");
        }
        if done(sides) {
            return;
        }
        std::thread::sleep(Duration::from_millis(2));
    }
}

fn connected(suite: &str) -> [Side; 2] {
    let port = free_port();
    let mut sides = [1, 2].map(|node| Side::new(node, port, suite, 0));
    run_until(&mut sides, |sides| sides.iter().all(|side| side.logged("link: 3 is up") == 1));
    sides
}

/// A broadcast frame of `len` bytes.
fn frame(len: usize) -> Vec<u8> {
    let mut frame = hold_cancel(NodeId(1), RingId::default());
    frame.extend((frame.len()..len).map(|at| (at % 251) as u8));
    frame
}

#[test]
fn frames_of_all_sizes_arrive_in_order() {
    let frames = [25, 1409, 1409, 1400, 1410, 65_536, 57, 57, 3000].map(frame);
    for (suite, model) in [("none/none", None), ("aes256/sha256", None), ("none/sha1", Some(Model::Lz4))] {
        let mut sides = connected(suite);
        sides[0].reload(|knet| knet.compression = model.map(|model| Compression { model, threshold: 0, level: 0 }));
        let mut misdirected = frame(57);
        // The target node id starts at offset 9. A frame for another node must not be passed on.
        misdirected[9] = 7;
        sides[0].send(&[misdirected]);
        sides[0].send(&frames);
        run_until(&mut sides, |sides| sides[1].frames.len() >= frames.len());
        assert!(sides[1].frames == frames, "{suite}");
    }
}

#[test]
fn send_workers_keep_the_order_of_data_and_token_across_a_key_change() {
    let port = free_port();
    let Side { mut config, frames, events, .. } = Side::new(1, port, "aes128/md5", 0);
    config.knet.threads = Some(2);
    let knet = Knet::new(NodeId(1), config.clone(), Instant::now()).expect("a transport");
    let mut sides = [Side { knet, config, frames, events }, Side::new(2, port, "aes128/md5", 0)];
    run_until(&mut sides, |sides| sides.iter().all(|side| side.logged("link: 3 is up") == 1));
    // The frames fill four bursts (GSO sends). That is enough to wake a worker, and still fits into the socket buffer
    // of an unprivileged process.
    let sizes = [1400; 60].into_iter().chain([60_000, 30, 55_000]);
    let data: Vec<_> = sizes.enumerate().map(|(number, len)| [frame(len), vec![number as u8]].concat()).collect();
    let mut token = frame(57);
    // A frame whose target is node 2 stands in for the token.
    token[9..13].copy_from_slice(&2u32.to_ne_bytes());
    for key in 1..=5 {
        let mut outbox = Outbox::default();
        data.iter().for_each(|frame| outbox.push(NodeId(0), Bytes::from(frame.clone())));
        outbox.push(NodeId(2), Bytes::from(token.clone()));
        sides[0].knet.send(&mut outbox);
        run_until(&mut sides, |sides| sides[1].frames.contains(&token));
        assert!(std::mem::take(&mut sides[1].frames).split_last() == Some((&token, &data)), "visit {key}");
        for side in &mut sides {
            side.reload(|knet| knet.crypto = crypto("aes128/md5", key));
            side.knet.confirm_crypto(CryptoPhase::Loaded, Instant::now());
        }
    }
}

#[test]
fn a_peer_may_switch_keys_while_this_node_still_reloads() {
    for (old, new) in [("aes128/md5", "aes256/sha256"), ("none/none", "aes128/md5"), ("aes128/md5", "none/none")] {
        let mut sides = connected(old);
        sides[1].knet.set_reloading(true);
        sides[0].reload(|knet| knet.crypto = crypto(new, 1));
        sides[0].knet.confirm_crypto(CryptoPhase::Loaded, Instant::now());
        sides[0].send(&[frame(5000)]);
        sides[1].send(&[frame(30)]);
        run_until(&mut sides, |sides| sides[0].frames == [frame(30)]);
        sides[1].reload(|knet| knet.crypto = crypto(new, 1));
        sides[1].knet.set_reloading(false);
        run_until(&mut sides, |sides| sides[1].frames == [frame(5000)]);
        assert!(sides[1].events.contains(&Event::Crypto(CryptoPhase::Activated)));
        assert_eq!(sides[1].logged("from 127.0.0.1"), 0);
    }
}

#[test]
fn every_reload_announces_a_loaded_key_until_it_is_active() {
    let mut sides = connected("aes128/md5");
    // `announcements` is the total so far. The third reload adds none, because the key is active by then.
    for (announcements, confirm) in [(1, false), (2, true), (2, false)] {
        sides[0].reload(|knet| knet.crypto = crypto("aes128/md5", 1));
        run_until(&mut sides, |_| true);
        let loaded = sides[0].events.iter().filter(|event| **event == Event::Crypto(CryptoPhase::Loaded));
        assert_eq!(loaded.count(), announcements);
        if confirm {
            sides[0].knet.confirm_crypto(CryptoPhase::Loaded, Instant::now());
        }
    }
}

#[test]
fn mismatched_crypto_is_counted_and_logged_once() {
    for (suite, causes) in [("aes128/md5", ["same key"; 2]), ("none/none", ["not encrypted", "may use encryption"])] {
        let port = free_port();
        let mut sides = [Side::new(1, port, "aes128/md5", 0), Side::new(2, port, suite, 1)];
        run_until(&mut sides, |sides| sides.iter().all(|side| side.dropped() >= 4));
        for (side, cause) in sides.iter().zip(causes) {
            assert_eq!((side.logged(cause), side.logged("is up")), (1, 0), "{:?}", side.events);
        }
    }
}

#[test]
fn a_udpu_peer_is_recognized() {
    let port = free_port();
    let mut sides = [Side::new(1, port, "aes128/md5", 0)];
    let peer = UdpSocket::bind("127.0.0.2:0").expect("a socket");
    run_until(&mut sides, |sides| {
        peer.send_to(&frame(29), ("127.0.0.1", port)).expect("sent");
        sides[0].events.contains(&Event::Foreign { node: NodeId(2), protocol: "udp or udpu" })
    });
}
