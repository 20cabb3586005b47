//! Tests of the knet engine: two engines are joined by two simulated links with adjustable MTU, delay and loss.
//!
//! Status frames are an evensong extension of Totem. Members exchange them while the token is late.

mod quality;

use std::collections::VecDeque;
use std::net::IpAddr;

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{LinkId, NodeId, RingId};

use super::*;
use crate::run::Run;
use crate::time::{Instant, Span};
use crate::wire::status::{Body, Status, StatusFrame};

fn address(side: usize, link: u8) -> IpAddr {
    IpAddr::from([10, 0, link, side as u8 + 1])
}

fn path(link: u8) -> Path {
    Path { node: NodeId(2), link: LinkId(link) }
}

/// The engine of node 1 (side 0) or node 2 (side 1). The token timeout of 3 s gives a ping interval of 750 ms, a ping
/// timeout of 1.5 s, and a grace period of 12 s in which data is still sent to a peer whose links have timed out.
fn engine(side: usize, policy: Policy, now: Instant) -> Engine {
    let links = [0, 1].map(|link| LinkSettings::new(LinkId(link), Span::from_millis(3000))).to_vec();
    let addresses = std::array::from_fn(|link| Some(address(1 - side, link as u8)));
    let peers = vec![PeerSettings { node: NodeId(2 - side as u32), addresses }];
    Engine::new(NodeId(side as u32 + 1), Settings { policy, links, peers, ..Settings::default() }, now.0, now)
}

/// Datagrams in flight, each with its arrival time.
type Queue = VecDeque<(Instant, Vec<u8>)>;

struct Pair {
    engines: [Engine; 2],
    /// The largest IP packet that each link carries; the interfaces have an MTU of 1500. A value of 0 cuts the link.
    /// The data MTU is 54 bytes less than the path MTU: 28 for IP and UDP, and 26 for the largest knet header.
    path_mtu: [usize; 2],
    /// The delay in nanoseconds, by link and sending side.
    delay: [[u64; 2]; 2],
    /// The packet loss in percent, by link and sending side.
    loss: [[u32; 2]; 2],
    queues: [[Queue; 2]; 2],
    random: u32,
    /// The sequence number of the last packet that a test injected as coming from node 2.
    seq: u16,
    now: Instant,
    /// Control packets that node 2 sent.
    captured: Vec<Control>,
    delivered: Vec<Vec<u8>>,
}

impl Pair {
    /// Makes each node a member of the other's ring.
    fn join_ring(&mut self) {
        self.engines.iter_mut().for_each(|engine| engine.set_members(&[NodeId(1), NodeId(2)]));
    }

    fn new(policy: Policy) -> Pair {
        let engines = [0, 1].map(|side| engine(side, policy, Instant(0)));
        let mut pair = Pair {
            engines,
            path_mtu: [1500; 2],
            delay: [[0; 2]; 2],
            loss: [[0; 2]; 2],
            queues: Default::default(),
            random: 1,
            seq: 0,
            now: Instant(0),
            captured: vec![],
            delivered: vec![],
        };
        pair.run(50);
        pair
    }

    fn carry(&mut self, side: usize, link: LinkId, packet: &[u8]) {
        let at = usize::from(link.0);
        self.random = self.random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        if packet.len() + 28 <= self.path_mtu[at] && (self.random >> 16) % 100 >= self.loss[at][side] {
            self.queues[at][side].push_back((self.now.after(Span(self.delay[at][side])), packet.to_vec()));
            self.drain(side, link);
        }
    }

    fn drain(&mut self, side: usize, link: LinkId) {
        let queue = &mut self.queues[usize::from(link.0)][side];
        for (_, packet) in queue.drain(..queue.iter().take_while(|(due, _)| *due <= self.now).count()) {
            let frame = self.engines[1 - side].receive(link, address(side, link.0), &packet, self.now).expect("valid");
            self.delivered.extend(frame.map(|frame| frame.bytes.to_vec()));
        }
    }

