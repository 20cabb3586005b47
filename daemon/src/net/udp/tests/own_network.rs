//! System tests of the udp and udpu transports. They change the network, so each needs a network namespace of its own,
//! and root for that. `make check` leaves them to `make test`.

use std::io::Write;
use std::process::Command;

use nix::sched::{unshare, CloneFlags};

use super::*;

/// Runs a test in a thread with its own network namespace, or skips it aloud.
fn in_own_network(test: impl FnOnce() + Send + 'static) {
    let name = std::thread::current().name().unwrap_or("test").to_owned();
    let thread = std::thread::spawn(move || {
        if unshare(CloneFlags::CLONE_NEWNET).is_err() {
            return skip(&name, "network namespaces need root");
        }
        if Command::new("ip").arg("-V").output().is_err() {
            return skip(&name, "ip is not installed (`make deps` installs it)");
        }
        ip("link set lo up");
        test();
    });
    thread.join().expect("the test passes");
}

/// Reports a skip as `evensong_lab::skipped` does; the daemon cannot depend on that crate.
fn skip(test: &str, why: &str) {
    // The harness captures only the output of the printing macros.
    std::io::stderr().write_all(format!("\n{test}: SKIPPED: {why}\n").as_bytes()).expect("standard error is open");
    if let Some(log) = std::env::var_os("EVENSONG_SKIP_LOG") {
        let mut file = std::fs::File::options().create(true).append(true).open(log).expect("a writable log");
        file.write_all(format!("{why}: {test}\n").as_bytes()).expect("a writable log");
    }
    for require in ["EVENSONG_REQUIRE_LAB", "EVENSONG_REQUIRE_ALL"] {
        assert!(std::env::var_os(require).is_none_or(|value| value != "1"), "{require}=1, but {why}");
    }
}

fn ip(arguments: &str) {
    let status = Command::new("ip").args(arguments.split(' ')).status().expect("iproute2 is installed");
    assert!(status.success(), "ip {arguments}");
}

/// Configures both ends of the veth pair, and waits for the carrier. Until then the kernel silently drops frames.
fn connect(addresses: [&str; 2]) {
    for (name, address) in ["d0", "d1"].iter().zip(addresses) {
        ip(&format!("address add {address} dev {name}"));
        ip(&format!("link set {name} up"));
    }
    let end = Instant::now() + TIMEOUT;
    for name in ["d0", "d1"] {
        let carries = || {
            let shown = Command::new("ip").args(["-o", "link", "show", "dev", name]).output();
            String::from_utf8_lossy(&shown.expect("iproute2 is installed").stdout).contains("state UP")
        };
        while !carries() {
            assert!(Instant::now() < end, "{name} does not come up");
            std::thread::sleep(Duration::from_millis(2));
        }
    }
}

#[test]
fn ipv6_works_the_same() {
    in_own_network(|| {
        ip("address add fd00::1/64 dev lo nodad");
        ip("address add fd00::2/64 dev lo nodad");
        let mut one = start(config("fd00::1", &["fd00::2"], 5405));
        let mut two = start(config("fd00::2", &["fd00::1"], 5405));
        // For a moment, the kernel silently drops packets to a new address.
        let end = Instant::now() + TIMEOUT;
        while drain(&mut two).is_empty() {
            assert!(Instant::now() < end, "{one:?} {two:?}");
            send(&mut one, [(ALL, frame(0, 57))]);
            wait(&mut two, Duration::from_millis(20));
        }
        let sent: Vec<Bytes> = (0..100).map(|number| frame(number, 1452)).collect();
        send(&mut one, sent.iter().map(|frame| (ALL, frame.clone())));
        assert_eq!(take(&mut two, 100), sent);
        assert!(one.stats().runs > 0);
    });
}

