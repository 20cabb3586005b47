//! Tests session keys between two real transports. These per-ring AES-GCM keys replace knet's standard encryption,
//! which is called the *envelope*. The tests take datagrams out of the receiver's socket, and replay them from another
//! socket on the sender's address.

use evensong_core::knet::session::Session;
use evensong_core::knet::{Keyring, Opener, PacketKey, Protection};
use evensong_core::output::SessionStep;
use evensong_core::stats::knet::DropCounters;

use super::*;
use crate::net::crypto::EnvelopeKey;

fn accept(salt: u8) -> SessionStep {
    SessionStep::Accept { ring: RingId::default(), salts: vec![(NodeId(1), [salt; 32]), (NodeId(2), [!salt; 32])] }
}

/// Ends the current session and starts another. The same `salt` gives the same session keys.
fn start(side: &mut Side, salt: u8) {
    [SessionStep::End, accept(salt), SessionStep::Start].into_iter().for_each(|step| side.knet.step_session(step));
}

fn in_session(suite: &str) -> [Side; 2] {
    let mut sides = connected(suite);
    sides.iter_mut().for_each(|side| start(side, 1));
    sides
}

fn drops(side: &Side) -> DropCounters {
    side.knet.knet_stats().expect("knet").dropped
}

/// Sends a frame from node 1, and takes its `count` datagrams out of the socket of node 2. Datagrams of up to 100
/// bytes, such as pings, are discarded.
fn intercept(sides: &mut [Side; 2], frame: Vec<u8>, count: usize) -> Vec<Vec<u8>> {
    sides[0].send(&[frame]);
    let (mut datagrams, mut buffers) = (Vec::new(), crate::net::buffers::Buffers::new());
    while datagrams.len() < count {
        let (_, port) = sides[1].knet.sockets().ports().next().expect("a link");
        let read = port.read(&mut buffers, |_, bytes, stride| {
            datagrams.extend(bytes.chunks(stride).filter(|datagram| datagram.len() > 100).map(<[u8]>::to_vec));
        });
        read.expect("a read");
    }
    datagrams
}

/// Sends `datagrams` to node 2 from the address of node 1, and then a frame of 30 bytes as an end marker. Returns the
/// frames that node 2 received before the marker.
fn inject(sides: &mut [Side; 2], datagrams: &[&Vec<u8>]) -> Vec<Vec<u8>> {
    let socket = UdpSocket::bind("127.0.0.1:0").expect("a socket");
    for datagram in datagrams {
        socket.send_to(datagram, ("127.0.0.2", sides[1].config.port)).expect("a send");
    }
    sides[0].send(&[frame(30)]);
    run_until(sides, |sides| sides[1].frames.last() == Some(&frame(30)));
    sides[1].frames.pop();
    std::mem::take(&mut sides[1].frames)
}

#[test]
fn a_packet_opens_once_and_only_in_its_session() {
    let mut sides = in_session("aes256/sha256");
    let [first, second] = [200, 201].map(|len| intercept(&mut sides, frame(len), 1).remove(0));
    // The session's header, knet's data header, the frame and the GCM tag.
    assert_eq!(first.len(), 16 + 14 + 200 + 16);
    assert_eq!(inject(&mut sides, &[&second, &first, &second, &first]), [frame(201), frame(200)]);
    sides.iter_mut().for_each(|side| start(side, 2));
    assert!(inject(&mut sides, &[&first, &second]).is_empty());
    assert_eq!(drops(&sides[1]), DropCounters { duplicate: 2, stale: 2, ..DropCounters::default() });
    assert_eq!(sides[1].logged("rx: Unable"), 0);
}

/// Starting the same session again restores the sender's key and counter, as the revert of a virtual machine does.
#[test]
fn a_sender_whose_state_is_restored_repeats_no_nonce_and_no_key_stream() {
    let mut sides = in_session("aes256/sha256");
    let original = intercept(&mut sides, frame(200), 1).remove(0);
    start(&mut sides[0], 1);
    let clone = intercept(&mut sides, frame(200), 1).remove(0);
    assert_eq!(original[..10], clone[..10], "the sender and the counter repeat");
    assert_ne!(original[4..16], clone[4..16], "the nonce");
    assert_ne!(original[100..200], clone[100..200], "the same bytes of the frame");
    assert_eq!(inject(&mut sides, &[&clone]), [frame(200)]);
}

