//! A stall of message delivery shows in `evensong status` and in the log, and disappears when its cause is repaired.
//! The test binary `diagnosis` covers the other faults.

use std::time::{Duration, Instant};

use c_tests::compile::source;
use c_tests::lab::Engine::{Corosync, Evensong};
use c_tests::lab::{Config, Group, Lab};
use c_tests::{compile, stage, Against, Finished};

const TIMEOUT: Duration = Duration::from_secs(40);

fn config(transport: &str) -> Config {
    let config = Config::default().totem("token_coefficient: 0");
    if transport == "knet" {
        config.knet().links(&[0, 1])
    } else {
        config.transport(transport)
    }
}

fn status(lab: &Lab, node: usize) -> Finished {
    lab.node(node).program(stage::usr().join("bin/evensong")).arg("status").timeout(TIMEOUT).run()
}

#[track_caller]
fn await_status(lab: &Lab, node: usize, what: &str, holds: impl Fn(&Finished) -> bool) -> Finished {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let shown = status(lab, node);
        if holds(&shown) {
            return shown;
        }
        assert!(Instant::now() < deadline, "expected {what}:\n{}{}\n{}", shown.stdout, shown.stderr, lab.log_tails());
    }
}

#[track_caller]
fn await_problem(lab: &Lab, node: usize, phrase: &str) {
    let shown = await_status(lab, node, phrase, |shown| shown.stdout.contains(phrase));
    assert!(matches!(shown.code(), Some(2 | 3)) && !shown.stdout.contains("healthy"), "{shown:?}");
}

/// Waits until status lists no problem, except reports of past pauses and unstable membership, which a loaded machine
/// also causes.
#[track_caller]
fn await_recovery(lab: &Lab) {
    await_status(lab, 1, "recovery", |shown| {
        let mut problems = shown.stdout.lines().filter(|line| line.trim_start().starts_with('!'));
        let past = problems.all(|line| line.contains("was not scheduled") || line.contains("is unstable"));
        shown.code() == Some(0) || (shown.code() == Some(3) && past)
    });
}

/// Node 3 drops all incoming unicast packets, so it receives join messages but no token. With corosync's membership
/// algorithm (`fast_membership: no`), no ring can form until the test removes that rule with `loss(3, 0)`.
#[test]
fn a_stall_shows_in_the_status_and_the_log() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config("udp").section("evensong {\nfast_membership: no\n}"));
    lab.form(&[Evensong; 3]);
    lab.rules(3, "add rule netdev lab loss ip daddr 10.88.0.3 drop\n");
    await_problem(&lab, 1, "Cluster lab: stalled");
    lab.node(1).wait_for_log("Message delivery stalled");
    lab.loss(3, 0);
    await_recovery(&lab);
}

#[test]
fn a_member_that_gets_only_the_token_is_named() {
    let Some(lab) = Lab::new(3) else { return };
    // The long timeout keeps node 3 in the ring, so that only the stalled delivery reveals the fault.
    lab.configure(config("udpu").section("evensong {\nfailure_timeout_ms: 60000\n}"));
    lab.disable_gso();
    lab.form(&[Evensong; 3]);
    let mut group = Group::join(&lab, "talk", &[1, 2]);
    group.talk(&[0], 50, 3000);
    lab.drop_above(3, 1000);
    await_problem(&lab, 1, "Node 3 receives the token but not the data");
    await_problem(&lab, 1, " s left)");
    lab.node(1).wait_for_log("totem.netmtu");
    lab.loss(3, 0);
    await_recovery(&lab);
}

#[test]
fn a_member_that_has_left_for_lack_of_data_is_never_called_silent() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config("udpu"));
    lab.disable_gso();
    lab.form(&[Evensong; 3]);
    let mut group = Group::join(&lab, "talk", &[1, 2]);
    group.talk(&[0], 50, 3000);
    lab.drop_above(3, 1000);
    let shown = await_status(&lab, 1, "a ring of two", |shown| shown.stdout.contains("2 of 3 nodes"));
    assert!(shown.stdout.contains("but data did not") && !shown.stdout.contains("contact was lost"), "{shown:?}");
}

/// corosync sends nothing that large on an idle ring, and so keeps the node.
#[test]
fn the_report_of_a_fault_passes_a_path_that_drops_larger_packets() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config("udpu").token(3000));
    lab.disable_gso();
    lab.form(&[Evensong; 3]);
    await_recovery(&lab);
    lab.drop_above(3, 576);
    lab.node(2).pause();
    std::thread::sleep(Duration::from_secs(3));
    lab.node(2).resume();
    await_problem(&lab, 3, "The daemon on node2 was not scheduled");
    assert!(!lab.node(1).log().contains("Members left"), "{}", lab.log_tails());
}

