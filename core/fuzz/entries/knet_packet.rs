//! Fuzzes knet's decoder and receive path. The input is read as a script of actions.
//!
//! The receiver has two peers. The packets of the valid peer are well-formed, but may be lost, reordered and replayed.
//! The faulty peer sends arbitrary packets, also with the valid peer's node id. The valid peer's frames must be
//! delivered intact and at most once, its links must stay up, and memory and replies must stay bounded.

use std::collections::VecDeque;
use std::net::IpAddr;

use evensong_core::knet::wire::{Body, Data, Packet, Ping, Probe};
use evensong_core::knet::{Control, Engine, LinkSettings, PeerSettings, Settings, FRAME_MAX, REASSEMBLY_MAX};
use evensong_core::time::{Instant, Span};
use evensong_proto::ids::{LinkId, NodeId};

// The node ids of the valid peer, the receiver and the faulty peer.
const VALID: u8 = 1;
const RECEIVER: u8 = 2;
const FAULTY: u8 = 3;

/// Counters that show which paths a script exercised.
#[derive(Debug, Default)]
pub struct Seen {
    pub delivered: u32,
    pub reassembled: u32,
    pub rejected: u32,
    pub duplicates: u64,
}

pub fn address(node: u8, link: u8) -> IpAddr {
    IpAddr::from([10, 0, link, node])
}

/// Creates the engine of one of the nodes 1 to 3, and brings links 0 and 1 up at an MTU of 1500. Also returns the
/// simulated time after that.
pub fn connected(node: u8, settings: Settings) -> (Engine, Instant) {
    let addresses = |node| std::array::from_fn(|link| Some(address(node, link as u8)));
    let peers = (1..=3).map(|node| PeerSettings { node: NodeId(node.into()), addresses: addresses(node) }).collect();
    let links = (0..2).map(|link| LinkSettings::new(LinkId(link), Span::from_millis(3000))).collect();
    let mut now = Instant(1);
    let mut engine = Engine::new(NodeId(node.into()), Settings { links, peers, ..settings }, 7, now);
    for _ in 0..8 {
        now = now.after(Span::from_millis(20));
        engine.tick(now);
        answer(&mut engine, now);
    }
    assert!(engine.links().all(|link| link.connected));
    (engine, now)
}

/// Answers an engine's pings and probes as its peers would. A probe above 1500 bytes is reported as too big instead, as
/// the kernel would do. Returns all control packets that the engine sent, except those oversized probes.
pub fn answer(engine: &mut Engine, now: Instant) -> Vec<Control> {
    let mut sent = Vec::new();
    while let Some(control) = engine.poll_control() {
        let path = control.path;
        let body = match Packet::decode(&control.packet).expect("a valid control packet").body {
            Body::Probe(probe, _) if probe.size > 1500 => {
                engine.too_big(path, 1500, now);
                continue;
            }
            Body::Probe(probe, _) => Some(Body::ProbeReply(probe)),
            Body::Ping(ping) => Some(Body::Pong(ping)),
            _ => None,
        };
        if let Some(reply) = body.map(|body| encoded(Packet { node: path.node, body })) {
            assert_eq!(engine.receive(path.link, address(path.node.0 as u8, path.link.0), &reply, now), Ok(None));
        }
        sent.push(control);
        assert!(sent.len() < 100, "the exchange of control packets does not end");
    }
    while engine.poll_event().is_some() {}
    sent
}

pub fn encoded(packet: Packet<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    packet.encode(&mut bytes);
    bytes
}

/// A frame of the valid peer.
struct Sent {
    frame: Vec<u8>,
    packets: Vec<Vec<u8>>,
    delivered: bool,
}

struct Harness<'a> {
    script: &'a [u8],
    sender: Engine,
    receiver: Engine,
    now: Instant,
    recent: VecDeque<Sent>,
    seen: Seen,
}

/// Injects the whole input as one packet, and then runs it as a script.
pub fn run(script: &[u8]) -> Seen {
    let [(sender, _), (receiver, now)] = [VALID, RECEIVER].map(|node| connected(node, Settings::default()));
    let mut harness = Harness { script, sender, receiver, now, recent: VecDeque::new(), seen: Seen::default() };
    harness.inject(script);
    harness.send();
    while !harness.script.is_empty() {
        harness.step();
        answer(&mut harness.receiver, harness.now);
        assert!(harness.receiver.buffered() <= 2 * REASSEMBLY_MAX);
        assert!(harness.receiver.links().all(|link| link.connected));
    }
    Seen { duplicates: harness.receiver.stats().dropped.duplicate, ..harness.seen }
}