    fn run(&mut self, ms: usize) {
        for side in (0..2).cycle().take(2 * ms) {
            self.now = self.now.after(Span(500_000));
            (0..2).for_each(|link| self.drain(1 - side, LinkId(link)));
            self.engines[side].tick(self.now);
            assert!(self.engines[side].deadline() > Some(self.now), "an expired deadline would make the caller spin");
            while let Some(control) = self.engines[side].poll_control() {
                match control.packet.len() + 28 > 1500 {
                    true => self.engines[side].too_big(control.path, 1500, self.now),
                    false => self.carry(side, control.path.link, &control.packet),
                }
                self.captured.extend((side == 1).then_some(control));
            }
        }
    }

    /// Sends a frame from node 1 to node `to`, or to all peers if that is 0. Returns the links used.
    fn send(&mut self, to: u32, frame: &[u8]) -> Vec<u8> {
        let mut paths = Vec::new();
        let batch = self.engines[0].send(NodeId(to), Bytes::copy_from_slice(frame).into(), 0, self.now, &mut paths);
        for (header, payload) in batch.iter().flat_map(Batch::packets) {
            paths.iter().for_each(|path| self.carry(0, path.link, &[&header, payload].concat()));
        }
        paths.iter().map(|path| path.link.0).collect()
    }

    fn events(&mut self) -> Vec<Event> {
        std::iter::from_fn(|| self.engines[0].poll_event()).collect()
    }

    fn connected(&self) -> Vec<bool> {
        self.engines[0].links().map(|link| link.connected).collect()
    }
}

#[test]
fn each_policy_delivers_every_frame_once() {
    // 1458 bytes just fit into one packet: 1500, less 28 for IP and UDP and 14 for the header of a data packet.
    let frames = [1, 1458, 1459, FRAME_MAX].map(|len| (0..len).map(|at| (at % 251) as u8).collect::<Vec<_>>());
    for (policy, links) in
        [(Policy::Passive, [0].repeat(4)), (Policy::Active, [0, 1].repeat(4)), (Policy::RoundRobin, [1, 0].repeat(2))]
    {
        let mut pair = Pair::new(policy);
        assert_eq!((pair.engines[0].data_mtu(), pair.engines[0].datagram_payload()), (1446, Some(1458)));
        assert_eq!(frames.iter().flat_map(|frame| pair.send(0, frame)).collect::<Vec<_>>(), links);
        assert_eq!(pair.delivered, frames);
        let [sent, received] = [0, 1].map(|side| pair.engines[side].stats().links[0].2.data);
        assert_eq!((sent.tx_packets, sent.tx_bytes), (received.rx_packets, received.rx_bytes));
    }
}

#[test]
fn a_retransmitted_token_fails_over_long_before_the_ping_timeout() {
    let mut pair = Pair::new(Policy::Passive);
    pair.events();
    pair.path_mtu[0] = 0;
    assert_eq!([pair.send(2, b"token"), pair.send(2, b"token")], [vec![0], vec![0, 1]]);
    pair.run(70);
    assert_eq!((pair.send(0, b"data"), pair.events()), (vec![0, 1], vec![]));
    pair.run(1500);
    assert_eq!(pair.events(), [Event::LinkDown(path(0)), Event::BestLink { path: path(1), priority: 1 }]);
    pair.path_mtu[0] = 1500;
    pair.run(1400);
    assert_eq!(pair.send(0, b"data"), [1], "a redundant link must wait for knet_pong_count pongs");
    pair.run(900);
    assert_eq!(pair.send(0, b"data"), [0]);
}

fn status() -> Vec<u8> {
    let (from, to, body) = (NodeId(1), NodeId(2), Body::Status(Status::default()));
    StatusFrame { from, to, incarnation: Default::default(), ring: RingId::default(), body }.encode(Order::NATIVE)
}

#[test]
fn a_status_frame_arrives_once_and_takes_only_links_that_can_carry_data() {
    for policy in [Policy::Passive, Policy::Active, Policy::RoundRobin] {
        for path_mtu in [[1500; 2], [0, 1500]] {
            let mut pair = Pair::new(policy);
            pair.path_mtu = path_mtu;
            assert_eq!((pair.send(2, &status()), &pair.delivered), (vec![0, 1], &vec![status()]));
        }
        let mut pair = Pair::new(policy);
        pair.path_mtu = [0; 2];
        pair.run(20_000);
        pair.path_mtu = [0, 1500];
        assert_eq!(pair.send(2, &status()), []);
        pair.run(50);
        assert_eq!(pair.send(2, &status()), [1], "the first attempt must have triggered the pings");
    }
}

