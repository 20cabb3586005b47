//! Tests of the udp and udpu transports, with several of them in one process. These use the loopback, and never
//! have more packets under way than fit the 416 KiB of socket buffer that Linux gives an ordinary user by default.

mod own_network;

use std::net::UdpSocket;
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use evensong_core::run::Run;
use evensong_core::wire::status::{Body, Incarnation, Status, StatusFrame};
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};
use nix::errno::Errno;
use nix::poll::{poll, PollFd, PollFlags, PollTimeout};

use super::*;
use crate::net::{IpVersion, Peer};
use crate::sys::refuse::refuse;

const ALL: NodeId = NodeId(0);
/// Longest wait for an expected result.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A udpu configuration for the node at `own`. The `peers` get the ids 2, 3 and so on.
pub fn config(own: &str, peers: &[&str], port: u16) -> NetConfig {
    NetConfig {
        transport: TransportKind::Udpu,
        own: own.to_owned(),
        peers: (2..).zip(peers).map(|(id, host)| Peer { node: NodeId(id), host: (*host).to_owned() }).collect(),
        port,
        group: None,
        cluster_name: "lab".to_owned(),
        ttl: 1,
        broadcast: false,
        block_unlisted: true,
        ip_version: IpVersion::V6First,
        downcheck: Duration::from_millis(50),
        offload: true,
        dscp: 0,
        discovery: false,
        knet: Default::default(),
    }
}

fn start(config: NetConfig) -> Udp {
    Udp::new(NodeId(1), config, Instant::now()).expect("the transport opens")
}

/// A port for one test, below the ephemeral range. This function does not bind the port to check that it is free: a
/// child process that another test starts at that moment would inherit the socket, and occupy the port for a while.
pub fn free_port() -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let first = std::process::id() as u16 % 64 * 256;
    10_000 + (first + NEXT.fetch_add(1, Ordering::Relaxed)) % 16_384
}

/// Starts two udpu transports on loopback, with `change` applied to both configurations. Returns them and their port.
fn pair(change: impl Fn(&mut NetConfig)) -> (Udp, Udp, u16) {
    let port = free_port();
    let mut one = config("127.0.0.1", &["127.0.0.2"], port);
    let mut two = config("127.0.0.2", &["127.0.0.1"], port);
    change(&mut one);
    change(&mut two);
    let (one, two) = (start(one), start(two));
    assert!(one.is_up() && two.is_up(), "{:?} {:?}", one, two);
    (one, two, port)
}

/// A frame whose contents are derived from `number`.
fn frame(number: u32, len: usize) -> Bytes {
    let mut bytes = number.to_le_bytes().to_vec();
    bytes.extend((4..len).map(|at| (at as u32).wrapping_mul(31).wrapping_add(number) as u8));
    bytes.truncate(len);
    Bytes::from(bytes)
}

fn send(net: &mut Udp, frames: impl IntoIterator<Item = (NodeId, Bytes)>) {
    let mut outbox = Outbox::default();
    frames.into_iter().for_each(|(to, frame)| outbox.push(to, frame));
    net.send(&mut outbox);
    assert!(outbox.is_empty());
}

/// Receives all waiting frames, and splits their runs into single frames.
fn drain(net: &mut Udp) -> Vec<Bytes> {
    let mut runs = Vec::new();
    while net.receive(&mut runs) {}
    runs.iter().flat_map(|run| run.frames().map(|frame| run.bytes().slice_ref(frame))).collect()
}

/// Receives `count` frames as the event loop would, and fails after [`TIMEOUT`].
fn take(net: &mut Udp, count: usize) -> Vec<Bytes> {
    let end = Instant::now() + TIMEOUT;
    let mut frames = Vec::new();
    while frames.len() < count && Instant::now() < end {
        net.handle_ready(Instant::now());
        frames.extend(drain(net));
        if frames.len() < count {
            wait(net, Duration::from_millis(20));
        }
    }
    assert_eq!(frames.len(), count, "{:?}", net.stats());
    frames
}

