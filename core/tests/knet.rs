//! Tests the knet engine with packets captured from libknet, with invalid packets, and with its fuzz target. The
//! invalid packets follow reports by corosync's users: truncated datagrams were processed as if whole, spoofed link
//! numbers and addresses were accepted, and fragment numbers were used unchecked.

#[path = "../fuzz/entries/knet_packet.rs"]
mod harness;

use evensong_core::knet::wire::{Body, Data, Packet, Ping, Probe, DATA_HEADER};
use evensong_core::knet::{Engine, Overhead, Rejected, Settings, REASSEMBLY_MAX};
use evensong_core::pack::check_mcast;
use evensong_core::run::Run;
use evensong_core::time::{Instant, Span};
use evensong_proto::ids::{LinkId, NodeId};
use harness::{address, answer, connected, encoded};
use proptest::collection::vec;
use proptest::prelude::*;

/// A packet captured from libknet, in clear text.
fn golden(name: &str) -> Vec<u8> {
    let file = if name == "token" { "clear-token".to_owned() } else { format!("{name}.plain") };
    let path = format!("{}/tests/knet-frames/{file}.hex", env!("CARGO_MANIFEST_DIR"));
    let hex: String = std::fs::read_to_string(&path).expect(&path).split_whitespace().collect();
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hexadecimal")).collect()
}

/// A node configured like those of the capture.
struct Node {
    engine: Engine,
    now: Instant,
}

impl Node {
    fn new(id: u8) -> Node {
        let (engine, now) = connected(id, Settings { overhead: Overhead::cbc_hmac(32), ..Settings::default() });
        Node { engine, now }
    }

    /// Receives a packet from node 1 on link 0.
    fn receive(&mut self, packet: &[u8]) -> Result<Option<Vec<u8>>, Rejected> {
        Ok(self.engine.receive(LinkId(0), address(1, 0), packet, self.now)?.map(|frame| frame.bytes.to_vec()))
    }

    fn send(&mut self, to: u32, frame: &[u8]) -> Vec<Vec<u8>> {
        let frames = Run::new(frame.to_vec().into(), frame.len());
        let batch = self.engine.send(NodeId(to), frames, 0, self.now, &mut Vec::new()).expect("a reachable peer");
        batch.packets().map(|(header, payload)| [&header, payload].concat()).collect()
    }
}

fn fragment(seq: u16, count: u8, number: u8, payload: &[u8]) -> Vec<u8> {
    encoded(Packet { node: NodeId(1), body: Body::Data(Data { seq, count, number, ..Data::default() }, payload) })
}

#[test]
fn captured_packets_decode_and_encode_byte_for_byte() {
    let check = |name: &str, node, body: Body<'_>| {
        let packet = Packet { node: NodeId(node), body };
        assert_eq!(Packet::decode(&golden(name)), Ok(packet), "{name}");
        assert_eq!(encoded(packet), golden(name), "{name}");
    };
    for (name, node, seq, broadcast, count, number) in [
        ("token", 1, 4, false, 1, 0),
        ("join", 2, 3, true, 1, 0),
        ("fragment-1", 1, 140, true, 3, 1),
        ("fragment-2", 1, 140, true, 3, 2),
        ("fragment-3", 1, 140, true, 3, 3),
    ] {
        check(name, node, Body::Data(Data { seq, broadcast, count, number, ..Data::default() }, &golden(name)[14..]));
    }
    let ping = Ping { link: LinkId(0), time: (0x2f6f_dbc3_u128 << 64 | 0x0e09).to_le_bytes(), seq: 0, timed: true };
    check("ping", 1, Body::Ping(ping));
    check("pong", 2, Body::Pong(ping));
    let probe = Probe { link: LinkId(0), size: 1500 };
    check("probe", 1, Body::Probe(probe, 1414));
    check("probe-reply", 2, Body::ProbeReply(probe));
}

#[test]
fn replies_match_those_of_libknet() {
    for (request, reply) in [("ping", "pong"), ("probe", "probe-reply")] {
        let mut node = Node::new(2);
        assert_eq!(node.receive(&golden(request)), Ok(None));
        assert_eq!(node.engine.poll_control().map(|control| control.packet), Some(golden(reply)));
    }
}

