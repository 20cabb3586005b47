//! Congestion control: the ring's window shrinks to what switch queues and socket buffers can hold, so few packets are
//! dropped.

use c_tests::compile::{compile_as, source};
use c_tests::lab::Engine::{self, Corosync, Evensong};
use c_tests::lab::{Config, Lab, LinkStats, Node, SHALLOW_QUEUE};

use crate::Cluster;

/// The largest share of packets that a switch port may drop, in percent.
const DROPPED_MAX: f64 = 10.0;

/// Sends a burst through shaped switch ports, and returns the ports' counters.
fn send_through_switch(
    mut cluster: Cluster,
    (mbit, queue_kb): (u32, u32),
    senders: &[usize],
    count: u64,
    size: usize,
) -> Vec<LinkStats> {
    cluster.lab.disable_gso();
    let ports: Vec<_> = cluster.nodes().iter().map(|node| cluster.lab.switch_port(*node)).collect();
    ports.iter().for_each(|port| port.shape(mbit, queue_kb));
    cluster.burst(senders, count, size);
    cluster.assert_undisturbed();
    ports.iter().map(|port| port.stats()).collect()
}

#[track_caller]
fn assert_few_drops(ports: &[LinkStats]) {
    assert!(ports.iter().all(|port| port.sent > 0 && port.dropped_percent() < DROPPED_MAX), "{ports:?}");
}

fn behind_a_switch(engines: &[Engine], port: (u32, u32), senders: &[usize], count: u64, size: usize) {
    let Some(cluster) = Cluster::form(engines, Config::default().token(3000)) else { return };
    assert_few_drops(&send_through_switch(cluster, port, senders, count, size));
}

#[test]
fn one_sender_loses_few_packets() {
    behind_a_switch(&[Evensong; 3], (100, SHALLOW_QUEUE), &[1], 250, 60_000);
}

#[test]
fn four_senders_on_slower_ports_lose_few_packets() {
    behind_a_switch(&[Evensong; 4], (30, SHALLOW_QUEUE), &[1, 2, 3, 4], 150, 8000);
}

/// Corosync, on node 1, is one of the senders.
#[test]
fn few_packets_are_lost_when_corosync_sends_too() {
    // Over knet, a few hundred packets are dropped until the window has adapted to the queue size. The burst is long
    // enough that these do not decide the result.
    let send = |cluster| send_through_switch(cluster, (100, SHALLOW_QUEUE), &[1, 2], 240, 60_000);
    let (engines, config) = ([Corosync, Evensong, Evensong], Config::default().token(3000));
    let Some(cluster) = Cluster::form(&engines, config.clone()) else { return };
    let ports = send(cluster);
    // `is_rerun` is true when the test is repeated over encrypted knet.
    if !c_tests::lab::is_rerun() {
        return assert_few_drops(&ports);
    }
    // Over knet, corosync sends eight times the queue size in one token visit. The drops at the ports that carry its
    // data then depend on how much CPU corosync gets. So only the port towards corosync is checked here. All ports are
    // then checked in a second ring, in which corosync sends less per visit.
    assert_few_drops(&ports[..1]);
    let lab = Lab::new(3).expect("the same lab as before");
    lab.configure(config.clone());
    lab.configure_node(1, &config.knet().crypto("aes256", "sha256").totem("max_messages: 1"));
    lab.form(&engines);
    assert_few_drops(&send(Cluster::join(lab)));
}

/// Corosync, on node 1, only receives.
#[test]
fn few_packets_are_lost_when_corosync_receives() {
    behind_a_switch(&[Corosync, Evensong, Evensong], (100, SHALLOW_QUEUE), &[2, 3], 240, 60_000);
}

#[test]
fn small_messages_lose_few_packets() {
    behind_a_switch(&[Evensong; 3], (100, 256), &[1], 15_000, 1000);
}

/// One of the kernel's UDP counters on a node.
fn udp_counter(node: &Node, name: &str) -> u64 {
    let text = node.shell("grep ^Udp: /proc/net/snmp");
    let (names, values) = text.split_once('\n').expect("two lines");
    let found = names.split_whitespace().zip(values.split_whitespace()).find(|(key, _)| *key == name);
    found.expect("the counter").1.parse().expect("a number")
}

/// Only the receivers' buffers are capped, so the sender cannot infer that limit from its own buffer.
#[test]
fn capped_socket_buffers_rarely_overflow() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(Config::default().token(3000));
    lab.disable_gso();
    let shim = compile_as(&source("lab/small_buffers.c"), "preload", |cc| _ = cc.args(["-shared", "-fPIC", "-ldl"]));
    lab.node(1).start(Evensong);
    for node in &lab.nodes()[1..] {
        node.launch_program(Evensong, node.program(Evensong.path()).env("LD_PRELOAD", &shim));
        node.ready();
    }
    let mut cluster = Cluster::join(lab);
    cluster.burst(&[1], 40_000, 1000);
    cluster.assert_undisturbed();
    for node in &cluster.lab.nodes()[1..] {
        let (dropped, received) = (udp_counter(node, "RcvbufErrors"), udp_counter(node, "InDatagrams"));
        assert!(dropped * 100 < received, "node {}: {dropped} dropped, {received} received", node.number());
        assert!(node.log().contains("rmem_max"), "{}", node.log());
    }
    assert!(!cluster.lab.node(1).log().contains("rmem_max"), "{}", cluster.logs());
}
