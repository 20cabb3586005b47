//! Membership over knet: evensong and corosync nodes start, fail and replace each other.

use c_tests::lab::Config;
use c_tests::lab::Engine::{self, Corosync, Evensong};

use crate::cluster::{config, lab, link_stat, Cluster};

fn kills_and_restarts(engines: [Engine; 3]) {
    let config = Config::default().knet().crypto("aes256", "sha256").links(&[0, 1]).totem("token_coefficient: 0");
    let Some(mut cluster) = Cluster::form(&engines, config) else { return };
    cluster.load();
    for (number, engine) in (1..).zip(engines) {
        cluster.progress(10);
        cluster.node(number).kill();
        cluster.left(number);
        cluster.join(number, engine);
    }
    // Here `join` kills the running daemon and starts the next one at once. These restarts complete before a link times
    // out, so the peers still hold the old daemon's knet sequence numbers.
    for (number, engine) in (1..=2).zip(engines) {
        cluster.progress(10);
        cluster.members.retain(|member| cluster.group.node(*member) != number);
        cluster.join(number, engine);
    }
    cluster.progress(10);
    cluster.group.settle(&cluster.members);
    cluster.group.check();
}

#[test]
fn kills_and_restarts_beside_one_corosync() {
    kills_and_restarts([Evensong, Corosync, Evensong]);
}

#[test]
fn kills_and_restarts_beside_two_corosyncs() {
    kills_and_restarts([Corosync, Evensong, Corosync]);
}

#[test]
fn rolling_replacement_in_both_directions() {
    let Some(mut cluster) = Cluster::form(&[Corosync; 3], config(&[0, 1])) else { return };
    cluster.load();
    for engine in [Evensong, Corosync] {
        for number in 1..=3 {
            assert!(cluster.node(number).stop().0.success());
            cluster.left(number);
            let stayed = cluster.members.clone();
            cluster.join(number, engine);
            cluster.progress(10);
            for (one, other) in [(stayed[0], stayed[1]), (stayed[1], stayed[0])] {
                let other = cluster.group.stream(other).own;
                assert!(!cluster.group.stream(one).departures().contains(&other), "{}", cluster.lab.log_tails());
            }
            // Change the key during the replacement. The next daemon starts with the new key, so it can join only if
            // the running daemons really use that key.
            if number == 1 {
                cluster.rotate(config(&[0, 1]).key(1 + engine as u64));
                cluster.progress(10);
            }
        }
    }
    cluster.assert_undisturbed();
}

#[test]
fn a_reload_adds_and_removes_a_node() {
    let pair = config(&[0, 1]).members(&[1, 2]);
    let Some(lab) = lab(3, pair.clone()) else { return };
    let mut cluster = Cluster::start(lab, &[Evensong, Corosync]);
    cluster.lab.reload(config(&[0, 1]));
    cluster.join(3, Evensong);
    cluster.lab.wait_for_links();
    cluster.progress(10);
    assert!(link_stat(cluster.node(1), 3, 0, "rx_data_packets") > 0);
    cluster.node(3).stop();
    cluster.left(3);
    cluster.lab.reload(pair);
    let keys = || cluster.node(1).tool("corosync-cmapctl -m stats stats.knet.");
    cluster.lab.wait_until("node 3 has no statistics", || !keys().contains(".node3."));
    cluster.progress(10);
    cluster.assert_undisturbed();
}

/// Proxmox VE builds a cluster in this way: it starts one node, and adds the others by reloads.
#[test]
fn a_single_node_grows_into_a_cluster() {
    let Some(lab) = lab(2, config(&[0, 1]).members(&[1])) else { return };
    let mut cluster = Cluster::start(lab, &[Evensong]);
    cluster.lab.reload(config(&[0, 1]));
    cluster.join(2, Corosync);
    cluster.lab.wait_for_links();
    cluster.progress(10);
    cluster.assert_undisturbed();
}

/// Users of corosync reported failures when the daemon started before an address or a name existed. The test does not
/// cover a slow resolver.
#[test]
fn an_address_and_a_name_appear_after_the_start() {
    let Some(lab) = lab(3, config(&[0])) else { return };
    lab.node(2).shell("ip addr del 10.88.0.2/24 dev eth0");
    lab.node(3).write("/etc/corosync/corosync.conf", config(&[0]).text(3).replace("10.88.0.2", "late"));
    lab.node(3).write("/etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files\n");
    lab.node(1).start(Corosync);
    lab.start(&[2, 3], Evensong);
    lab.wait_for_ring(&[1, 3]);
    lab.node(3).shell("echo 10.88.0.2 late >> /etc/hosts");
    lab.wait_until("the name is resolved", || lab.node(3).shell("corosync-cfgtool -a 2; true").contains("10.88.0.2"));
    lab.node(2).shell("ip addr add 10.88.0.2/24 dev eth0");
    lab.wait_for_ring(&[1, 2, 3]);
}

/// The files in `configs/` run with their own timers, not the lab's. The test adds only logging and scheduling
/// settings.
#[test]
fn files_of_cluster_tools_start_and_join_corosync() {
    const LAB: &str = "logging {\n  to_stderr: yes\n  to_syslog: no\n}\nsystem {\n  sched_rr: no\n}\n";
    let start = |file: &str| {
        let lab = lab(2, config(&[0]))?;
        lab.nodes().iter().for_each(|node| node.write("/etc/corosync/corosync.conf", format!("{file}{LAB}")));
        lab.node(1).program(Evensong.path()).arg("-t").run().expect_success();
        lab.node(1).start(Evensong);
        lab.node(2).start(Corosync);
        Some(lab)
    };
    let files = [
        include_str!("configs/proxmox.conf"),
        include_str!("configs/pcs-default.conf"),
        include_str!("configs/no-transport.conf"),
        include_str!("configs/knet-qdevice.conf"),
        include_str!("configs/knet-old-interface.conf"),
    ];
    for lab in files.map(start).into_iter().flatten() {
        lab.wait_for_quorum(&[1, 2]);
    }
}