#[test]
fn data_and_probes_match_those_of_libknet() {
    for (name, from, to, seq) in [("token", 1, 2, 4), ("join", 2, 0, 3)] {
        let mut node = Node::new(from);
        // Use up the sequence numbers below that of the captured packet.
        (1..seq).for_each(|_| drop(node.send(0, b"earlier")));
        assert_eq!(node.send(to, &golden(name)[DATA_HEADER..]), [golden(name)]);
    }
    let Node { mut engine, now } = Node::new(1);
    engine.recheck(now);
    assert!(answer(&mut engine, now).iter().any(|control| control.packet == golden("probe")));
}

#[test]
fn captured_fragments_are_reassembled_once_in_any_order() {
    let message: Vec<u8> = (b'a'..=b'z').cycle().take(3000).collect();
    for order in [[1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]] {
        let mut node = Node::new(2);
        let mut round = || order.map(|number| node.receive(&golden(&format!("fragment-{number}"))));
        let [Ok(None), Ok(None), Ok(Some(frame))] = round() else { panic!("no frame from {order:?}") };
        assert!(frame.len() == 3244 && frame.ends_with(&message) && check_mcast(&frame).is_ok());
        assert_eq!(round(), [Ok(None), Ok(None), Ok(None)]);
        assert_eq!(node.engine.buffered(), 0);
    }
}

#[test]
fn a_compressed_frame_is_returned_with_its_compression_model() {
    let (Node { mut engine, now }, packet) = (Node::new(2), golden("zstd"));
    let frame = engine.receive(LinkId(0), address(1, 0), &packet, now).expect("valid").expect("a frame");
    // 7 is libknet's number for zstd.
    assert_eq!((frame.compression, frame.bytes), (7, &packet[DATA_HEADER..]));
}

#[test]
fn a_version_hint_from_newer_libknet_is_accepted_and_a_nozzle_frame_is_dropped() {
    // Byte 4 is the version hint. Byte 13 is the channel, and channel 1 is nozzle's.
    for (offset, delivered) in [(4, true), (13, false)] {
        let mut packet = golden("token");
        packet[offset] = 1;
        assert_eq!(Node::new(2).receive(&packet).map(|frame| frame.is_some()), Ok(delivered));
    }
}

#[test]
fn truncated_packets_are_dropped() {
    let mut node = Node::new(2);
    for (name, shortest) in [("token", 15), ("ping", 26), ("pong", 26), ("probe", 9), ("probe-reply", 9)] {
        let packet = golden(name);
        (0..shortest).for_each(|len| assert_eq!(node.receive(&packet[..len]), Err(Rejected::Truncated), "{name}"));
    }
    // Each truncated packet was counted once, and there was one for each length below `shortest`: 15 + 26 + 26 + 9 + 9.
    assert_eq!(node.engine.stats().dropped.malformed, 85);
    // Packets have no length field, so only Totem can notice a short last fragment. Here, fragment number `short` loses
    // its last `cut` bytes.
    for (short, cut) in (1..=3).flat_map(|short| [1, 16, 100].map(|cut| (short, cut))) {
        let mut node = Node::new(2);
        for number in 1..=3 {
            let packet = golden(&format!("fragment-{number}"));
            let frame = node.receive(&packet[..packet.len() - if number == short { cut } else { 0 }]);
            assert!(frame.ok().flatten().is_none_or(|frame| short == 3 && check_mcast(&frame).is_err()));
        }
    }
}

#[test]
fn spoofed_links_and_addresses_are_dropped() {
    let Node { mut engine, now } = Node::new(2);
    let before = engine.stats().links;
    for mut packet in ["ping", "pong", "probe", "probe-reply"].map(golden) {
        for link in 1..=u8::MAX {
            // Byte 3 is the low byte of the sender's node id, and byte 6 is the link that the packet claims.
            (packet[3], packet[6]) = (1, link);
            for from in [address(1, 0), address(1, link)] {
                assert_eq!(engine.receive(LinkId(0), from, &packet, now), Err(Rejected::Link(LinkId(link))));
            }
        }
    }
    for packet in ["ping", "probe", "token"].map(golden) {
        for from in [address(1, 1), address(3, 0), address(99, 0)] {
            assert_eq!(engine.receive(LinkId(0), from, &packet, now), Err(Rejected::Address(NodeId(1))));
        }
    }
    assert_eq!((engine.poll_control(), engine.poll_event()), (None, None));
    // The first loop sent each of 4 packets for 255 links from 2 addresses. The second loop sent each of 3 packets from
    // 3 addresses.
    assert_eq!((engine.stats().links, engine.stats().dropped.unlisted), (before, 4 * 255 * 2 + 9));
}