fn take_log(net: &mut Udp) -> Vec<String> {
    let text = |event| match event {
        Event::Log(line) => Some(line.text),
        _ => None,
    };
    std::iter::from_fn(|| net.poll_event()).filter_map(text).collect()
}

fn wait(net: &mut Udp, most: Duration) {
    let mut fds = [PollFd::new(net.as_fd(), PollFlags::POLLIN)];
    let timeout = PollTimeout::try_from(most).expect("the timeout is in range");
    poll(&mut fds, timeout).expect("poll succeeds");
}

/// Drives the transport's timers and events until `done` holds.
fn until(net: &mut Udp, done: impl Fn(&Udp) -> bool) {
    let end = Instant::now() + TIMEOUT;
    while !done(net) {
        assert!(Instant::now() < end, "{net:?}");
        wait(net, Duration::from_millis(20));
        net.handle_ready(Instant::now());
        net.tick(Instant::now());
    }
}

#[test]
fn frames_arrive_whole_and_in_order() {
    for offload in [true, false] {
        let (mut one, mut two, _) = pair(|config| config.offload = offload);
        let sizes = |number: u32| if number % 50 == 49 { 700 } else { 1455 };
        let sent: Vec<Bytes> = (0..120).map(|number| frame(number, sizes(number))).collect();
        send(&mut one, sent.iter().map(|frame| (ALL, frame.clone())).chain([(NodeId(2), frame(900, 57))]));
        let got = take(&mut two, 121);
        assert_eq!(got[..120], sent);
        assert_eq!(got[120], frame(900, 57));
        assert_eq!(one.stats().sent, 121);
        assert_eq!(one.stats().runs > 0, offload, "{:?}", one.stats());
        assert_eq!(two.stats().merged > 0, offload, "{:?}", two.stats());
        // Sends received frames back in the other direction.
        send(&mut two, got.iter().take(9).map(|frame| (ALL, frame.clone())));
        assert_eq!(take(&mut one, 9), sent[..9]);
    }
}

/// Covers runs that exceed one GSO send, runs that end with a shorter frame, and single frames between them.
#[test]
fn runs_of_any_length_arrive_as_their_frames() {
    let batches = [&[(100, 1455), (3, 20), (1, 1455)][..], &[(45, 1455), (1, 57), (30, 1454), (50, 1455), (2, 1)]];
    for (offload, runs) in [true, false].into_iter().flat_map(|offload| batches.map(|runs| (offload, runs))) {
        let (mut one, mut two, _) = pair(|config| config.offload = offload);
        let (mut sent, mut outbox, mut number) = (Vec::new(), Outbox::default(), 0);
        for &(count, last) in runs {
            let size = |at: u32| if at + 1 == count { last } else { 1455 };
            let frames: Vec<Bytes> = (0..count).map(|at| frame(number + at, size(at))).collect();
            number += count;
            outbox.push(ALL, Run::new(Bytes::from(frames.concat()), 1455));
            sent.extend(frames);
        }
        assert_eq!(outbox.len(), sent.len());
        one.send(&mut outbox);
        assert_eq!(take(&mut two, sent.len()), sent);
        assert_eq!(one.stats().sent, sent.len() as u64);
    }
}

#[test]
fn frames_of_mixed_sizes_arrive_without_gso_errors() {
    let (mut one, mut two, _) = pair(|_| ());
    let sizes = [1455, 1455, 1500, 1455, 100, 200, 200, 1, 65_000, 1455];
    let sent: Vec<Bytes> = (0..).zip(sizes).map(|(number, size)| frame(number, size)).collect();
    send(&mut one, sent.iter().map(|frame| (ALL, frame.clone())));
    assert_eq!(take(&mut two, sizes.len()), sent);
    assert_eq!(one.stats().refused, 0);
}

