//! Paths that silently drop full-size packets. They must not cause endless membership changes or high CPU load.

use std::time::{Duration, Instant};

use c_tests::lab::Engine::{self, Corosync, Evensong};
use c_tests::lab::{Config, Node};

use crate::Cluster;

/// How long the daemons are watched after the first ring has failed.
const WATCH: Duration = Duration::from_secs(4);

fn config(transport: &str) -> Config {
    Config::default().transport(transport).totem("token_coefficient: 0").totem("fail_recv_const: 250")
}

/// Node 1 sends large messages while the `victims` lose packets above `mtu`. Waits for the first ring to fail and then
/// for [`WATCH`]. Returns the highest number of failed rings that any node has logged. Each failure is a log line with
/// `FAILED TO `, such as `FAILED TO RECEIVE`.
fn drop_large_packets(cluster: &mut Cluster, victims: &[usize], mtu: u32) -> usize {
    cluster.lab.disable_gso();
    victims.iter().for_each(|node| cluster.lab.drop_above(*node, mtu));
    cluster.group.talk(&[0], 20, 10_000);
    cluster.wait_until("a node to leave", |cluster| cluster.logs().contains("FAILED TO "));
    std::thread::sleep(WATCH);
    cluster.lab.nodes().iter().map(|node| node.log().matches("FAILED TO ").count()).max().unwrap_or(0)
}

/// Tests an MTU black hole, and the recovery once the path heals.
///
/// The black hole breaks the first ring. If all nodes run evensong, they test the path with full-size frames, and do
/// not merge again while it drops them. If a node runs corosync, the ring merges again and fails each time. The test
/// allows two failed rings. For a mixed ring, it adds the number that fail in a reference run with corosync alone.
fn black_hole(engines: &[Engine], transport: &str, victims: &[usize], mtu: u32) {
    let mut most_failures = 2;
    if engines.contains(&Corosync) {
        let Some(mut reference) = Cluster::form(&vec![Corosync; engines.len()], config(transport)) else { return };
        most_failures += drop_large_packets(&mut reference, victims, mtu);
    }
    let Some(mut cluster) = Cluster::form(engines, config(transport)) else { return };
    let cpu = |node: &Node| node.processor_time().as_secs_f64();
    let (began, before) = (Instant::now(), cluster.lab.nodes().iter().map(cpu).collect::<Vec<_>>());
    let failures = drop_large_packets(&mut cluster, victims, mtu);

    let logs = cluster.logs();
    println!("{failures} rings have failed, of {most_failures} allowed");
    assert!(failures <= most_failures, "{failures} rings have failed, of {most_failures} allowed\n{logs}");
    for (node, before) in cluster.lab.nodes().iter().zip(before) {
        if node.engine() == Some(Evensong) {
            let share = (cpu(node) - before) / began.elapsed().as_secs_f64();
            assert!(share < 0.2, "node {} used {share:.2} of a core", node.number());
            let explains = |line: &str| line.contains("Small packets") && line.contains("totem.netmtu");
            assert!(node.log().lines().any(explains), "node {} names no cause\n{logs}", node.number());
        }
    }

    // A loss of 0 also removes the size limit.
    victims.iter().for_each(|node| cluster.lab.loss(*node, 0));
    let members: Vec<usize> = (0..engines.len()).collect();
    cluster.group.wait_for_members(&members);
    let received = cluster.group.stream(1).count();
    cluster.group.wait_for_messages(&[1], received + 3);
    cluster.group.settle(&members);
    cluster.group.check_evensong_members();
}

#[test]
fn two_nodes_recover_from_a_black_hole() {
    black_hole(&[Evensong; 2], "udpu", &[1, 2], 1400);
}

#[test]
fn three_nodes_with_multicast_recover_from_a_black_hole() {
    black_hole(&[Evensong; 3], "udp", &[1, 2, 3], 1280);
}

#[test]
fn a_ring_recovers_from_a_black_hole_for_packets_from_corosync() {
    black_hole(&[Corosync, Evensong, Evensong], "udpu", &[2], 1400);
}

#[test]
fn a_ring_recovers_from_a_black_hole_towards_corosync() {
    black_hole(&[Evensong, Corosync], "udpu", &[1, 2], 1400);
}

/// The high `fail_recv_const` keeps every node in the ring although retransmissions never arrive. The daemons must then
/// slow the token down, or they would use a whole CPU.
#[test]
fn the_token_does_not_spin_and_the_same_ring_recovers() {
    let config = Config::default().token(3000).totem("fail_recv_const: 1000000000");
    let Some(mut cluster) = Cluster::form(&[Evensong; 2], config) else { return };
    cluster.lab.disable_gso();
    cluster.lab.drop_above(2, 1400);
    cluster.group.talk(&[0], 200, 10_000);
    cluster.lab.node(1).wait_for_log("totem.netmtu");
    for node in cluster.lab.nodes() {
        let (began, before) = (Instant::now(), node.processor_time());
        std::thread::sleep(Duration::from_secs(1));
        let used = node.processor_time() - before;
        assert!(used < began.elapsed() / 5, "node {} used {used:?} in a second", node.number());
    }
    cluster.lab.loss(2, 0);
    cluster.group.settle(&[0, 1]);
    cluster.group.check();
    assert_eq!(cluster.lab.wait_for_ring(&[1, 2]), cluster.ring);
}

#[test]
fn a_lower_netmtu_is_the_remedy() {
    let Some(mut cluster) = Cluster::form(&[Evensong; 2], Config::default().token(3000).totem("netmtu: 1400")) else {
        return;
    };
    cluster.lab.disable_gso();
    (1..=2).for_each(|node| cluster.lab.drop_above(node, 1400));
    cluster.burst(&[1, 2], 50, 10_000);
    cluster.assert_undisturbed();
}

#[test]
fn random_loss_is_not_blamed_on_the_mtu() {
    let Some(mut cluster) = Cluster::form(&[Evensong; 3], Config::default().token(10_000)) else { return };
    cluster.lab.disable_gso();
    (1..=3).for_each(|node| cluster.lab.loss(node, 15));
    cluster.burst(&[1, 2], 100, 10_000);
    assert!(cluster.logs().contains("Retransmit List"), "{}", cluster.logs());
    cluster.assert_undisturbed();
}
