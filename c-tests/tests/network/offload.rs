//! Tests that a sender turns segmentation offload off if a network path silently drops its GSO batches.
//!
//! veth passes a batch on without segmenting it, so a size limit of 1514 bytes, just above the MTU, drops only batches.

use c_tests::lab::Engine::{self, Corosync, Evensong};
use c_tests::lab::{address, Config, Lab};

use crate::Cluster;

const SWITCHED_OFF: &str = "segmentation offload is off";

fn config() -> Config {
    Config::default().token(3000)
}

fn drop_batches(lab: &Lab, from: usize, to: usize) {
    lab.rules(to, &format!("add rule netdev lab loss ip saddr {} meta length gt 1514 drop\n", address(from)));
}

/// `faulty` lists the nodes whose batches are dropped. All nodes send bursts until those nodes have switched offload
/// off, and then one more burst. No other node may switch it off.
fn assert_fallback(cluster: &mut Cluster, faulty: &[usize]) {
    let nodes = cluster.nodes();
    let switched_off = |cluster: &Cluster| -> Vec<usize> {
        nodes.iter().copied().filter(|node| cluster.lab.node(*node).log().contains(SWITCHED_OFF)).collect()
    };
    cluster.wait_until("offload to be switched off", |cluster| {
        cluster.burst(&nodes, 5, 10_000);
        switched_off(cluster).len() >= faulty.len()
    });
    cluster.burst(&nodes, 20, 10_000);
    cluster.assert_undisturbed();
    assert_eq!(switched_off(cluster), faulty, "{}", cluster.logs());
}

fn from_the_start(engines: [Engine; 3], config: Config) {
    if !engines.iter().all(|engine| engine.is_available()) {
        return;
    }
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config);
    (1..=3).for_each(|node| lab.drop_above(node, 1514));
    lab.form(&engines);
    let faulty: Vec<usize> = (1..=3).filter(|node| engines[node - 1] == Evensong).collect();
    assert_fallback(&mut Cluster::join(lab), &faulty);
}

/// In a running ring, the `receivers` begin to lose node 1's batches.
fn later(config: Config, receivers: &[usize]) {
    let Some(mut cluster) = Cluster::form(&[Evensong; 3], config) else { return };
    cluster.burst(&[1], 50, 10_000);
    assert!(!cluster.logs().contains(SWITCHED_OFF), "{}", cluster.logs());
    receivers.iter().for_each(|node| drop_batches(&cluster.lab, 1, *node));
    assert_fallback(&mut cluster, &[1]);
}

#[test]
fn all_nodes_fall_back_with_udpu() {
    from_the_start([Evensong; 3], config());
}

#[test]
fn all_nodes_fall_back_with_multicast() {
    from_the_start([Evensong; 3], config().transport("udp"));
}

#[test]
fn knet_nodes_fall_back_beside_corosync() {
    from_the_start([Corosync, Evensong, Evensong], config().knet().crypto("aes256", "sha256"));
}

#[test]
fn a_node_with_send_workers_falls_back_in_a_running_ring() {
    later(config().knet().crypto("aes256", "sha256").totem("threads: 2"), &[2, 3]);
}

/// Only node 2 loses batches. Node 3 gets the token next and serves node 2's retransmit requests, so the sender,
/// node 1, never finds those requests in the token.
#[test]
fn a_node_falls_back_when_one_path_begins_to_drop_batches() {
    later(config(), &[2]);
}

/// Early Linux 7.0 kernels damage only the batches that have no short last segment, which are about this many.
#[test]
fn a_path_that_loses_27_percent_of_the_batches_gets_single_datagrams() {
    let Some(mut cluster) = Cluster::form(&[Evensong; 2], config()) else { return };
    cluster.lab.rules(2, "add rule netdev lab loss meta length gt 1514 numgen random mod 100 < 27 drop\n");
    let is_off = |cluster: &Cluster| cluster.lab.node(1).log().contains(SWITCHED_OFF);
    for _ in 0..400 {
        if is_off(&cluster) {
            return cluster.assert_undisturbed();
        }
        cluster.burst(&[1], 2, 10_000);
    }
    panic!("offload is still on\n{}", cluster.logs());
}
