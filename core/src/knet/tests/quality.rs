//! Tests of how the knet engine detects slow and lossy links and moves data away from them.
//!
//! Such a link is *impaired*, and becomes good again after a *probation* of good pongs. When all links to a peer have
//! timed out, data is still exchanged for a *grace period*. A *classic* join is a join message of corosync's membership
//! protocol, without evensong's leases.

use super::*;
use crate::stats::knet::{Condition, LinkQuality};
use crate::wire::frame::{FrameHeader, FrameType};
use crate::wire::status::Mark;

const MS: u64 = 1_000_000;

impl Pair {
    fn quality(&self, link: usize) -> LinkQuality {
        self.engines[0].stats().links[link].2.quality
    }

    /// How often each link became impaired.
    fn impairments(&self) -> Vec<u32> {
        self.engines[0].stats().links.iter().map(|link| link.2.impaired_count).collect()
    }

    /// Sends two frames from node 1, and returns the links that they took.
    fn used(&mut self) -> Vec<u8> {
        let mut links = [self.send(0, b"a"), self.send(0, b"b")].concat();
        links.sort_unstable();
        links.dedup();
        links
    }

    /// Runs until `done` holds, and returns the milliseconds that this took.
    #[track_caller]
    fn wait(&mut self, limit: usize, done: impl Fn(&mut Pair) -> bool) -> usize {
        for ms in (0..limit).step_by(10) {
            if done(self) {
                return ms;
            }
            self.run(10);
        }
        panic!("not within {limit} ms: {:?}", self.events());
    }

    fn leaves_link_0(&mut self, limit: usize) {
        self.wait(limit, |pair| pair.quality(0).condition != Condition::Good);
        assert_eq!(self.used(), [1]);
    }
}

#[test]
fn data_leaves_a_link_whose_queue_fills_gradually_or_at_once_in_either_direction() {
    for policy in [Policy::Passive, Policy::RoundRobin] {
        // The delay of the packets from `side` grows by `step` ms every 100 ms, until it reaches `full` ms.
        for (side, step, full) in [(0, 2, 200), (1, 2, 200), (0, 1200, 1200), (1, 1200, 1200), (0, 120, 120)] {
            let mut pair = Pair::new(policy);
            for delay in (step..=full).step_by(step as usize) {
                pair.delay[0][side] = delay * MS;
                pair.run(100);
            }
            pair.leaves_link_0(5000);
            pair.run(30_000);
            let quality = pair.quality(0);
            let shown = u64::from(quality.round_trip_us) / 1000;
            assert!(quality.condition == Condition::Slow && shown.abs_diff(full) <= 1, "{quality:?}");
            assert_eq!((pair.used(), pair.impairments()), (vec![1], vec![1, 0]));
        }
    }
}

#[test]
fn data_leaves_a_link_that_is_congested_from_the_start() {
    let mut pair = Pair::new(Policy::Passive);
    pair.delay[0][0] = 400 * MS;
    pair.engines[0] = engine(0, Policy::Passive, pair.now);
    pair.run(1000);
    pair.leaves_link_0(5000);
}

#[test]
fn data_leaves_a_lossy_link_and_stays_away() {
    for policy in [Policy::Passive, Policy::RoundRobin] {
        for (side, percent) in [(0, 10), (1, 10), (0, 30), (1, 50), (0, 90)] {
            let mut pair = Pair::new(policy);
            pair.loss[0][side] = percent;
            pair.leaves_link_0(if percent == 10 { 40_000 } else { 10_000 });
            pair.run(120_000);
            assert_eq!((pair.used(), pair.impairments()), (vec![1], vec![1, 0]), "{percent} %");
            assert!(percent == 90 || pair.quality(0).loss_percent.abs_diff(percent) < 20, "{:?}", pair.quality(0));
        }
    }
}

#[test]
fn active_mode_reports_a_slow_link_and_keeps_using_it() {
    let mut pair = Pair::new(Policy::Active);
    pair.delay[0][0] = 300 * MS;
    pair.run(5000);
    assert!(pair.events().iter().any(|event| matches!(event, Event::Impaired(slow, _) if *slow == path(0))));
    assert_eq!(pair.used(), [0, 1]);
}

