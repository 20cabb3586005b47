//! Redundant links: failover, policies, reloads and the path MTU.
//!
//! The statistic `mtu` is the payload that fits into one packet. With aes256 and sha256, that is 1093 bytes at a path
//! MTU of 1200, 1397 at 1500, and 8885 at 9000.

use std::net::UdpSocket;
use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};

use c_tests::dice::{seed, Dice};
use c_tests::lab::Engine::{self, Corosync, Evensong};
use c_tests::lab::{link_address, Config};

use crate::cluster::{config, lab, link_stat, Cluster};

/// Forms a cluster in which several links of a corosync node may fail at once.
///
/// libknet 1.25 holds a lock while it waits for the answer to a path MTU probe, and it needs that lock to switch links.
/// If it probes one dead link just as it gives up another, it stays on a dead link until the probe times out, and the
/// token is lost. The corosync nodes therefore get a fixed MTU, which stops their probes. The evensong nodes still
/// measure the MTU.
fn form_for_failover(engines: &[Engine], config: Config) -> Option<Cluster> {
    let lab = lab(engines.len(), config.clone())?;
    let without_probes = config.totem("knet_mtu: 1500");
    for (number, engine) in (1..).zip(engines) {
        if *engine == Corosync {
            lab.configure_node(number, &without_probes);
        }
    }
    Some(Cluster::start(lab, engines))
}

fn failover(engines: [Engine; 3], config: Config) {
    let Some(mut cluster) = form_for_failover(&engines, config) else { return };
    cluster.load();
    for link in [1, 0] {
        cluster.lab.heal();
        cluster.lab.wait_for_links();
        cluster.lab.cut_link(2, link);
        cluster.wait_for_link([1, 2], link, false);
        cluster.progress(10);
    }
    cluster.assert_undisturbed();
}

#[test]
fn failover_with_default_timers() {
    failover([Evensong; 3], Config::default().transport("knet").token(3000).crypto("aes256", "sha256").links(&[0, 1]));
}

#[test]
fn failover_beside_one_corosync() {
    failover([Evensong, Corosync, Evensong], config(&[0, 1]));
}

#[test]
fn failover_beside_two_corosyncs_over_ipv6() {
    failover([Corosync, Evensong, Corosync], config(&[0, 1]).ipv6());
}

/// Waits until the links carry these shares of node 1's messages, in percent, as counted by corosync on node 2.
#[track_caller]
fn wait_for_shares(cluster: &mut Cluster, expected: [u64; 3]) {
    const SIZE: u64 = 10_000;
    const COUNT: u64 = 60;
    let received = |cluster: &Cluster| [0, 1, 2].map(|link| link_stat(cluster.node(2), 1, link, "rx_data_bytes"));
    let mut seen = Vec::new();
    // A late pong on a loaded machine moves traffic to another link for a moment, so measure up to ten times.
    for _ in 0..10 {
        let (before, sender) = (received(cluster), cluster.group.stream(0).own);
        let first = cluster.group.stream(1).count_of(sender);
        cluster.group.talk(&[0], 200, SIZE as usize);
        cluster.lab.wait_until("messages arrive", || cluster.group.stream(1).count_of(sender) >= first + COUNT);
        cluster.group.settle(&[0, 1]);
        let (after, sent) = (received(cluster), (cluster.group.stream(1).count_of(sender) - first) * SIZE);
        let shares = [0, 1, 2].map(|link| (after[link] - before[link]) * 100 / sent);
        // The tolerance is wide, because the byte counters include tokens and headers, while `sent` is only payload.
        if shares.iter().zip(expected).all(|(share, expected)| (expected * 2 / 3..=expected * 3 / 2).contains(share)) {
            return;
        }
        seen.push(shares);
    }
    panic!("expected shares of {expected:?}, saw {seen:?}");
}

