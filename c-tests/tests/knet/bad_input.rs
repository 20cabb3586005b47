//! Misconfigured peers and malformed, spoofed or replayed packets, all within the lab's namespaces.

use std::net::UdpSocket;
use std::time::{Duration, Instant};

use c_tests::dice::{seed, Dice};
use c_tests::lab::Engine::{Corosync, Evensong};
use c_tests::lab::{link_address, Config, Node};
use nix::sys::socket::{socket, AddressFamily, SockFlag, SockProtocol, SockType};

use crate::cluster::{config, lab, link_stat, Cluster};

/// Allowed growth of the daemon's private memory.
const GROWTH_KIB: u64 = 16 << 10;
const TIMEOUT: Duration = Duration::from_secs(30);

/// Starts a ring of two nodes and puts it under load. Node 1 runs evensong and is the receiver under test. Node 2 runs
/// corosync. Node 3 runs no daemon and is not in the nodelist.
fn pair(config: Config) -> Option<Cluster> {
    let mut cluster = Cluster::start(lab(3, config.members(&[1, 2]))?, &[Evensong, Corosync]);
    cluster.lab.disable_gso();
    cluster.load();
    cluster.progress(10);
    Some(cluster)
}

/// A configuration without encryption or authentication.
fn clear(links: &[u8]) -> Config {
    config(links).crypto("none", "none")
}

fn dropped(node: &Node, cause: &str) -> u64 {
    node.stat(&format!("stats.network.dropped.{cause}"))
}

/// Sends from a node's address on link 0 to node 1.
struct Sender(UdpSocket);

impl Sender {
    fn on(node: &Node) -> Sender {
        let address = link_address(node.number(), 0);
        Sender(node.within(move || UdpSocket::bind((address, 0))).expect("a socket"))
    }

    fn send(&self, packet: &[u8]) {
        self.0.send_to(packet, (link_address(1, 0), 5405)).expect("a route to node 1");
    }

    #[track_caller]
    fn assert_dropped(&self, cluster: &Cluster, cause: &str, packets: &[Vec<u8>]) {
        let expected = dropped(cluster.node(1), cause) + packets.len() as u64;
        packets.iter().for_each(|packet| self.send(packet));
        let what = format!("{expected} packets are counted as {cause}");
        cluster.lab.wait_until(&what, || dropped(cluster.node(1), cause) >= expected);
    }
}

/// A knet data packet that claims to be from node 2: fragment `number` of `count`, with `len` bytes of payload.
/// Fragments are numbered from 1, but an unfragmented packet has `number` 0 and `count` 1.
fn data(seq: u16, number: u8, count: u8, len: usize) -> Vec<u8> {
    [&[1, 0, 0, 2][..], &[0, 0], &seq.to_be_bytes(), &[0, 0, 1, count, number, 0], &vec![0; len]].concat()
}

/// A ping and a pong that claim to be from node 2.
fn heartbeats(link: u8) -> [Vec<u8>; 2] {
    [0x81, 0x82].map(|kind| [&[1, kind, 0, 2, 0, 0, link][..], &[0; 18], &[1]].concat())
}

/// Copies of the next UDP payloads that a node receives.
fn capture(node: &Node, count: usize) -> Vec<Vec<u8>> {
    const IP_AND_UDP_HEADERS: usize = 28;
    let raw = node.within(|| socket(AddressFamily::Inet, SockType::Raw, SockFlag::SOCK_CLOEXEC, SockProtocol::Udp));
    let raw = UdpSocket::from(raw.expect("a raw socket"));
    (0..count).map(|_| receive(&raw).split_off(IP_AND_UDP_HEADERS)).collect()
}

fn receive(socket: &UdpSocket) -> Vec<u8> {
    let mut buffer = [0; 2048];
    socket.set_read_timeout(Some(TIMEOUT)).expect("a valid timeout");
    let len = socket.recv(&mut buffer).expect("traffic");
    buffer[..len].to_vec()
}

