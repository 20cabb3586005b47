//! Tests `corosync-cfgtool`, mostly by comparing its output with corosync's (see `same.rs`).

use std::time::Duration;

use c_tests::lab::{Config, Engine, Lab};
use c_tests::{stage, Running};

use crate::same::Twins;

/// The options that change nothing in these clusters. That includes `-k 9`, because there is no node 9 to kill.
const QUERIES: [&str; 9] = ["-s", "-sb", "-s -i 0", "-n", "--nodes", "-a 1", "-a 3", "-a 9", "-k 9"];

fn compare_queries(twins: &mut Twins, when: &str, number: usize) {
    for options in QUERIES {
        twins.compare(when, number, &format!("corosync-cfgtool {options}"), str::to_owned);
    }
}

/// Users of corosync reported inconsistent exit statuses and output of the commands.
#[test]
fn output_matches_corosync_on_a_single_node() {
    let Some(mut twins) = Twins::new(1, &Config::default()) else { return };
    compare_queries(&mut twins, "one node", 1);
    twins.both(|lab| lab.node(1).kill());
    for options in ["-s", "-n", "-a 1", "-R", "-L", "-k 1", "-H", "-X", "-k 0", "-a x"] {
        twins.compare("no daemon", 1, &format!("corosync-cfgtool {options}"), str::to_owned);
    }
}

#[test]
fn output_matches_corosync_in_a_cluster() {
    let Some(mut twins) = Twins::new(3, &Config::default()) else { return };
    compare_queries(&mut twins, "three nodes", 2);
    twins.both(|lab| {
        lab.node(1).kill();
        lab.wait_for_ring(&[2, 3]);
    });
    compare_queries(&mut twins, "node 1 is dead", 3);
}

/// The node has only links 1 and 3. Corosync 3.1 cannot start with such a configuration, so there is no comparison.
/// Users of corosync reported programs that recognized only `ring0_addr`.
#[test]
fn only_the_configured_links_are_shown() {
    let Some(lab) = Lab::new(1) else { return };
    let text = Config::default().transport("knet").section("quorum {\n  provider: corosync_votequorum\n}").text(1);
    let links = "ring1_addr: 10.88.0.1\n    ring3_addr: fd88::1";
    lab.node(1).write("/etc/corosync/corosync.conf", text.replace("ring0_addr: 10.88.0.1", links));
    lab.start(&[1], Engine::Evensong);
    let shown = |line: &str| lab.node(1).shell(&format!("{}/sbin/{line}", stage::usr().display()));
    assert_eq!(shown("corosync-cfgtool -a 1"), "10.88.0.1 fd88::1\n");
    let links = shown("corosync-cfgtool -s");
    assert!(links.contains("LINK ID 1 udp\n\taddr\t= 10.88.0.1\n"), "{links}");
    assert!(links.contains("LINK ID 3 udp\n\taddr\t= fd88::1\n"), "{links}");
    assert!(!links.contains("LINK ID 0"), "{links}");
    let member = shown("corosync-cmapctl -g runtime.members.1.ip");
    assert_eq!(member, "runtime.members.1.ip (str) = r(1) ip(10.88.0.1) r(3) ip(fd88::1) \n");
    let quorum = shown("corosync-quorumtool -li");
    assert!(quorum.contains(" 1          1 10.88.0.1 (local)\n"), "{quorum}");
}

/// Starts evensong's `corosync-cfgtool` on a node.
fn cfgtool(lab: &Lab, number: usize, options: &str) -> Running {
    lab.node(number).program(stage::usr().join("sbin/corosync-cfgtool")).args(options.split(' ')).spawn()
}

#[test]
fn an_operator_kills_a_node_and_shuts_one_down() {
    let Some(lab) = Lab::new(3) else { return };
    lab.start(&[1, 2, 3], Engine::Evensong);
    lab.wait_for_ring(&[1, 2, 3]);
    let killed = cfgtool(&lab, 1, "-k 3").finish();
    assert_eq!((killed.stdout.as_str(), killed.code()), ("Killing node 3\n", Some(0)), "{}", killed.stderr);
    let status = lab.node(3).ended_within(Duration::from_secs(60));
    assert_eq!(status.and_then(|status| status.code()), Some(255), "{}", lab.node(3).log());
    assert!(lab.node(3).log().contains("Killed by node 1 : Killed by corosync-cfgtool"), "{}", lab.node(3).log());
    lab.wait_for_ring(&[1, 2]);
    let stopped = cfgtool(&lab, 2, "-H").finish();
    assert_eq!((stopped.stdout.as_str(), stopped.code()), ("Shutting down corosync\n", Some(0)));
    let status = lab.node(2).ended_within(Duration::from_secs(60));
    assert_eq!(status.and_then(|status| status.code()), Some(0), "{}", lab.node(2).log());
    // Once node 1 has formed a ring without node 2, the messages about the shutdown are in the logs.
    lab.wait_for_ring(&[1]);
    for number in [1, 2] {
        assert!(lab.node(number).log().contains("Node 2 was shut down by sysadmin"), "{}", lab.node(number).log());
    }
}