#[test]
fn passive_mode_follows_the_priorities() {
    let preferring = |link| config(&[0, 1, 2]).interface(link, "knet_link_priority: 9");
    let Some(mut cluster) = Cluster::form(&[Evensong, Corosync], preferring(2)) else { return };
    wait_for_shares(&mut cluster, [0, 0, 100]);
    cluster.lab.cut_link(1, 2);
    cluster.wait_for_link([1, 2], 2, false);
    wait_for_shares(&mut cluster, [100, 0, 0]);
    cluster.lab.heal();
    cluster.lab.wait_for_links();
    wait_for_shares(&mut cluster, [0, 0, 100]);
    cluster.lab.reload(preferring(1));
    wait_for_shares(&mut cluster, [0, 100, 0]);
    cluster.assert_undisturbed();
}

/// Tests a link mode that uses all links. Each link must carry `of_three` percent of the messages, and `of_two` percent
/// after one of the three has failed.
fn shared_mode(mode: &str, of_three: u64, of_two: u64) {
    let config = config(&[0, 1, 2]).totem(&format!("link_mode: {mode}"));
    let Some(mut cluster) = Cluster::form(&[Evensong, Corosync], config) else { return };
    wait_for_shares(&mut cluster, [of_three; 3]);
    cluster.load();
    cluster.lab.cut_link(1, 0);
    cluster.wait_for_link([1, 2], 0, false);
    cluster.assert_undisturbed();
    wait_for_shares(&mut cluster, [0, of_two, of_two]);
}

#[test]
fn active_mode_sends_on_every_link() {
    shared_mode("active", 100, 100);
}

#[test]
fn round_robin_mode_alternates() {
    shared_mode("rr", 33, 50);
}

#[test]
fn the_last_of_eight_links_carries_the_ring() {
    let config = config(&[0, 1, 2, 3, 4, 5, 6, 7]).link_ipv6(3).link_ipv6(7).interface(5, "mcastport: 6000");
    let Some(mut cluster) = form_for_failover(&[Evensong, Corosync], config) else { return };
    cluster.load();
    (0..7).for_each(|link| cluster.lab.cut_link(1, link));
    (0..7).for_each(|link| cluster.wait_for_link([1, 2], link, false));
    cluster.progress(20);
    cluster.assert_undisturbed();
}

#[test]
fn a_reload_adds_and_removes_links() {
    let Some(mut cluster) = Cluster::form(&[Evensong, Corosync, Evensong], config(&[0, 1])) else { return };
    cluster.load();
    for links in [&[0, 1, 4][..], &[0, 4], &[4], &[1, 4]] {
        cluster.lab.reload(config(links));
        cluster.lab.wait_for_links();
        cluster.progress(10);
        let node = cluster.node(1);
        let (keys, sockets) = (node.tool("corosync-cmapctl -m stats stats.knet.node2."), node.shell("ss -uan"));
        let addresses = node.tool("corosync-cmapctl -g runtime.members.2.ip");
        for link in 0..8 {
            let present = [
                keys.contains(&format!(".link{link}.")),
                sockets.contains(&format!("10.88.{link}.1:")),
                addresses.contains(&format!("r({link}) ip(10.88.{link}.2) ")),
            ];
            assert_eq!(present, [links.contains(&link); 3], "link {link} of {links:?}");
        }
    }
    cluster.assert_undisturbed();
}

/// Users of corosync reported colliding link ports, and link numbers out of range that crashed the parser.
#[test]
fn colliding_ports_and_impossible_links() {
    let Some(lab) = lab(2, config(&[0, 1, 2]).interface(1, "mcastport: 5407")) else { return };
    let refusal = || {
        let done = lab.node(1).program(Evensong.path()).args(["-t", "--strict"]).run();
        assert_eq!(done.code(), Some(8), "{}", done.stderr);
        done.stderr
    };
    let text = refusal();
    assert!(text.contains("links 1 and 2 both use port 5407"), "{text}");
    for key in ["ring8_addr", "ring13_addr", "ring99999999999_addr", "ring-1_addr", "ringX_addr", "ring0_addr"] {
        lab.node(1).write("/etc/corosync/corosync.conf", config(&[0, 1]).text(2).replace("ring1_addr", key));
        let text = refusal();
        assert!(text.contains(key), "{text}");
    }
}

