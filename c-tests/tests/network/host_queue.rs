//! The sender's own host has a queue for each flow, so the token overtakes frames that are still waiting there. These
//! frames are not lost, and must not be retransmitted.

use c_tests::lab::Engine::{self, Corosync, Evensong};
use c_tests::lab::{address, Config};
use c_tests::stage;

use crate::Cluster;

const SIZE: usize = 20_000;
const MBIT: u32 = 30;

/// A ring of three. The nodelist has a fourth node, whose host does not exist. The packets for it stay in the senders'
/// sockets while the kernel tries to resolve its address, and the token must not wait for them.
fn cluster(engines: [Engine; 3], config: Config) -> Option<Cluster> {
    // A relayed frame is in the token's flow, and so cannot be overtaken.
    let config = config.section("evensong {\nrelay: no\n}");
    Cluster::form(&engines, config.token(3000).members(&[1, 2, 3, 4]))
}

fn destinations() -> Vec<String> {
    (1..=3).map(address).collect()
}

fn total(cluster: &Cluster, key: &str) -> u64 {
    cluster.lab.nodes().iter().map(|node| node.stat(key)).sum()
}

/// Sends a burst, and asserts that the retransmissions stay below the 2 % at which `evensong status` reports them.
#[track_caller]
fn assert_burst_is_sent_once(cluster: &mut Cluster, senders: &[usize], count: u64) {
    let before = total(cluster, "stats.srp.mcast_retx");
    cluster.burst(senders, count, SIZE);
    cluster.assert_undisturbed();
    let retransmitted = total(cluster, "stats.srp.mcast_retx") - before;
    let frames = senders.len() as u64 * count * SIZE as u64 / 1500;
    assert!(retransmitted * 50 < frames, "{retransmitted} retransmissions for {frames} frames\n{}", cluster.logs());
}

/// With udpu and knet, the token shares its flow with the successor's copy of the frames. It overtakes the other copies
/// by much only if that flow is served faster, so the second burst meets such a queue.
fn sends_each_frame_once(engines: [Engine; 3], config: Config) {
    let Some(mut cluster) = cluster(engines, config) else { return };
    let uplink = cluster.lab.uplink(1);
    uplink.shape_fairly(MBIT, &destinations());
    assert_burst_is_sent_once(&mut cluster, &[1], 50);
    uplink.unshape();
    uplink.shape_with_priority(MBIT, &address(2));
    assert_burst_is_sent_once(&mut cluster, &[1], 50);
}

#[test]
fn udp_sends_each_frame_once() {
    sends_each_frame_once([Evensong; 3], Config::default().transport("udp"));
}

#[test]
fn udpu_sends_each_frame_once() {
    sends_each_frame_once([Evensong; 3], Config::default().transport("udpu"));
}

#[test]
fn knet_sends_each_frame_once() {
    sends_each_frame_once([Evensong; 3], Config::default().knet().crypto("aes256", "sha256"));
}

/// Corosync only receives, because its own token overtakes its frames too.
#[test]
fn corosync_need_not_request_queued_frames() {
    sends_each_frame_once([Evensong, Evensong, Corosync], Config::default().transport("udp"));
}

#[test]
fn several_senders_send_each_frame_once() {
    let Some(mut cluster) = cluster([Evensong; 3], Config::default().transport("udp")) else { return };
    for node in cluster.nodes() {
        cluster.lab.uplink(node).shape_fairly(MBIT, &destinations());
    }
    assert_burst_is_sent_once(&mut cluster, &[1, 2, 3], 100);
}

#[test]
fn status_does_not_blame_the_network() {
    let Some(mut cluster) = cluster([Evensong; 3], Config::default().transport("udp")) else { return };
    cluster.lab.uplink(1).shape_fairly(10, &destinations());
    // The diagnosis counts retransmit requests over 3 s, and each burst takes 1 s.
    for _ in 0..5 {
        cluster.burst(&[1], 60, SIZE);
        let status = cluster.lab.node(2).program(stage::usr().join("bin/evensong")).args(["status", "--json"]).run();
        let shown: serde_json::Value = serde_json::from_str(&status.stdout).expect("JSON");
        let problems = shown["problems"].as_array().expect("a list");
        assert!(problems.iter().all(|problem| problem["kind"] != "retransmits"), "{problems:#?}");
    }
}
