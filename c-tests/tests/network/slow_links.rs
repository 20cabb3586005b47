//! On slow links the token queues behind the data. Load alone must still never break the ring.

use c_tests::lab::Engine::{self, Corosync, Evensong};
use c_tests::lab::{Config, DEEP_QUEUE};

use crate::Cluster;

/// A ring with a token timeout of 1.5 s for any number of nodes. The burst that each test sends takes longer than that
/// to arrive.
fn cluster(engines: &[Engine], transport: &str) -> Option<Cluster> {
    Cluster::form(engines, Config::default().transport(transport).token(1500).totem("token_coefficient: 0"))
}

fn shape(cluster: &Cluster, mbit: u32, queue_kb: u32) {
    cluster.nodes().iter().for_each(|node| cluster.lab.uplink(*node).shape(mbit, queue_kb));
}

fn all_send(engines: &[Engine], transport: &str, (mbit, queue_kb): (u32, u32), count: u64, size: usize) {
    let Some(mut cluster) = cluster(engines, transport) else { return };
    shape(&cluster, mbit, queue_kb);
    cluster.burst(&cluster.nodes(), count, size);
    cluster.assert_undisturbed();
}

#[test]
fn five_nodes_send_one_megabyte_each() {
    all_send(&[Evensong; 5], "udpu", (30, DEEP_QUEUE), 1, 1_000_000);
}

#[test]
fn a_multicast_ring_survives_a_burst_on_two_megabits() {
    all_send(&[Evensong; 2], "udp", (2, DEEP_QUEUE), 6, 50_000);
}

#[test]
fn a_ring_with_corosync_survives_a_burst() {
    all_send(&[Evensong, Corosync, Evensong], "udpu", (10, DEEP_QUEUE), 2, 200_000);
}

#[test]
fn three_nodes_send_small_messages() {
    all_send(&[Evensong; 3], "udpu", (10, 1500), 700, 1000);
}

/// The window has grown on a fast link. The link then slows down so much that the data of one token visit takes several
/// token timeouts to drain. The ring must survive that, because the other nodes wait for the failure timeout (15 s
/// here), and not for the token timeout.
#[test]
fn a_link_suddenly_gets_slower() {
    let config = Config::default().transport("udpu").token(1500).totem("token_coefficient: 0");
    let config = config.section("evensong {\nfailure_timeout_ms: 15000\n}");
    let Some(mut cluster) = Cluster::form(&[Evensong; 3], config) else { return };
    cluster.burst(&[1], 500, 100_000);
    shape(&cluster, 2, DEEP_QUEUE);
    cluster.burst(&[1], 1, 1_000_000);
    cluster.assert_undisturbed();
}