#[test]
fn a_ring_that_has_just_stopped_is_not_healthy() {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(config("udpu").token(4000));
    lab.form(&[Evensong; 2]);
    await_recovery(&lab);
    lab.node(2).pause();
    let shown = status(&lab, 1);
    assert_eq!(shown.code(), Some(3), "{shown:?}");
}

#[test]
fn stuck_synchronization_names_what_it_waits_for() {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(config("udpu").section(
        "quorum {\n  provider: corosync_votequorum\n  device {\n    model: net\n    votes: 1\n    \
         timeout: 100000\n    sync_timeout: 100000\n  }\n}",
    ));
    lab.form(&[Evensong]);
    let device = lab.node(1).client(compile(&source("lab/silent_device.c"), Against::Staged));
    device.run().expect_success();
    lab.node(2).launch(Evensong);
    for (node, cause) in [(1, "is waiting for the quorum device"), (2, "synchronization is waiting for node 1")] {
        lab.node(node).wait_for_log(cause);
        await_problem(&lab, node, cause);
    }
    // Each run of the device program calls `votequorum_qdevice_poll` once, and synchronization is waiting for that
    // call.
    device.run().expect_success();
    lab.node(2).wait_for_log("Message delivery resumed");
}

/// A stray node sends to the cluster although the cluster's nodelist lacks it, or lists it with another id. Guards
/// against such a node freezing a multicast cluster that still reports itself healthy.
#[test]
fn a_stray_node_does_not_disturb_a_cluster() {
    let udp = || config("udp").token(3000);
    let open = || udp().totem("block_unlisted_ips: no");
    let second_pair = |config: Config| config.members(&[3, 4]).id(3, 1).id(4, 2);
    let udpu = || udp().transport("udpu").members(&[1, 2, 3]);
    // Each case is the configuration of nodes 1 and 2, the configuration of the stray nodes, and the stray nodes'
    // numbers in the lab.
    for (cluster, stray, strays) in [
        (udp().members(&[1, 2]), udp().members(&[1, 2, 3]), &[3][..]),
        (udp().members(&[1, 2]), second_pair(udp()), &[3, 4]),
        (open().transport("udpu").members(&[1, 2]), open().transport("udpu").members(&[1, 2, 3]), &[3]),
        (open().members(&[1, 2]), second_pair(udp()), &[3, 4]),
        (udpu(), udpu().id(3, 7), &[3]),
        (udpu().knet(), udpu().knet().id(3, 7), &[3]),
    ] {
        let Some(lab) = Lab::new(4) else { return };
        lab.configure(cluster);
        strays.iter().for_each(|node| lab.configure_node(*node, &stray));
        let ring = lab.form(&[Evensong; 2]);
        let mut group = Group::join(&lab, "talk", &[1, 2]);
        lab.start(strays, Evensong);
        let rejected = "Packet rejected from 10.88.0.3";
        lab.node(1).wait_for_log(rejected);
        group.talk(&[0, 1], 100, 100);
        group.wait_for_messages(&[0, 1], 100);
        assert_eq!(lab.wait_for_ring(&[1, 2]), ring, "{}", lab.log_tails());
        assert_eq!(lab.node(1).log().matches(rejected).count(), 1, "{}", lab.log_tails());
    }
}

#[test]
fn a_blocked_group_shows_on_an_uninvolved_node() {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(config("udpu").section("evensong {\n  reader_backlog_soft: 2M\n  reader_timeout_ms: 600000\n}"));
    lab.form(&[Evensong; 2]);
    let mut sender = Group::join(&lab, "held", &[2]);
    let mut reader = lab.node(2).client(compile(&source("lab/flow.c"), Against::Staged)).args(["held", "0"]).spawn();
    for command in ["stall", "join"] {
        reader.say(command);
        reader.line().expect("an answer");
    }
    sender.talk(&[0], 100, 200_000);
    await_problem(&lab, 1, "Group held is blocked: process ");
    assert!(lab.node(1).wait_for_log("Group held is blocked").contains(" on node 2 "));
    drop((reader, sender));
    lab.node(1).wait_for_log("No group is blocked any more");
    await_recovery(&lab);
}

/// The daemon rejects packets from addresses that are not in the nodelist. That relies on corosync sending multicasts
/// from its address in the nodelist, even if that is not the primary address of the interface.
#[test]
fn corosync_on_a_host_with_several_addresses_is_no_stray() {
    if !Corosync.is_available() {
        return;
    }
    for config in
        [config("udp"), config("udp").interface(0, "broadcast: yes"), config("udp").ipv6().totem("ip_version: ipv6")]
    {
        let Some(lab) = Lab::new(2) else { return };
        lab.node(2).shell(
            "ip -4 address flush eth0 && ip address add 10.88.0.102/24 broadcast + dev eth0 && \
             ip address add 10.88.0.2/24 broadcast + dev eth0 && ip address add fd88::102/64 dev eth0 nodad",
        );
        lab.configure(config);
        lab.form(&[Evensong, Corosync]);
    }
}