#[test]
fn frames_above_the_mtu_are_sent_as_ip_fragments() {
    in_own_network(|| {
        ip("link set lo mtu 1400");
        ip("address add 10.7.0.1/32 dev lo");
        ip("address add 10.7.0.2/32 dev lo");
        let mut one = start(config("10.7.0.1", &["10.7.0.2"], 5405));
        let mut two = start(config("10.7.0.2", &["10.7.0.1"], 5405));
        let sent: Vec<Bytes> = (0..100).map(|number| frame(number, 1455)).collect();
        send(&mut one, sent.iter().map(|frame| (ALL, frame.clone())));
        assert_eq!(take(&mut two, 100), sent);
        assert_eq!((one.stats().refused, one.stats().runs), (1, 0), "GSO must not be tried again after a refusal");
        send(&mut one, (0..10).map(|number| (ALL, frame(number, 1000))));
        assert_eq!(take(&mut two, 10).len(), 10);
        assert_eq!(one.stats().runs, 1, "smaller frames must still leave in a GSO batch");
    });
}

#[test]
fn sockets_follow_the_local_address() {
    in_own_network(|| {
        ip("link add d0 type veth peer name d1");
        ip("link set d0 up");
        ip("link set d1 up");
        let mut one = start(config("10.7.0.1", &["10.7.0.2"], 5405));
        assert!(!one.is_up());
        send(&mut one, [(ALL, frame(1, 100))]);
        assert_eq!(one.stats().lost_unreachable, 1);
        assert!(take_log(&mut one).iter().any(|text| text.contains("10.7.0.1")));
        ip("address add 10.7.0.1/24 dev d0");
        until(&mut one, Udp::is_up);
        // The peer does not exist, so the frame is lost, with or without a send error.
        send(&mut one, [(ALL, frame(1, 100))]);
        ip("link set d0 down");
        until(&mut one, |net| !net.is_up());
        ip("link set d0 up");
        until(&mut one, Udp::is_up);
        ip("link delete d0");
        until(&mut one, |net| !net.is_up());
        ip("link add d0 type veth peer name d1");
        ip("address add 10.7.0.1/24 dev d0");
        ip("link set d0 up");
        until(&mut one, Udp::is_up);
        let logged = take_log(&mut one);
        assert_eq!(logged.iter().filter(|text| text.contains("is now up")).count(), 3, "{logged:?}");
        // This socket has the transport's own address, so its datagram must be counted in `own` and dropped.
        let unlisted_sender = UdpSocket::bind("10.7.0.1:0").expect("the address is there");
        unlisted_sender.send_to(b"mirror", "10.7.0.1:5405").expect("a send to the local address");
        until(&mut one, |net| net.stats().own == 0);
        let mut none = Vec::new();
        while one.stats().own == 0 {
            one.receive(&mut none);
        }
        assert!(none.is_empty());
    });
}

/// Frames that wait for an ARP reply count against the socket's send buffer, and so fill it.
#[test]
fn a_full_socket_queues_frames_and_resumes() {
    in_own_network(|| {
        ip("link add d0 type veth peer name d1");
        ip("address add 10.7.0.1/24 dev d0");
        ip("link set d0 up");
        ip("link set d1 up");
        std::fs::write("/proc/sys/net/ipv4/neigh/d0/unres_qlen_bytes", "100000000").expect("the sysctl is writable");
        let mut one = start(config("10.7.0.1", &["10.7.0.9"], 5405));
        for number in 0..200 {
            send(&mut one, (0..50).map(|at| (ALL, frame(number * 50 + at, 1455))));
        }
        let full = *one.stats();
        assert!(full.lost_full > 0 && full.lost_full < 9000, "{full:?}");
        assert!(full.sent + full.lost_full < 10_000, "some frames must be queued: {full:?}");
        ip("neighbour replace 10.7.0.9 lladdr 02:00:00:00:00:09 dev d0 nud permanent");
        until(&mut one, |net| net.stats().sent + net.stats().lost_full == 10_000);
        assert_eq!(one.stats().lost_full, full.lost_full, "no queued frame may be lost");
        let before = one.stats().sent;
        send(&mut one, [(ALL, frame(1, 100))]);
        assert_eq!(one.stats().sent, before + 1);
    });
}

fn multicast(own: &str, peer: &str) -> NetConfig {
    NetConfig { transport: TransportKind::Udp, block_unlisted: false, ..config(own, &[peer], 5405) }
}