#[test]
fn a_token_goes_to_its_node_alone() {
    let port = free_port();
    let mut one = start(config("127.0.0.1", &["127.0.0.2", "127.0.0.3"], port));
    let mut two = start(config("127.0.0.2", &["127.0.0.1", "127.0.0.3"], port));
    let mut three = start(config("127.0.0.3", &["127.0.0.1", "127.0.0.2"], port));
    let token = || (NodeId(2), frame(7, 57));
    send(&mut one, [(ALL, frame(1, 1455)), token(), (ALL, frame(2, 1455))]);
    assert_eq!(take(&mut two, 3), [frame(1, 1455), frame(7, 57), frame(2, 1455)]);
    assert_eq!(take(&mut three, 2), [frame(1, 1455), frame(2, 1455)]);
    send(&mut one, [(NodeId(9), frame(3, 9))]);
    assert_eq!(one.stats().sent, 5);
}

#[test]
fn packets_from_unlisted_addresses_are_dropped_and_counted() {
    let (one, mut two, port) = pair(|_| ());
    drop(one);
    let unlisted_sender = UdpSocket::bind("127.0.0.77:0").expect("a socket on loopback");
    let listed = UdpSocket::bind("127.0.0.1:0").expect("a socket on loopback");
    let myself = UdpSocket::bind("127.0.0.2:0").expect("a socket on loopback");
    for (socket, bytes) in
        [(&unlisted_sender, &b"stranger"[..]), (&myself, b"mirror"), (&listed, b""), (&listed, b"garbage")]
    {
        socket.send_to(bytes, ("127.0.0.2", port)).expect("a send on loopback");
    }
    assert_eq!(take(&mut two, 1), [Bytes::from_static(b"garbage")], "the transport must pass on invalid frames");
    two.handle_ready(Instant::now());
    assert_eq!((two.stats().unlisted, two.stats().own, two.stats().received), (1, 1, 1));
    assert!(take_log(&mut two).iter().any(|text| text.contains("127.0.0.77")));
    let (_, mut open, port) = pair(|config| config.block_unlisted = false);
    unlisted_sender.send_to(b"hello", ("127.0.0.2", port)).expect("a send on loopback");
    assert_eq!(take(&mut open, 1), [Bytes::from_static(b"hello")]);
}

#[test]
fn a_receiver_that_does_not_read_loses_frames_but_gets_later_ones() {
    let (mut one, mut two, _) = pair(|_| ());
    let sent: Vec<Bytes> = (0..20_000).map(|number| frame(number, 1455)).collect();
    for part in sent.chunks(500) {
        send(&mut one, part.iter().map(|frame| (ALL, frame.clone())));
    }
    let got = drain(&mut two);
    let numbers: Vec<u32> =
        got.iter().map(|frame| u32::from_le_bytes(frame[..4].try_into().expect("four bytes"))).collect();
    assert!(!numbers.is_empty() && numbers.len() < sent.len(), "{}", numbers.len());
    assert!(numbers.is_sorted(), "the received frames must be in order");
    send(&mut one, [(ALL, frame(1, 100))]);
    assert_eq!(take(&mut two, 1), [frame(1, 100)], "later frames must arrive");
}

/// Exchanges status frames between nodes 1 and 2, which have had no contact and share no ring.
fn exchange_status(configs: [NetConfig; 2]) {
    let mut ids = [NodeId(1), NodeId(2)].into_iter();
    let mut nets = configs.map(|config| Udp::new(ids.next().expect("two"), config, Instant::now()).expect("sockets"));
    for (from, to, size) in [(1, 2, 200), (2, 1, 1472), (1, 2, 1472)] {
        let (incarnation, ring, body) = (Incarnation(1), RingId::default(), Body::Status(Status::default()));
        let mut frame =
            StatusFrame { from: NodeId(from), to: NodeId(to), incarnation, ring, body }.encode(Order::Little);
        frame.resize(size, 0);
        send(&mut nets[from as usize - 1], [(NodeId(to), frame.clone().into())]);
        assert_eq!(take(&mut nets[to as usize - 1], 1), [frame]);
    }
    assert_eq!(nets[0].routes(&[NodeId(2)])[0].to[0].ip(), nets[1].routes(&[])[0].from.ip());
}

/// Sets the id under which each node lists its peer. Id 0 means no nodelist, so the id must be discovered.
fn name(mut configs: [NetConfig; 2], ids: [u32; 2]) -> [NetConfig; 2] {
    for (config, id) in configs.iter_mut().zip(ids) {
        (config.peers[0].node, config.discovery) = (NodeId(id), id == 0);
    }
    configs
}