#[test]
fn impossible_fragment_numbers_are_dropped() {
    let mut node = Node::new(2);
    for seq in 0..=u16::MAX {
        let [count, number] = seq.to_be_bytes();
        // An unfragmented frame may have the number 0. Otherwise, fragments are numbered from 1, and there are at most
        // 254 of them.
        let possible = (count, number) == (1, 0) || (count < 255 && (1..=count).contains(&number));
        assert_eq!(node.receive(&fragment(seq, count, number, b"x")).is_ok(), possible, "{number} of {count}");
    }
}

#[test]
fn unfinished_frames_use_bounded_memory_and_expire() {
    let mut node = Node::new(2);
    for seq in 1..=10_000 {
        assert_eq!(node.receive(&fragment(seq, 47, if seq % 50 == 0 { 47 } else { 1 }, &[0; 1390])), Ok(None));
        assert!((1..=REASSEMBLY_MAX).contains(&node.engine.buffered()));
    }
    assert_eq!(node.receive(&fragment(10_001, 2, 1, b"ab")), Ok(None));
    assert_eq!(node.receive(&fragment(10_001, 2, 2, b"c")), Ok(Some(b"abc".to_vec())));
    node.engine.tick(node.now.after(Span::from_millis(5000)));
    assert_eq!(node.engine.buffered(), 0);
}

#[test]
fn a_stale_fragment_is_not_added_to_a_later_frame_with_the_same_sequence_number() {
    let mut node = Node::new(2);
    assert_eq!(node.receive(&fragment(1, 2, 2, b"old")), Ok(None));
    (2..=u16::MAX)
        .step_by(100)
        .for_each(|seq| assert_eq!(node.receive(&fragment(seq, 1, 0, b"x")), Ok(Some(vec![b'x']))));
    assert_eq!(node.receive(&fragment(1, 2, 1, b"new")), Ok(None), "a fragment survived the wraparound");
    // The captured ping has the sequence number 0, which shows that the peer has restarted.
    assert_eq!(node.receive(&golden("ping")), Ok(None));
    assert_eq!(node.receive(&fragment(1, 2, 2, b"end")), Ok(None), "a fragment survived the peer's restart");
}

#[test]
fn replayed_sequence_numbers_block_new_frames_only_until_the_next_ping() {
    let mut node = Node::new(2);
    (1..4000).for_each(|seq| drop(node.receive(&fragment(seq, 1, 0, b"old"))));
    let ping = Ping { link: LinkId(0), time: [0; 16], seq: 10, timed: true };
    assert_eq!(node.receive(&encoded(Packet { node: NodeId(1), body: Body::Ping(ping) })), Ok(None));
    for seq in 1..4000 {
        assert_eq!(node.receive(&fragment(seq, 1, 0, b"new")), Ok((seq > 10).then(|| b"new".to_vec())));
    }
}

#[test]
fn a_random_fuzz_script_exercises_reassembly_deduplication_and_rejection() {
    let states =
        std::iter::successors(Some(1_u32), |state| Some(state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223)));
    let seen = harness::run(&states.map(|state| (state >> 24) as u8).take(50_000).collect::<Vec<_>>());
    assert!(seen.delivered > 200 && seen.reassembled > 100 && seen.duplicates > 200 && seen.rejected > 500, "{seen:?}");
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_faulty_peer_disturbs_no_other(script in vec(any::<u8>(), 0..1000)) {
        harness::run(&script);
    }

    #[test]
    fn any_fragment_size_and_order_gives_the_frame_once(
        (count, order) in (2..=254_u8).prop_flat_map(|count| {
            (Just(count), Just((1..=count).chain(1..=count).collect::<Vec<_>>()).prop_shuffle())
        }),
        (size, last) in (1..=258_usize).prop_flat_map(|size| (Just(size), 1..=size)),
        seq in 1..=u16::MAX,
    ) {
        let payload = |number| vec![number; if number == count { last } else { size }];
        let mut node = Node::new(2);
        let receive = |number| node.receive(&fragment(seq, count, number, &payload(number))).expect("valid");
        let frames: Vec<_> = order.into_iter().filter_map(receive).collect();
        prop_assert_eq!(frames, [(1..=count).map(payload).collect::<Vec<_>>().concat()]);
    }
}