#[test]
fn a_link_that_loses_too_much_for_data_carries_no_status_either() {
    let mut pair = Pair::new(Policy::Passive);
    pair.loss = [[0, 85]; 2];
    pair.run(30_000);
    assert_eq!([pair.send(2, b"data"), pair.send(2, &status())], [[]; 2]);
    pair.loss = [[0; 2]; 2];
    pair.run(10_000);
    assert_eq!(pair.send(2, &status()), [0, 1]);
}

#[test]
fn a_status_frame_makes_data_fail_over_and_resume() {
    let mut pair = Pair::new(Policy::Passive);
    pair.path_mtu[0] = 0;
    pair.send(2, &status());
    pair.run(60);
    assert_eq!(pair.send(0, b"data"), [0, 1]);
    pair.path_mtu = [0; 2];
    pair.run(20_000);
    pair.path_mtu[1] = 1500;
    pair.send(2, &status());
    pair.run(45);
    pair.delivered.clear();
    pair.send(0, b"data");
    assert_eq!(pair.delivered, [b"data"]);
}

#[test]
fn a_status_frame_with_sequence_number_0_bypasses_the_duplicate_filter() {
    let mut pair = Pair::new(Policy::Passive);
    let header = wire::Data { count: 1, ..wire::Data::default() }.header(NodeId(1));
    (0..2).for_each(|_| pair.carry(0, LinkId(0), &[&header[..], &status()].concat()));
    assert_eq!(pair.delivered, [status(), status()]);
}

#[test]
fn a_retransmitted_token_takes_all_links_even_after_a_status_frame() {
    let mut pair = Pair::new(Policy::Passive);
    assert_eq!([&b"token"[..], &status(), b"token"].map(|frame| pair.send(2, frame).len()), [1, 2, 2]);
}

#[test]
fn data_is_sent_to_a_silent_peer_during_the_grace_period() {
    let mut pair = Pair::new(Policy::Active);
    pair.path_mtu = [0; 2];
    pair.run(2000);
    assert!(!pair.engines[0].is_reachable(NodeId(2)));
    // The data packet (18 bytes) passes, but pings (26 bytes) do not.
    pair.path_mtu = [20 + 28; 2];
    pair.send(0, b"data");
    assert_eq!(pair.delivered, [b"data"]);
    pair.run(12_000);
    assert_eq!(pair.send(0, b"data"), []);
}

#[test]
fn the_grace_period_of_a_member_lasts_until_its_removal() {
    let mut pair = Pair::new(Policy::Passive);
    pair.join_ring();
    pair.path_mtu = [0; 2];
    pair.run(60_000);
    assert!(!pair.engines[0].is_reachable(NodeId(2)));
    // The data packet (18 bytes) passes, but pings (26 bytes) do not.
    pair.path_mtu = [20 + 28; 2];
    pair.send(0, b"data");
    assert_eq!(pair.delivered, [b"data"]);
    pair.engines[0].set_members(&[NodeId(1)]);
    pair.run(1000);
    assert_eq!(pair.send(0, b"data"), []);
}

#[test]
fn a_member_that_a_reload_adds_again_has_the_grace_period_of_a_member() {
    let mut pair = Pair::new(Policy::Passive);
    pair.join_ring();
    let settings = pair.engines[0].settings().clone();
    pair.engines[0].reconfigure(Settings { peers: Vec::new(), ..settings.clone() }, pair.now);
    pair.engines[0].reconfigure(settings, pair.now);
    pair.run(3000);
    pair.path_mtu = [0; 2];
    pair.run(60_000);
    assert_eq!(pair.send(0, b"data"), [0]);
}

#[test]
fn a_peer_is_a_silent_recipient_from_its_first_missing_pong_until_the_grace_period_ends() {
    let mut pair = Pair::new(Policy::Passive);
    let silent = |pair: &Pair| Vec::from_iter(pair.engines[0].silent_recipients());
    assert_eq!(silent(&pair), []);
    pair.path_mtu = [0; 2];
    pair.run(1000);
    assert_eq!(silent(&pair), [NodeId(2)]);
    pair.run(13_000);
    assert_eq!(silent(&pair), []);
}