#[test]
fn status_frames_reach_non_members_with_and_without_a_nodelist() {
    for ids in [[2, 1], [0, 0]] {
        let port = free_port();
        exchange_status(name(
            [config("127.0.0.1", &["127.0.0.2"], port), config("127.0.0.2", &["127.0.0.1"], port)],
            ids,
        ));
    }
}

#[test]
fn names_are_resolved_in_the_background() {
    let port = free_port();
    let mut one = config("127.0.0.1", &["localhost"], port);
    one.ip_version = IpVersion::V4;
    one.own = "127.0.0.3".to_owned();
    let mut one = start(one);
    let socket = UdpSocket::bind(("127.0.0.1", port)).expect("a socket on loopback");
    socket.set_read_timeout(Some(TIMEOUT)).expect("a valid timeout");
    until(&mut one, |net| net.deadline().is_some() || net.is_up());
    let end = Instant::now() + TIMEOUT;
    loop {
        assert!(Instant::now() < end, "{one:?}");
        wait(&mut one, Duration::from_millis(20));
        one.handle_ready(Instant::now());
        send(&mut one, [(ALL, frame(5, 64))]);
        if one.stats().sent > 0 {
            break;
        }
    }
    let mut bytes = [0; 100];
    assert_eq!(socket.recv(&mut bytes).expect("the frame arrives"), 64);
    one.refresh(Instant::now());
}

/// The check must work even if local clients have used up all descriptors.
#[test]
fn checking_the_local_address_needs_no_descriptor() {
    let thread = std::thread::spawn(|| {
        let mut one = start(config("127.0.0.1", &["127.0.0.2"], free_port()));
        assert!(one.is_up());
        refuse(libc::SYS_socket, Errno::EMFILE);
        one.refresh(Instant::now());
        assert!(one.is_up(), "{:?}", take_log(&mut one));
        assert_eq!(one.deadline(), None, "the check must succeed, so that no retry is due");
    });
    thread.join().expect("the test passes");
}

/// Any user on a listed host can send from its address, and must not be able to fill the disk with log messages.
#[test]
fn a_node_that_alternates_protocols_does_not_fill_the_log() {
    let (one, mut two, port) = pair(|_| ());
    drop(one);
    let listed = UdpSocket::bind("127.0.0.1:0").expect("a socket on loopback");
    for _ in 0..50 {
        // The start of a knet ping, and bytes of no known protocol.
        for bytes in [[1, 0x81, 0], [9, 9, 9]] {
            listed.send_to(&bytes, ("127.0.0.2", port)).expect("a send on loopback");
            take(&mut two, 1);
            two.handle_ready(Instant::now());
        }
    }
    let logged = take_log(&mut two);
    assert_eq!(logged.iter().filter(|text| text.contains("speaks")).count(), 2, "{logged:?}");
}

#[test]
fn capped_socket_buffers_are_reported_with_the_remedy() {
    let warning = |receive, send| capped_buffers(SocketBuffers { receive, send }, SOCKET_BUFFER);
    assert_eq!(warning(4_358_144, 4_358_144), None);
    let text = warning(425_984, 4_358_144).expect("the receive buffer is capped");
    assert!(text.contains("212992 bytes (receive)") && text.contains("wmem_max to 2179072"), "{text}");
}

#[test]
fn socket_buffers_are_those_that_the_kernel_granted() {
    let (one, _two, port) = pair(|_| ());
    let socket = socket2::SockRef::from(one.ports.as_ref().expect("it is bound").main_receiver());
    socket.set_recv_buffer_size(10_000).expect("shrinking needs no privilege");
    socket.set_send_buffer_size(20_000).expect("shrinking needs no privilege");
    assert_eq!(one.socket_buffers(), Some(SocketBuffers { receive: 20_000, send: 40_000 }));
    // `one` holds the address and port, so a second transport gets no socket and must report no buffers.
    assert_eq!(start(config("127.0.0.1", &["127.0.0.2"], port)).socket_buffers(), None, "the port is taken");
}