#[test]
fn two_bad_links_both_carry_data_until_one_recovers() {
    let mut pair = Pair::new(Policy::Passive);
    (pair.delay[0][0], pair.loss[1][1]) = (300 * MS, 30);
    pair.run(20_000);
    for _ in 0..600 {
        assert_eq!(pair.send(0, b"data"), [0, 1]);
        pair.run(100);
    }
    pair.loss[1][1] = 0;
    pair.run(12_000);
    assert_eq!((pair.used(), pair.impairments()), (vec![1], vec![1, 1]));
}

#[test]
fn an_impaired_link_takes_over_from_one_that_fails() {
    let mut pair = Pair::new(Policy::Passive);
    pair.delay[0][0] = 300 * MS;
    pair.leaves_link_0(5000);
    pair.path_mtu[1] = 0;
    pair.run(850);
    assert_eq!(pair.used(), [0, 1]);
    pair.run(1500);
    assert_eq!(pair.used(), [0]);
}

#[test]
fn a_preferred_link_with_a_longer_path_stays_in_use() {
    for (path_ms, queue_ms) in [(5, 40), (40, 40), (150, 30)] {
        let mut pair = Pair::new(Policy::Passive);
        pair.delay[0][0] = path_ms * MS;
        pair.engines[0] = engine(0, Policy::Passive, pair.now);
        pair.run(5000);
        pair.delay[0][1] = queue_ms * MS;
        pair.run(30_000);
        assert_eq!((pair.used(), pair.impairments()), (vec![0], vec![0, 0]));
    }
}

#[test]
fn a_queue_that_drains_in_each_rotation_impairs_no_link() {
    for visit_ms in [100, 500, 1400] {
        let mut pair = Pair::new(Policy::Passive);
        for left in (0..visit_ms / 10).rev().cycle().take(6000) {
            pair.delay[0][0] = left * 10 * MS;
            pair.run(10);
        }
        assert_eq!(pair.impairments(), [0, 0]);
    }
}

#[test]
fn occasional_loss_under_load_impairs_no_link_but_heavy_loss_does() {
    for (percent, impairments) in [(2, [0, 0]), (15, [1, 0])] {
        let mut pair = Pair::new(Policy::Passive);
        pair.loss[0][0] = percent;
        for _ in 0..30_000 {
            pair.engines[0].send(NodeId(0), Bytes::from_static(&[0; 20_000]).into(), 0, pair.now, &mut Vec::new());
            pair.run(10);
        }
        assert_eq!(pair.impairments(), impairments);
    }
}

#[test]
fn outages_and_pauses_of_the_peer_impair_no_link() {
    let mut pair = Pair::new(Policy::Passive);
    for ms in [1000, 3000, 20_000] {
        pair.path_mtu = [0; 2];
        pair.run(ms);
        pair.path_mtu = [1500; 2];
        pair.run(4000);
        // The shrinking delay simulates a paused peer, which answers all pings at once when it resumes.
        for left in (0..ms as u64 / 10).rev() {
            pair.delay = [[left * 10 * MS, 0]; 2];
            pair.run(10);
        }
        pair.run(4000);
    }
    assert_eq!((pair.used(), pair.impairments()), (vec![0], vec![0, 0]));
}

#[test]
fn repeated_outages_of_all_links_are_not_loss() {
    for working in [[1500, 1500], [1500, 0]] {
        let mut pair = Pair::new(Policy::Passive);
        for _ in 0..6 {
            pair.path_mtu = [0; 2];
            pair.run(10_000);
            pair.path_mtu = working;
            pair.run(500);
        }
        pair.run(500);
        assert!(pair.connected()[0]);
        assert_eq!((pair.impairments(), pair.quality(0).loss_percent), (vec![0, 0], 0));
    }
}