#[test]
fn packets_with_other_crypto_settings_are_dropped_counted_and_logged() {
    let encrypted = || config(&[0]);
    // Each case is evensong's configuration, corosync's configuration, and a word that evensong's log must contain.
    let cases = [
        (encrypted(), encrypted().key(1), "key"),
        (encrypted(), encrypted().crypto("aes256", "sha1"), "hash"),
        (encrypted(), encrypted().crypto("aes128", "sha256"), "cipher"),
        (encrypted(), clear(&[0]), "encrypt"),
        (clear(&[0]), encrypted(), "encrypt"),
    ];
    let start = |(evensong_config, corosync_config, cause)| {
        let lab = lab(2, evensong_config)?;
        lab.configure_node(2, &corosync_config);
        lab.node(1).start(Evensong);
        lab.node(2).start(Corosync);
        Some((lab, cause))
    };
    for (lab, cause) in cases.map(start).into_iter().flatten() {
        let node = lab.node(1);
        let count = || dropped(node, "crypto") + dropped(node, "malformed");
        lab.wait_until("pings are dropped", || count() >= 12);
        let log = node.log();
        let lines: Vec<&str> = log.lines().filter(|line| line.contains("from 10.88.0.2")).collect();
        assert!(lines.iter().any(|line| line.contains(cause)), "no line names the {cause}:\n{log}");
        assert!(lines.len() as u64 <= count() / 4, "{log}");
        assert_eq!(link_stat(node, 2, 0, "connected"), 0);
        lab.wait_for_ring(&[1]);
    }
}

#[test]
fn replayed_traffic_is_not_delivered_and_an_old_key_expires() {
    let Some(mut cluster) = pair(config(&[0])) else { return };
    let (sender, packets) = (Sender::on(cluster.node(2)), capture(cluster.node(1), 1000));
    packets.iter().chain(packets.iter().rev()).for_each(|packet| sender.send(packet));
    cluster.progress(10);
    assert!(dropped(cluster.node(1), "duplicate") > 0);
    cluster.lab.reload(config(&[0]).members(&[1, 2]).key(1));
    cluster.progress(10);
    let before = dropped(cluster.node(1), "crypto");
    cluster.lab.wait_until("the old key is refused", || {
        sender.send(&packets[0]);
        dropped(cluster.node(1), "crypto") > before
    });
    cluster.assert_undisturbed();
}

/// Users of corosync reported that a packet flood corrupted the link state.
#[test]
fn a_flood_of_random_packets() {
    for config in [config(&[0]), clear(&[0])] {
        let Some(mut cluster) = pair(config) else { return };
        let mut dice = Dice(seed(73));
        let noise: Vec<u8> = (0..65_536).map(|_| dice.below(256) as u8).collect();
        let (memory, began) = (cluster.node(1).private_kib(), Instant::now());
        for sender in [2, 3].map(|node| Sender::on(cluster.node(node))) {
            (0..25_000).for_each(|_| sender.send(&noise[dice.below(64_000)..][..dice.below(1473)]));
        }
        cluster.progress(10);
        let node = cluster.node(1);
        assert!(["crypto", "malformed", "unlisted"].map(|cause| dropped(node, cause)).iter().sum::<u64>() > 1000);
        assert!(node.private_kib() < memory + GROWTH_KIB, "{memory} KiB grew to {}", node.private_kib());
        assert!(node.log().matches("from 10.88.0.").count() as u64 <= 10 + began.elapsed().as_secs(), "{}", node.log());
        cluster.assert_undisturbed();
    }
}