/// Users of corosync reported that one interface going down caused a busy loop and stopped both links.
#[test]
fn local_faults_of_one_link() {
    let Some(mut cluster) = Cluster::form(&[Evensong; 2], config(&[0, 1])) else { return };
    cluster.group.talk(&[0, 1], 10, 2000);
    let reject = "nft 'add table ip wall; add chain ip wall out { type filter hook output priority 0; }; \
                  add rule ip wall out oifname eth0 reject'";
    for (link, fault, repair) in [
        (0, "ip link set eth0 down", "ip link set eth0 up"),
        (1, "ip link set eth1 down", "ip link set eth1 up"),
        (0, "ip addr del 10.88.0.2/24 dev eth0", "ip addr add 10.88.0.2/24 dev eth0"),
        (0, "ip route del 10.88.0.0/24", "ip route add 10.88.0.0/24 dev eth0"),
        (0, reject, "nft delete table ip wall"),
    ] {
        let (began, before) = (Instant::now(), cluster.node(2).processor_time());
        cluster.node(2).shell(fault);
        cluster.wait_for_link([1, 2], link, false);
        cluster.progress(3);
        let used = cluster.node(2).processor_time() - before;
        assert!(used < began.elapsed() / 10, "{fault}: {used:?} of CPU in {:?}", began.elapsed());
        let shown = cluster.node(2).tool("corosync-cfgtool -s");
        assert!(shown.contains("1:\tdisconnected"), "{fault}: {shown}");
        cluster.node(2).shell(repair);
        cluster.wait_for_link([1, 2], link, true);
    }
    cluster.assert_undisturbed();
}

/// Users of corosync reported that a host stayed unreachable after its link had flapped.
#[test]
fn flapping_links_recover() {
    let config = Config::default().knet().token(800).links(&[0, 1]).totem("knet_pmtud_interval: 1");
    let Some(mut cluster) = Cluster::form(&[Evensong, Corosync, Evensong], config) else { return };
    let mut dice = Dice(seed(71));
    cluster.load();
    for links in [&[0][..], &[1], &[0, 1]].repeat(2) {
        links.iter().for_each(|link| cluster.lab.cut_link(1, *link));
        std::thread::sleep(Duration::from_millis(300 + dice.below(900) as u64));
        cluster.lab.heal();
        cluster.lab.wait_for_links();
        cluster.progress(5);
    }
    cluster.group.wait_for_members(&cluster.members);
    cluster.group.settle(&cluster.members);
    cluster.group.check_evensong_members();
}

/// Guards against a congested link staying in use beside an idle one.
#[test]
fn data_leaves_a_congested_link() {
    let config = config(&[0, 1]).interface(0, "knet_ping_interval: 250");
    let Some(mut cluster) = Cluster::form(&[Evensong, Corosync], config) else { return };
    cluster.group.talk(&[0, 1], 10, 1000);
    // Limit link 0 towards node 2 to 2 Mbit/s, with a queue of 100 kB (0.4 s at that rate). The thread below sends
    // 2.8 Mbit/s of other traffic, which fills that queue gradually.
    cluster.lab.switch_port(2).shape(2, 100);
    let socket = cluster.node(1).within(|| UdpSocket::bind((link_address(1, 0), 0))).expect("a socket");
    let (running, stopped) = std::sync::mpsc::channel::<()>();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            let (began, mut sent) = (Instant::now(), 0);
            while stopped.recv_timeout(Duration::from_millis(4)) == Err(RecvTimeoutError::Timeout) {
                while sent < began.elapsed().as_millis() / 4 {
                    socket.send_to(&[0; 1400], (link_address(2, 0), 9)).expect("a route to node 2");
                    sent += 1;
                }
            }
        });
        // Dropping the channel's sender ends that thread, also after a panic.
        let _running = running;
        cluster.node(1).wait_for_log("link: host: 2 link: 0 is slow (round trip ");
        cluster.node(1).wait_for_log("host: host: 2 (passive) best link: 1 (pri: 1)");
        let shown = cluster
            .node(1)
            .shell(&format!("{}/bin/evensong status; echo exit status $?", c_tests::stage::usr().display()));
        for words in
            ["! Link 0 between node1 and node2 is slow", "; traffic uses another link", " SLOW ", "exit status 3"]
        {
            assert!(shown.contains(words), "{shown}");
        }
        let sent = |cluster: &Cluster| [0, 1].map(|link| link_stat(cluster.node(1), 2, link, "tx_data_bytes"));
        let before = sent(&cluster);
        cluster.progress(10);
        let after = sent(&cluster);
        assert!(after[1] - before[1] > 5 * (after[0] - before[0]), "{before:?}, {after:?}");
    });
    cluster.assert_undisturbed();
}