#[test]
fn data_returns_after_a_probation_that_doubles_with_each_relapse() {
    let mut pair = Pair::new(Policy::Passive);
    // The first probation is 128 pongs at intervals of 50 ms. After 10 minutes without a fault, it is that short again.
    for (calm_ms, probation_ms) in [(0, 6400), (0, 12_800), (0, 25_600), (600_000, 6400)] {
        pair.run(calm_ms);
        pair.delay[0][0] = 150 * MS;
        pair.leaves_link_0(5000);
        pair.delay[0][0] = 0;
        pair.events();
        pair.run(1000);
        assert_eq!(pair.quality(0).condition, Condition::Recovering);
        let waited = 1000 + pair.wait(30_000, |pair| pair.used() == [0]);
        assert!(waited.abs_diff(probation_ms) < 300, "{waited} ms");
        assert_eq!(pair.events(), [Event::Recovered(path(0)), Event::BestLink { path: path(0), priority: 1 }]);
    }
    let pings = |pair: &Pair| pair.engines[0].stats().links[0].2.ping.tx_packets;
    let before = pings(&pair);
    pair.run(7500);
    assert_eq!(pings(&pair) - before, 10, "pings must return to their interval of 750 ms");
}

/// A pair in which link 1 is dead, and link 0 has this `loss` in percent for each direction.
fn lossy_pair(loss: [u32; 2], seed: u32) -> Pair {
    let mut pair = Pair::new(Policy::Passive);
    (pair.path_mtu[1], pair.loss[0], pair.random) = (0, loss, seed);
    pair
}

/// Passes a frame of node 2 to node 1 without loss. Returns whether it is accepted.
fn accepts(pair: &mut Pair, frame: &[u8]) -> bool {
    pair.seq += 1;
    let data = wire::Data { seq: pair.seq, count: 1, ..wire::Data::default() };
    let packet = [&data.header(NodeId(2)), frame].concat();
    pair.engines[0].receive(LinkId(0), address(1, 0), &packet, pair.now).expect("valid").is_some()
}

/// Chance decides how soon the loss shows. On average, the link must be out of use within half of the grace period.
#[test]
fn a_link_that_loses_most_packets_goes_down_and_stays_down() {
    let mut times = Vec::new();
    for (loss, seed) in
        [[80, 80], [85, 0], [0, 85], [60, 60]].into_iter().flat_map(|loss| (1..6).map(move |seed| (loss, seed)))
    {
        let mut pair = lossy_pair(loss, seed);
        pair.join_ring();
        let is_cut_off = |pair: &mut Pair| !accepts(pair, b"data") && pair.send(0, b"data").is_empty();
        times.push(pair.wait(20_000, is_cut_off));
        for _ in 0..1200 {
            pair.run(100);
            assert!(is_cut_off(&mut pair), "{loss:?}");
        }
        assert!(pair.events().contains(&Event::Failing(path(0))));
        pair.loss[0] = [0; 2];
        pair.wait(1000, |pair| pair.send(0, b"data") == [0] && accepts(pair, b"data"));
    }
    assert!(times.iter().sum::<usize>() < 6000 * times.len(), "{times:?} ms");
}

#[test]
fn a_link_with_moderate_loss_stays_up() {
    for loss in [[30, 30], [50, 0], [0, 50]] {
        let mut pair = lossy_pair(loss, 1);
        pair.run(300_000);
        assert!(!pair.events().contains(&Event::LinkDown(path(0))), "{loss:?}");
    }
}

#[test]
fn while_the_token_is_late_the_last_link_gets_few_extra_pings() {
    let mut pair = lossy_pair([30; 2], 1);
    let pings = |pair: &Pair| pair.engines[0].stats().links[0].2.ping.tx_packets;
    let before = pings(&pair);
    for _ in 0..60 {
        assert!(pair.send(2, &status()).contains(&0));
        pair.run(1000);
    }
    assert!(pings(&pair) - before <= 3 * 60, "{}", pings(&pair) - before);
}

/// The token timeout is 3 s, and the failure timeout 6.6 s.
#[test]
fn while_the_token_is_late_a_lossy_link_gets_few_probes_but_follows_its_mtu() {
    let mut pair = lossy_pair([10; 2], 1);
    let run = |pair: &mut Pair, ms: usize| {
        for _ in 0..ms / 200 {
            pair.send(2, &status());
            pair.send(0, &[0xff; 1200]);
            pair.run(200);
        }
        pair.engines[0].stats().links[0].2.pmtu.tx_packets
    };
    let before = run(&mut pair, 30_000);
    assert!(pair.events().iter().any(|event| matches!(event, Event::Impaired(..))));
    let probes = run(&mut pair, 60_000) - before;
    assert!(probes < 60, "{probes}");
    pair.path_mtu[0] = 1000;
    run(&mut pair, 6000);
    assert!(pair.events().iter().any(|event| matches!(event, Event::LinkMtu { to: ..=946, .. })));
}