impl Harness<'_> {
    fn byte(&mut self) -> u8 {
        let (&byte, rest) = self.script.split_first().unwrap_or((&0, &[]));
        self.script = rest;
        byte
    }

    fn below(&mut self, limit: usize) -> usize {
        usize::from(self.byte()) % limit
    }

    fn pick<T: Copy>(&mut self, values: &[T]) -> T {
        values[self.below(values.len())]
    }

    fn step(&mut self) {
        let frame = self.below(self.recent.len());
        let count = self.recent[frame].packets.len();
        let packet = self.below(count);
        match self.below(8) {
            0 => self.send(),
            1 => self.deliver(frame, packet),
            2 => {
                (0..count).for_each(|step| self.deliver(frame, (packet + count - step) % count));
                assert!(self.recent[frame].delivered, "a complete frame was dropped");
            }
            3 => {
                self.now = self.now.after(Span::from_millis(self.pick(&[1, 60, 800, 3000])));
                self.receiver.tick(self.now);
            }
            4 => {
                let mut bytes = self.recent[frame].packets[packet].clone();
                // Byte 3 is the low byte of the sender's id. The first 15 bytes are the header and one payload byte.
                bytes[3] = self.pick(&[VALID, FAULTY]);
                bytes[self.below(15)] = self.byte();
                self.inject(&bytes);
            }
            _ => {
                let mut bytes = self.craft();
                if self.below(4) == 0 {
                    bytes.truncate(self.below(30));
                }
                self.inject(&bytes);
            }
        }
    }

    fn send(&mut self) {
        // At an MTU of 1500, one packet carries 1458 bytes of a frame.
        let len = self.pick(&[1, 60, 1458, 1459, 2916, 3000, 9000, FRAME_MAX]);
        let pattern: Vec<u8> = (0..=u8::MAX).cycle().skip(self.below(256)).take(251).collect();
        let mut frame = pattern.repeat(len / 251 + 1);
        frame.truncate(len);
        let frames = evensong_core::run::Run::new(frame.clone().into(), len);
        let batch = self.sender.send(NodeId(0), frames, 0, self.now, &mut Vec::new()).expect("reachable peers");
        let packets = batch.packets().map(|(header, payload)| [&header, payload].concat()).collect();
        self.recent.truncate(40);
        self.recent.push_front(Sent { frame, packets, delivered: false });
    }

    fn deliver(&mut self, frame: usize, packet: usize) {
        let link = self.pick(&[0, 1]);
        let sent = &mut self.recent[frame];
        let received = self.receiver.receive(LinkId(link), address(VALID, link), &sent.packets[packet], self.now);
        if let Some(frame) = received.expect("a valid packet") {
            assert!(frame.from == NodeId(VALID.into()) && frame.bytes == sent.frame, "a frame was corrupted");
            assert!(!std::mem::replace(&mut sent.delivered, true), "a frame was delivered twice");
            self.seen.delivered += 1;
            self.seen.reassembled += u32::from(sent.packets.len() > 1);
        }
    }

    /// A packet with boundary values in its fields.
    fn craft(&mut self) -> Vec<u8> {
        let node = NodeId(self.pick(&[FAULTY, FAULTY, FAULTY, FAULTY, FAULTY, VALID, RECEIVER, 0]).into());
        let link = LinkId(self.pick(&[0, 0, 1, 1, 7, 8, 255]));
        let any = u16::from(self.byte());
        let seq = self.pick(&[0, 1, 1, 1, any, any << 8, u16::MAX]);
        let [count, number] = [(); 2].map(|()| self.pick(&[0, 1, 1, 2, 2, 2, 3, 47, 254, 255]));
        let payload = vec![1; self.pick(&[0, 1, 258, 1400, 1400, 32_768, 32_769, 65_493])];
        let ping = Ping { link, time: [any as u8; 16], seq, timed: any % 2 == 0 };
        let probe = Probe { link, size: self.pick(&[0, 576, 1500, u16::MAX]) };
        let body = match self.below(10) {
            0 => Body::Ping(ping),
            1 => Body::Pong(ping),
            2 => Body::Probe(probe, payload.len()),
            3 => Body::ProbeReply(probe),
            _ => Body::Data(Data { seq, count, number, ..Data::default() }, &payload),
        };
        encoded(Packet { node, body })
    }

    /// Passes `bytes` to the receiver from an address of the faulty peer.
    fn inject(&mut self, bytes: &[u8]) {
        let decoded = Packet::decode(bytes);
        if let Ok(packet) = decoded {
            assert_eq!(Packet::decode(&encoded(packet)), decoded);
        }
        let (socket, source) = self.pick(&[(0, 0), (0, 0), (1, 1), (1, 1), (0, 1), (7, 7)]);
        let Ok(frame) = self.receiver.receive(LinkId(socket), address(FAULTY, source), bytes, self.now) else {
            assert_eq!(self.receiver.poll_control(), None, "a rejected packet was answered");
            self.seen.rejected += 1;
            return;
        };
        assert!(frame.is_none_or(|frame| (1..=FRAME_MAX).contains(&frame.bytes.len())));
        let Packet { node, body } = decoded.expect("an accepted packet");
        let link = match body {
            Body::Data(..) => socket,
            Body::Ping(ping) | Body::Pong(ping) => ping.link.0,
            Body::Probe(probe, _) | Body::ProbeReply(probe) => probe.link.0,
        };
        assert!((node.0, link, source) == (FAULTY.into(), socket, socket) && link < 2, "a spoofed packet passed");
        answer(&mut self.receiver, self.now);
    }
}