#[test]
fn damaged_and_truncated_packets_are_dropped_and_do_not_use_up_their_counter() {
    let mut sides = in_session("aes128/sha1");
    let sealed = intercept(&mut sides, frame(80), 1).remove(0);
    for at in 0..sealed.len() {
        let (mut damaged, truncated) = (sealed.clone(), sealed[..at.max(1)].to_vec());
        damaged[at] ^= 0x80;
        assert!(inject(&mut sides, &[&damaged, &truncated]).is_empty(), "byte {at}");
    }
    assert_eq!(inject(&mut sides, &[&sealed]), [frame(80)]);
}

#[test]
fn workers_compression_and_key_changes_lose_no_frame() {
    let port = free_port();
    let mut sides = [1, 2].map(|node| Side::new(node, port, "aes256/sha256", 0));
    sides[0].config.knet.threads = Some(2);
    let config = sides[0].config.clone();
    let [sender, receiver] = sides;
    drop(sender.knet);
    let knet = Knet::new(NodeId(1), config.clone(), Instant::now()).expect("a transport");
    sides = [Side { knet, config, frames: Vec::new(), events: Vec::new() }, receiver];
    run_until(&mut sides, |sides| sides.iter().all(|side| side.logged("link: 3 is up") == 1));
    sides.iter_mut().for_each(|side| start(side, 1));
    // The frames wake a worker, and still fit into the socket buffer of an unprivileged process.
    let frames: Vec<_> = [1397; 90].into_iter().chain([60_000, 25, 9000]).map(frame).collect();
    for (suite, key, in_use) in [("aes256-ctr/sha256", 1, true), ("none/sha1", 1, false), ("aes256/sha256", 0, true)] {
        let compression = (key == 0).then_some(Compression { model: Model::Lz4, threshold: 0, level: 0 });
        sides
            .iter_mut()
            .for_each(|side| side.reload(|knet| (knet.crypto, knet.compression) = (crypto(suite, key), compression)));
        for switched in [false, true] {
            if switched {
                sides[0].knet.confirm_crypto(CryptoPhase::Loaded, Instant::now());
            }
            sides[0].send(&frames);
            run_until(&mut sides, |sides| sides[1].frames.len() >= frames.len());
            assert!(std::mem::take(&mut sides[1].frames) == frames, "{suite}");
        }
        let reported = sides[0].events.iter().rfind(|event| matches!(event, Event::SessionCipher(_)));
        assert_eq!(reported, Some(&Event::SessionCipher(in_use.then_some("aes256-gcm"))), "{suite}");
    }
    assert_eq!(drops(&sides[1]), DropCounters::default());
}

#[test]
fn replayed_envelope_fragments_neither_corrupt_nor_suppress_a_frame_of_the_session() {
    let mut sides = in_session("aes256/sha256");
    let fragments = intercept(&mut sides, frame(2500), 2);
    // `old` holds both fragments with one bit changed, sealed in the envelope. They stand for another frame with the
    // same knet sequence number, recorded before that number wrapped.
    let (keys, mut session) =
        (Keyring::new(EnvelopeKey::new(crypto("aes256/sha256", 0).as_ref())), Session::new(NodeId(2)));
    session.apply(accept(1));
    let mut opener = Opener::default();
    let old = [0, 1].map(|at| {
        opener.open(&keys, &mut session, &fragments[at], fragments[at].len());
        let packet = opener.packets().next().expect("a result").expect("a packet");
        assert!(matches!(packet.protection, Protection::Session(_)));
        let (mut bytes, mut sealed) = (packet.bytes.to_vec(), bytes::BytesMut::new());
        bytes[100] ^= 1;
        keys.active().seal([(bytes, [])], &mut sealed);
        sealed.to_vec()
    });
    let received = inject(&mut sides, &[&old[0], &fragments[1], &old[1], &fragments[0]]);
    assert!(received.len() == 2 && received[0] != frame(2500) && received[1] == frame(2500));
}