#[test]
fn a_ping_that_has_waited_for_a_starting_peer_does_not_count_as_latency() {
    let mut pair = Pair::new(Policy::Passive);
    pair.engines = [0, 1].map(|side| engine(side, Policy::Passive, pair.now));
    pair.delay = [[8_000_000, 0]; 2];
    pair.run(5);
    pair.delay = [[0; 2]; 2];
    pair.run(3000);
    for (_, _, link) in pair.engines[0].stats().links {
        assert!(link.latency_samples > 0 && link.latency_max < 2000, "{link:?}");
    }
}

/// Runs the pair for this long, and returns the debug lines of its first engine.
fn explained(pair: &mut Pair, ms: usize) -> String {
    let mut lines = String::new();
    for _ in 0..ms {
        pair.run(1);
        for event in pair.events() {
            lines.extend(pair.engines[0].explain(event, pair.now).map(|evidence| format!("{evidence}\n")));
        }
    }
    lines
}

#[test]
fn the_debug_log_tells_a_one_way_cut_from_a_full_one_and_shows_the_choice_of_a_link() {
    for (loss, is_one_way) in [([100, 0], true), ([100, 100], false), ([0, 100], false)] {
        let mut pair = Pair::new(Policy::Passive);
        pair.events();
        pair.loss[0] = loss;
        let lines = explained(&mut pair, 2000);
        assert!(lines.contains("Link 0 to node 2 last answered a ping"), "{lines}");
        assert_eq!(lines.contains("packets arrive from that node, but probably not at it"), is_one_way, "{lines}");
        assert!(lines.contains("; link 0 (priority 1) is down; link 1 (priority 1) is good"), "{lines}");
    }
}

#[test]
fn the_debug_log_gives_the_reason_for_a_lower_mtu_and_is_quiet_during_later_searches() {
    let mut pair = Pair::new(Policy::Passive);
    pair.events();
    pair.path_mtu[0] = 1234;
    pair.send(0, &[1; 5000]);
    let lines = explained(&mut pair, 4000);
    assert!(lines.contains("Link 0 to node 2 uses a path MTU of 1234 bytes: larger probes are lost"), "{lines}");
    assert_eq!(explained(&mut pair, 32_000), "");
}

#[test]
fn a_new_black_hole_is_found_while_large_frames_are_sent() {
    let mut pair = Pair::new(Policy::Passive);
    pair.path_mtu[0] = 1234;
    pair.send(0, &[1; 5000]);
    pair.run(1000);
    pair.send(0, &[2; 5000]);
    assert_eq!(pair.delivered, [[2; 5000]]);
    pair.run(3000);
    assert!(pair.events().contains(&Event::BlackHole { path: path(0), route: 1500, found: 1234 }));
    assert_eq!(pair.engines[0].data_mtu(), 1234 - 54);
    for (path_mtu, connected) in [(300, false), (1500, true)] {
        pair.path_mtu[0] = path_mtu;
        pair.run(32_000);
        assert_eq!((pair.connected(), pair.engines[0].data_mtu()), (vec![connected, true], 1446));
    }
}

#[test]
fn data_also_takes_a_second_link_while_a_link_that_carries_only_pings_is_still_up() {
    let mut pair = Pair::new(Policy::Passive);
    pair.path_mtu[0] = 300;
    pair.send(0, &[1; 1000]);
    pair.run(1200);
    assert_eq!((pair.send(0, &[2; 1000]), pair.connected()), (vec![0, 1], vec![true; 2]));
    assert_eq!(pair.delivered, [[2; 1000]]);
}

#[test]
fn a_path_that_shrinks_during_a_search_is_noticed() {
    let mut pair = Pair::new(Policy::Passive);
    // When the path grows to 1400 bytes, the MTU stays at 1000 during the search. When it shrinks to 800 before the
    // search has ended, the MTU falls to the minimum of 576. `fits` is the data MTU, which is 54 bytes less.
    for (path_mtu, ms, fits) in [(1000, 4000, 946), (1400, 100, 946), (800, 500, 522)] {
        pair.path_mtu[0] = path_mtu;
        pair.engines[0].recheck(pair.now);
        pair.run(ms);
        assert_eq!(pair.engines[0].data_mtu(), fits);
    }
}