/// Users of corosync reported that spoofed link numbers and addresses were accepted.
#[test]
fn spoofed_nodes_and_links() {
    let Some(mut cluster) = pair(clear(&[0, 1])) else { return };
    cluster.lab.cut_link(2, 1);
    cluster.wait_for_stat(1, 2, 1, "connected", 0);
    let link_1 = || ["up_count", "rx_total_packets"].map(|name| link_stat(cluster.node(1), 2, 1, name));
    let before = link_1();
    // Send pings and pongs for link 1 from node 2's address on link 0, as if the cables were swapped.
    Sender::on(cluster.node(2)).assert_dropped(&cluster, "unlisted", &[1; 5].map(heartbeats).concat());
    // Also send them for links that are not configured or cannot exist.
    [2, 8, 255].map(heartbeats).concat().iter().for_each(|packet| Sender::on(cluster.node(2)).send(packet));
    let unlisted = Sender::on(cluster.node(3));
    unlisted.assert_dropped(&cluster, "unlisted", &[0, 1].map(heartbeats).concat());
    unlisted.assert_dropped(&cluster, "unlisted", &capture(cluster.node(1), 50));
    cluster.node(1).wait_for_log("10.88.0.3");
    assert_eq!(link_1(), before);
    cluster.assert_undisturbed();
}

/// Users of corosync reported that fragment numbers were used unchecked.
#[test]
fn impossible_and_unfinished_fragments() {
    let Some(mut cluster) = pair(clear(&[0])) else { return };
    let (sender, memory) = (Sender::on(cluster.node(2)), cluster.node(1).private_kib());
    let impossible =
        [(0, 0), (1, 0), (0, 2), (3, 2), (255, 254)].map(|(number, count)| data(40_000, number, count, 99));
    sender.assert_dropped(&cluster, "malformed", &impossible);
    let inconsistent = [
        [(1, 3, 100), (2, 2, 100)],
        [(1, 3, 100), (2, 3, 1400)],
        [(1, 2, 100), (1, 2, 100)],
        [(1, 2, 60_000), (2, 2, 60_000)],
        [(253, 254, 1400), (255, 255, 1400)],
    ];
    for (seq, fragments) in (41_000..).zip(inconsistent) {
        fragments.into_iter().for_each(|(number, count, len)| sender.send(&data(seq, number, count, len)));
    }
    // Send one fragment each of 10,000 packets, which are never completed.
    (42_000..52_000).for_each(|seq| sender.send(&data(seq, 45, 46, 1400)));
    cluster.progress(20);
    let grown = cluster.node(1).private_kib();
    assert!(grown < memory + GROWTH_KIB, "{memory} KiB grew to {grown}");
    cluster.assert_undisturbed();
}

/// Diverts every fifth large packet for node 1 to a relay socket, which truncates it and sends it on. Before that, it
/// sends packets that end inside the knet header, which node 1 must count as dropped for `cause`.
fn truncation(config: Config, cause: &str) {
    let Some(mut cluster) = pair(config) else { return };
    let sender = Sender::on(cluster.node(2));
    let headers: Vec<Vec<u8>> = (1..14).map(|len| data(40_000, 0, 1, 0)[..len].to_vec()).collect();
    sender.assert_dropped(&cluster, cause, &headers);
    // With the header of 14 bytes, the first three sizes are around a full Ethernet frame. The last is UDP's maximum.
    (40_000..).zip([1457, 1458, 1459, 65_493]).for_each(|(seq, len)| sender.send(&data(seq, 0, 1, len)));
    cluster.group.settle(&[0, 1]);
    cluster.group.talk(&[0, 1], 200, 2000);
    let relay = cluster.node(1).within(|| UdpSocket::bind((link_address(1, 0), 6000))).expect("a socket");
    let divert = "udp sport 5405 meta length gt 300 numgen inc mod 5 == 0 udp dport set 6000";
    cluster.lab.rules(1, &format!("add rule netdev lab loss {divert}\n"));
    for cut in 1..=100 {
        let packet = receive(&relay);
        sender.send(&packet[..packet.len() - cut]);
    }
    cluster.lab.loss(1, 0);
    cluster.progress(10);
    cluster.assert_undisturbed();
}

/// Users of corosync reported that truncated datagrams were processed as if whole.
#[test]
fn truncated_encrypted_packets() {
    truncation(config(&[0]), "crypto");
}

#[test]
fn truncated_clear_packets() {
    truncation(clear(&[0]), "malformed");
}