#[test]
fn after_a_total_outage_three_pongs_bring_a_link_up() {
    for ms in [2000, 30_000] {
        let mut pair = lossy_pair([100; 2], 1);
        pair.run(ms);
        pair.loss[0] = [0; 2];
        let pongs = |pair: &Pair| pair.engines[0].stats().links[0].2.pong.rx_packets;
        let before = pongs(&pair);
        pair.wait(800, |pair| pongs(pair) > before);
        pair.run(21);
        assert_eq!(pair.connected(), [true, false]);
    }
}

fn frame(kind: FrameType, node: u32) -> Vec<u8> {
    let (order, mut frame) = (evensong_proto::cursor::Order::NATIVE, Vec::new());
    FrameHeader { order, kind, encapsulated: 0, node: NodeId(node), target: NodeId(0) }.encode(&mut frame);
    frame
}

#[test]
fn only_a_classic_join_ends_the_grace_and_only_until_the_link_is_up() {
    let mut leased_join = frame(FrameType::Join, 1);
    Mark { flags: 0, incarnation: Default::default(), ring_seq: 4 }.encode(&mut leased_join);
    let mut pair = lossy_pair([0; 2], 1);
    pair.join_ring();
    // A join from node 0 is a leave message.
    for (frame, ends) in [(frame(FrameType::Join, 1), true), (frame(FrameType::Join, 0), false), (leased_join, false)] {
        assert_eq!(pair.send(0, &frame), [0]);
        pair.loss[0] = [100, 0];
        pair.run(3000);
        assert!(pair.connected() == [false; 2] && accepts(&mut pair, b"data"));
        assert_eq!(pair.send(0, &frame).is_empty(), ends);
        assert_eq!((accepts(&mut pair, b"data"), pair.send(0, b"data").is_empty()), (!ends, ends));
        pair.loss[0] = [0; 2];
        pair.run(3000);
    }
}

#[test]
fn classic_joins_take_a_lossy_link_down_early() {
    let lasts = |frame: &[u8], seed| {
        let mut pair = lossy_pair([80, 0], seed);
        pair.wait(30_000, |pair| pair.send(0, frame).is_empty())
    };
    let total = |frame: &[u8]| (1..20).map(|seed| lasts(frame, seed)).sum::<usize>();
    let (joins, data) = (total(&frame(FrameType::Join, 1)), total(&frame(FrameType::Mcast, 1)));
    assert!(3 * joins < 2 * data, "{joins} ms with joins, {data} ms with data");
}

#[test]
fn data_renews_the_grace_but_joins_do_not() {
    for (kind, renews) in [(FrameType::Mcast, true), (FrameType::Join, false), (FrameType::MergeDetect, false)] {
        let frame = frame(kind, 2);
        let mut pair = lossy_pair([100, 0], 1);
        // Unless it is renewed, the grace period ends about 12 s (eight ping timeouts) after the last pong.
        for second in 1..30 {
            pair.run(1000);
            if !(12..15).contains(&second) {
                let expected = renews || second < 12;
                assert_eq!((accepts(&mut pair, &frame), !pair.send(0, b"data").is_empty()), (expected, expected));
            }
        }
    }
}