#[test]
fn a_black_hole_lowers_the_path_mtu() {
    let Some(lab) = lab(2, config(&[0])) else { return };
    lab.disable_gso();
    lab.drop_above(2, 1200);
    let mut cluster = Cluster::start(lab, &[Evensong, Corosync]);
    cluster.load();
    cluster.progress(20);
    cluster.group.talk(&[0, 1], 5, 5000);
    cluster.wait_for_stat(1, 2, 0, "mtu", 1093);
    cluster.progress(2);
    cluster.assert_undisturbed();
}

/// The next periodic path MTU discovery is 30 s away, so the daemon must notice the black hole by other means.
#[test]
fn a_black_hole_appears_under_load() {
    let Some(mut cluster) = Cluster::form(&[Evensong; 2], config(&[0])) else { return };
    cluster.wait_for_stat(1, 2, 0, "mtu", 1397);
    cluster.lab.disable_gso();
    cluster.group.talk(&[0, 1], 10, 10_000);
    (1..=2).for_each(|node| cluster.lab.drop_above(node, 1200));
    cluster.progress(20);
    cluster.assert_undisturbed();
}

#[test]
fn the_mtu_follows_the_interface_and_knet_mtu() {
    let Some(lab) = c_tests::lab::Lab::with_mtu(2, 9000) else { return };
    lab.configure(config(&[0]));
    let mut cluster = Cluster::start(lab, &[Evensong; 2]);
    cluster.load();
    cluster.wait_for_stat(1, 2, 0, "mtu", 8885);
    cluster.progress(20);
    (1..=2).for_each(|node| _ = cluster.node(node).shell("ip link set eth0 mtu 1500"));
    cluster.progress(20);
    cluster.wait_for_stat(1, 2, 0, "mtu", 1397);
    cluster.lab.reload(config(&[0]).totem("knet_mtu: 1200"));
    cluster.wait_for_stat(1, 2, 0, "mtu", 1093);
    cluster.progress(20);
    cluster.assert_undisturbed();
}

#[test]
fn ip_dscp_marks_every_packet() {
    for (family, config) in [("ip", config(&[0])), ("ip6", config(&[0]).ipv6()), ("ip", Config::default())] {
        let Some(lab) = lab(2, config.totem("ip_dscp: 46")) else { return };
        let rule = |test| format!("add rule netdev lab loss udp dport 5405 {family} dscp {test} 46 counter\n");
        lab.rules(2, &(rule("==") + &rule("!=")));
        let mut cluster = Cluster::start(lab, &[Evensong; 2]);
        cluster.load();
        cluster.progress(17);
        let rules = cluster.node(2).shell("nft list chain netdev lab loss");
        // nft prints DSCP 46 as `ef`.
        assert!(rules.contains("!= ef counter packets 0 ") && rules.matches("packets 0 ").count() == 1, "{rules}");
    }
}