#[test]
fn the_nonce_sets_the_first_sequence_number() {
    let mut pair = Pair::new(Policy::Passive);
    pair.engines[1] = Engine::new(NodeId(2), pair.engines[1].settings().clone(), 0x1233 << 48, pair.now);
    pair.run(50);
    // Bytes 23 and 24 of a ping are its sequence number, which is 0 from a restart until data is sent.
    let mut pings = pair.captured.iter().filter(|control| control.kind == Kind::Ping);
    assert!(pings.all(|ping| ping.packet[23..25] == [0, 0]), "every ping must announce the restart");
    let batch = pair.engines[1].send(NodeId(0), Bytes::from_static(b"x").into(), 0, pair.now, &mut Vec::new());
    assert_eq!(batch.map(|batch| batch.first.seq), Some(0x1234));
}

#[test]
fn replayed_pongs_keep_no_link_up() {
    let mut pair = Pair::new(Policy::Passive);
    let captured = pair.captured.clone();
    for _ in 0..20 {
        pair.path_mtu = [1500; 2];
        captured.iter().for_each(|control| pair.carry(1, control.path.link, &control.packet));
        pair.path_mtu = [0; 2];
        pair.run(100);
    }
    assert_eq!(pair.connected(), [false; 2]);
}

#[test]
fn the_access_list_checks_node_link_and_address() {
    let Pair { engines: [mut engine, _], captured, now, .. } = Pair::new(Policy::Passive);
    let mut ping = captured[0].packet.clone();
    assert_eq!(engine.receive(LinkId(1), address(1, 1), &ping, now), Err(Rejected::Link(LinkId(0))));
    assert_eq!(engine.receive(LinkId(0), address(1, 1), &ping, now), Err(Rejected::Address(NodeId(2))));
    // Make the ping claim to come from node 1, the receiver itself.
    ping[3] = 1;
    assert_eq!(engine.receive(LinkId(0), address(1, 0), &ping, now), Err(Rejected::Node(NodeId(1))));
    assert_eq!((engine.stats().dropped.unlisted, engine.poll_control()), (3, None));
}

#[test]
fn frames_after_a_quick_restart_are_not_duplicates() {
    let mut pair = Pair::new(Policy::Passive);
    for start in 0..3 {
        pair.send(0, &[start]);
        pair.engines[0] = engine(0, Policy::Passive, pair.now);
        pair.run(50);
    }
    assert_eq!(pair.delivered, [[0], [1], [2]]);
}

#[test]
fn a_local_pause_takes_no_link_down() {
    let mut pair = Pair::new(Policy::Passive);
    pair.events();
    pair.engines[0].recheck(pair.now);
    pair.now = pair.now.after(Span::from_millis(2500));
    pair.run(2000);
    assert_eq!(pair.events(), []);
}

#[test]
fn a_reload_keeps_the_remaining_links_up() {
    let mut pair = Pair::new(Policy::Passive);
    let mut settings = Settings { mtu: Some(1200), ..pair.engines[0].settings().clone() };
    settings.links[1].priority = 9;
    pair.engines[0].reconfigure(settings.clone(), pair.now);
    assert_eq!((pair.send(0, b"a"), pair.engines[0].data_mtu()), (vec![1], 1146));
    settings.links.pop();
    pair.engines[0].reconfigure(settings, pair.now);
    assert_eq!(pair.send(0, b"b"), [0]);
    pair.engines[0].reconfigure(Settings::default(), pair.now);
    assert_eq!(pair.engines[0].deadline(), None);
}

#[test]
fn sequence_numbers_skip_zero() {
    let mut pair = Pair::new(Policy::Passive);
    let frames = Run::new(vec![0; 65_537].into(), 1);
    let batch = pair.engines[0].send(NodeId(0), frames, 0, pair.now, &mut Vec::new()).expect("reachable");
    assert!(batch.packets().map(|(header, _)| u16::from_be_bytes([header[6], header[7]])).eq((1..=65_535).chain(1..3)));
}
