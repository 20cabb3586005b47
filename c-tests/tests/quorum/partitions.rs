//! Quorum when nodes start apart, cannot all reach each other, or have been removed from the nodelist. Each test covers
//! a fault that corosync's users have reported.

use std::time::Duration;

use c_tests::lab::{Engine, Group, Lab};
use c_tests::stage;

use crate::{config, view};

/// The output of one of evensong's commands on a node, with all whitespace collapsed to single spaces.
fn shown(lab: &Lab, number: usize, line: &str) -> String {
    let text = lab.node(number).shell(&format!("{}/sbin/{line}", stage::usr().display()));
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// In the report, both halves were quorate after a restart.
#[test]
fn the_nodes_of_a_cluster_shrunk_to_two_wait_for_each_other_at_the_start() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config(""));
    lab.form(&[Engine::Evensong; 3]);
    assert!(lab.node(3).stop().0.success());
    lab.wait_for_ring(&[1, 2]);
    lab.configure(config("  two_node: 1").members(&[1, 2]));
    shown(&lab, 1, "corosync-cfgtool -R");
    for number in [1, 2] {
        let status = shown(&lab, number, "corosync-quorumtool -s");
        assert!(status.contains("Flags: 2Node Quorate WaitForAll"), "{status}");
    }
    [1, 2].iter().for_each(|number| assert!(lab.node(*number).stop().0.success()));
    lab.split(&[&[1], &[2]]);
    for number in [1, 2] {
        lab.node(number).restart();
        assert!(view(&lab, &[number]).starts_with("quorate 0"), "node {number} must not be quorate alone");
    }
    lab.heal();
    assert!(view(&lab, &[1, 2]).starts_with("quorate 1"));
}

/// In the report, a partition while a node rejoined left both nodes active.
#[test]
fn a_node_that_has_not_seen_the_other_since_its_start_has_no_quorum() {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(config("  two_node: 1").short_timeouts());
    lab.form(&[Engine::Evensong; 2]);
    lab.wait_for_quorum(&[1, 2]);
    for delay in [0, 5, 10, 20, 50, 100, 500, 2000] {
        lab.node(2).kill();
        lab.node(2).launch(Engine::Evensong);
        std::thread::sleep(Duration::from_millis(delay));
        lab.split(&[&[1], &[2]]);
        lab.node(2).ready();
        let state = view(&lab, &[2]);
        let log = lab.node(2).log();
        assert_eq!(
            state.starts_with("quorate 1"),
            log.contains("Members[2]: 1 2"),
            "cut after {delay} ms: {state}\n{log}"
        );
        // libquorum's verdict must match libvotequorum's flags; 0x7 is two_node, quorate and wait_for_all.
        assert_eq!(state.starts_with("quorate 1"), state.contains("flags 0x7"), "the libraries disagree: {state}");
        let state = view(&lab, &[1]);
        let log = lab.node(1).log();
        assert!(state.starts_with("quorate 1"), "node 1 has seen node 2, so it must stay quorate: {state}\n{log}");
        lab.heal();
        lab.wait_for_ring(&[1, 2]);
    }
}

/// In the report, partial connectivity made the ring form and break endlessly.
#[test]
fn a_majority_keeps_quorum_when_one_pair_has_no_connectivity() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config("").short_timeouts());
    lab.form(&[Engine::Evensong; 3]);
    let changes = || lab.node(2).log().matches("A new membership").count();
    let before = changes();
    lab.cut(1, 3);
    let majority = [[1, 2], [2, 3]];
    let short = Duration::from_secs(3);
    let found = (0..5).find_map(|_| majority.iter().find(|pair| lab.ring_within(&pair[..], short).is_ok()));
    let pair = found.unwrap_or_else(|| panic!("no majority ring is stable:\n{}", lab.node(2).log()));
    let other = if pair[0] == 1 { 3 } else { 1 };
    assert!(view(&lab, pair).starts_with("quorate 1"));
    assert!(view(&lab, &[other]).starts_with("quorate 0"));
    let ring = lab.wait_for_ring(pair);
    std::thread::sleep(short * 2);
    assert_eq!(lab.wait_for_ring(pair), ring, "the ring is not stable");
    assert!(changes() - before <= 3, "{}", lab.node(2).log());
    let unreachable = format!("No two-way connectivity with node {};", 4 - other);
    assert!(lab.node(other).log().contains(&unreachable), "{}", lab.node(other).log());
    lab.heal();
    assert!(view(&lab, &[1, 2, 3]).starts_with("quorate 1"));
}

/// A node that was removed from the nodelist restarts with its old configuration file. The other nodes accept packets
/// from unlisted addresses, but they do not accept its node id.
#[test]
fn a_removed_node_that_is_not_blocked_causes_at_most_three_changes_and_no_quorum_loss() {
    let Some(lab) = Lab::new(4) else { return };
    let open = || config("").short_timeouts().totem("block_unlisted_ips: no");
    let old = open().text(4);
    lab.configure(open().members(&[1, 2, 3]));
    lab.node(4).write("/etc/corosync/corosync.conf", old);
    lab.start(&[1, 2, 3], Engine::Evensong);
    lab.wait_for_ring(&[1, 2, 3]);
    let mut group = Group::join(&lab, "talk", &[1, 2, 3]);
    group.talk(&[0, 1, 2], 300, 0);
    let changes = || lab.node(1).log().matches("A new membership").count();
    let before = changes();
    lab.node(4).start(Engine::Evensong);
    assert!(view(&lab, &[4]).starts_with("quorate 0"));
    // Node 4 keeps trying to merge with the others during this time.
    std::thread::sleep(Duration::from_secs(10));
    let ring = lab.wait_for_ring(&[1, 2, 3]);
    let count = group.stream(0).count();
    group.wait_for_messages(&[0, 1, 2], count + 1000);
    assert_eq!(lab.wait_for_ring(&[1, 2, 3]), ring, "the ring is not stable");
    assert!(changes() - before <= 3, "{}", lab.node(1).log());
    assert!(view(&lab, &[1, 2, 3]).starts_with("quorate 1"));
    assert!(view(&lab, &[4]).starts_with("quorate 0"));
    group.settle(&[0, 1, 2]);
    group.check();
}