/// Sends multicasts and then a token. The sender also receives its own multicasts, and must drop them.
fn exchange(mut one: Udp, mut two: Udp, size: usize) {
    assert!(one.is_up() && two.is_up(), "{one:?}");
    let sent: Vec<Bytes> = (0..100).map(|number| frame(number, size)).collect();
    send(&mut one, sent.iter().map(|frame| (ALL, frame.clone())).chain([(NodeId(2), frame(900, 57))]));
    let got = take(&mut two, 101);
    assert_eq!(got[..100], sent);
    assert_eq!(got[100], frame(900, 57), "the token must come after the multicasts");
    assert!(drain(&mut one).is_empty());
    send(&mut two, [(ALL, frame(1, 1500))]);
    assert_eq!(take(&mut one, 1), [frame(1, 1500)]);
}

#[test]
fn multicast_reaches_the_group() {
    in_own_network(|| {
        ip("link set lo multicast on");
        ip("address add 10.7.0.1/24 dev lo");
        ip("address add 10.7.0.2/24 dev lo");
        exchange(start(multicast("10.7.0.1", "10.7.0.2")), start(multicast("10.7.0.2", "10.7.0.1")), 1455);
        // The kernel does not deliver IPv6 multicasts over lo, so this part uses a veth pair.
        ip("link add d0 type veth peer name d1");
        connect(["fd00::1/64 nodad", "fd00::2/64 nodad"]);
        exchange(start(multicast("fd00::1", "fd00::2")), start(multicast("fd00::2", "fd00::1")), 1452);
    });
}

/// Each configuration gets a namespace of its own. Another test's child process inherits all sockets until its exec, so
/// an address is not reliably free again after its socket was closed.
#[test]
fn status_frames_reach_non_members_by_multicast() {
    let both = || [multicast("10.9.0.1", "10.9.0.2"), multicast("10.9.0.2", "10.9.0.1")];
    let listed = name(both(), [2, 1]);
    let discovered = both().map(|config| NetConfig { peers: Vec::new(), discovery: true, ..config });
    let unlisted = both().map(|config| NetConfig { peers: Vec::new(), block_unlisted: false, ..config });
    for configs in [listed, discovered, unlisted] {
        in_own_network(move || {
            ip("link set lo multicast on");
            ip("address add 10.9.0.1/24 dev lo");
            ip("address add 10.9.0.2/24 dev lo");
            exchange_status(configs);
        });
    }
}

#[test]
fn broadcast_reaches_the_peer() {
    in_own_network(|| {
        ip("link add d0 type veth peer name d1");
        connect(["10.7.0.1/24", "10.7.0.2/24"]);
        // Both ends are on one host, so the receiver gets the kernel's copy for local sockets. The kernel drops the
        // copy that crosses the veth pair, because it has a local source address.
        let broadcast = |own, peer| start(NetConfig { broadcast: true, ..multicast(own, peer) });
        exchange(broadcast("10.7.0.1", "10.7.0.2"), broadcast("10.7.0.2", "10.7.0.1"), 1455);
    });
}

/// Frames for a dead peer wait for an ARP reply, and meanwhile count against the send buffer of their socket. They must
/// not take the space that frames for a live peer need.
#[test]
fn dead_peers_do_not_block_sends_to_others() {
    in_own_network(|| {
        ip("link add d0 type veth peer name d1");
        connect(["10.7.0.1/16", "10.8.0.1/16"]);
        ip("neighbour replace 10.7.0.2 lladdr 02:00:00:00:00:09 dev d0 nud permanent");
        let off: Vec<String> = (1..=30).map(|at| format!("10.7.1.{at}")).collect();
        let peers: Vec<&str> = std::iter::once("10.7.0.2").chain(off.iter().map(String::as_str)).collect();
        let mut one = start(config("10.7.0.1", &peers, 5405));
        for number in 0..40 {
            send(&mut one, (0..10).map(|at| (ALL, frame(number * 10 + at, 1455))));
        }
        let before = one.stats().sent;
        send(&mut one, [(NodeId(2), frame(1, 100))]);
        assert_eq!(
            one.stats().sent,
            before + 1,
            "a frame for a live node was blocked by dead peers: {:?}",
            one.stats()
        );
    });
}