/// The pings per second that a node sends to this many `peers`. If `silent`, the peers have stopped answering.
/// Otherwise the node retransmits a token every 10 ms.
fn pings_per_second(peers: u8, silent: bool) -> usize {
    let host = |number: u8| IpAddr::from([10, 0, 0, number]);
    let engine = |node: u8, others: std::ops::RangeInclusive<u8>| {
        let peer = |other| PeerSettings { node: NodeId(u32::from(other)), addresses: [Some(host(other)); LINKS_MAX] };
        let links = vec![LinkSettings::new(LinkId(0), Span::from_millis(5000))];
        let settings = Settings { links, peers: others.map(peer).collect(), ..Settings::default() };
        Engine::new(NodeId(node.into()), settings, 0, Instant(0))
    };
    let (mut hub, mut pings) = (engine(1, 2..=peers + 1), 0);
    let mut others: Vec<Engine> = (2..=peers + 1).map(|node| engine(node, 1..=1)).collect();
    for ms in 0..2400 {
        let now = Instant(ms * MS);
        if !silent && ms >= 1400 && ms % 10 == 0 {
            hub.send(NodeId(2), Bytes::from_static(b"token").into(), 0, now, &mut Vec::new());
        }
        hub.tick(now);
        while let Some(Control { path, kind, packet }) = hub.poll_control() {
            pings += usize::from(ms >= 1400 && kind == Kind::Ping);
            let other = &mut others[path.node.0 as usize - 2];
            other.receive(path.link, host(1), &packet, now).expect("valid");
            while let Some(answer) = other.poll_control() {
                if ms < 1000 || !silent {
                    hub.receive(path.link, host(path.node.0 as u8), &answer.packet, now).expect("valid");
                }
            }
        }
    }
    pings
}

#[test]
fn extra_pings_are_throttled_when_there_are_many_peers() {
    // With up to 16 peers, each silent peer gets a ping every 50 ms, from a quarter of the ping timeout on.
    assert_eq!([1, 16].map(|peers| pings_per_second(peers, true)), [11, 176]);
    // With 63 silent peers, each gets only one or two pings per second.
    assert!((63..=126).contains(&pings_per_second(63, true)));
    // A late token triggers pings to help choose among links. With only one link, they would just add load.
    assert!(pings_per_second(16, false) <= 16);
    assert!(pings_per_second(63, false) <= 63, "a late token must cause no extra pings");
}

#[test]
fn with_many_peers_incoming_pings_trigger_only_one_early_ping_until_it_is_answered() {
    let host = |number: u8| IpAddr::from([10, 0, 0, number]);
    let engine = |node: u8, others: std::ops::RangeInclusive<u8>| {
        let peer = |other| PeerSettings { node: NodeId(u32::from(other)), addresses: [Some(host(other)); LINKS_MAX] };
        let links = vec![LinkSettings::new(LinkId(0), Span::from_millis(80_000))];
        let settings = Settings { links, peers: others.map(peer).collect(), ..Settings::default() };
        Engine::new(NodeId(node.into()), settings, 0, Instant(0))
    };
    let (mut hub, ping) = (engine(1, 2..=128), engine(2, 1..=1).poll_control().expect("a ping").packet);
    while hub.poll_control().is_some() {}
    let mut pings = 0;
    for now in (1..=100).map(|step| Instant(step * 20 * MS)) {
        hub.receive(LinkId(0), host(2), &ping, now).expect("valid");
        hub.tick(now);
        pings += std::iter::from_fn(|| hub.poll_control()).filter(|control| control.kind == Kind::Ping).count();
    }
    assert_eq!(pings, 1);
}

#[test]
fn path_mtu_discovery_does_not_count_as_loss() {
    let mut pair = Pair::new(Policy::Passive);
    for _ in 0..700 {
        assert_eq!(pair.quality(0).loss_percent, 0, "at {:?}", pair.now);
        pair.run(100);
    }
    // One ping per interval of 750 ms, and a few with each search for the path MTU.
    assert!(pair.engines[0].stats().links[0].2.ping.tx_packets < 120);
}

/// libknet sends one ping in 750 ms whatever happens, and that may be nearly all that a path carries.
#[test]
fn one_lost_ping_on_the_last_link_costs_one_more_ping() {
    let mut pair = Pair::new(Policy::Passive);
    pair.path_mtu[1] = 0;
    pair.run(5000);
    let pings = |pair: &Pair| pair.engines[0].stats().links[0].2.ping.tx_packets;
    let before = pings(&pair);
    pair.loss[0][0] = 100;
    while pings(&pair) == before {
        pair.run(1);
    }
    pair.loss[0][0] = 0;
    pair.run(7500);
    assert_eq!(pair.connected(), [true, false]);
    assert!(pings(&pair) - before <= 12, "{} pings in ten intervals", pings(&pair) - before);
}
