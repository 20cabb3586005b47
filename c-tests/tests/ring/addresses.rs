//! Nodes that the nodelist gives by host name, or that have large node ids.

use std::time::Duration;

use c_tests::lab::{Config, Engine, Lab, Node};
use c_tests::stage;

const QUORUM: &str = "quorum {\n provider: corosync_votequorum\n two_node: 1\n wait_for_all: 0\n}";
const QUORATE: &str = "This node is within the primary component";

/// Two nodes listed by name, each of which can be quorate alone.
fn named_pair(transport: &str) -> Option<Lab> {
    let lab = Lab::new(2)?;
    let text = Config::default().transport(transport).section(QUORUM).text(2).replace("10.88.0.", "node");
    for node in lab.nodes() {
        node.write("/etc/corosync/corosync.conf", &text);
        node.write("/etc/host.conf", "multi on\n");
    }
    Some(lab)
}

/// The exit status and all output of a command.
pub fn run(node: &Node, command: &str) -> (Option<i32>, String) {
    let done =
        node.client("sh").args(["-c", &format!("PATH={0}/sbin:{0}/bin {command}", stage::usr().display())]).run();
    (done.code(), done.stdout + &done.stderr)
}

/// Guards against host names that resolve to 127.0.1.1 leaving each node quorate alone.
#[test]
fn a_name_uses_its_reachable_address_without_an_error() {
    for transport in ["udpu", "knet"] {
        let Some(lab) = named_pair(transport) else { return };
        for node in lab.nodes() {
            node.write("/etc/hosts", format!("127.0.1.1 node{}\n10.88.0.1 node1\n10.88.0.2 node2\n", node.number()));
        }
        lab.form(&[Engine::Evensong; 2]);
        for node in lab.nodes() {
            assert_eq!(run(node, "evensongd -t --strict"), (Some(0), String::new()));
            assert!(!node.log().contains(" error "), "{}", node.log());
        }
    }
}

#[test]
fn a_node_is_not_quorate_until_it_has_a_reachable_address() {
    for transport in ["udpu", "knet"] {
        let Some(lab) = named_pair(transport) else { return };
        let node = lab.node(1);
        node.write("/etc/hosts", "127.0.1.1 node1\n10.88.0.2 node2\n");
        node.start(Engine::Evensong);
        node.wait_for_log("loopback address 127.0.1.1");
        node.wait_for_log("Members[1]: 1");
        for (command, status) in [("evensongd -t", 8), ("evensong status", 2)] {
            let (code, text) = run(node, command);
            assert!(code == Some(status) && text.contains("127.0.1.1") && text.contains("/etc/hosts"), "{text}");
        }
        assert!(!node.log().contains(QUORATE), "{}", node.log());
        node.write("/etc/hosts", "10.88.0.1 node1\n10.88.0.2 node2\n");
        node.wait_for_log(QUORATE);
        lab.node(2).start(Engine::Evensong);
        lab.wait_for_ring(&[1, 2]);
    }
}

/// A node of an orchestrator often starts before DNS has its new address.
#[test]
fn a_link_follows_its_names_until_it_has_worked_and_then_needs_a_reload() {
    const RIGHT: &str = "10.88.0.1 node1\n10.88.0.2 node2\n";
    const MOVED: &str = "10.88.0.1 node1\n10.88.0.22 node2\n";
    for transport in ["udpu", "udp", "knet"] {
        let Some(lab) = named_pair(transport) else { return };
        let (first, second) = (lab.node(1), lab.node(2));
        for node in lab.nodes() {
            node.write("/etc/hosts", "10.88.0.1 node1\n10.88.0.99 node2\n");
            node.start(Engine::Evensong);
            node.wait_for_log("Resolved node2 to 10.88.0.99");
        }
        lab.nodes().iter().for_each(|node| node.write("/etc/hosts", RIGHT));
        lab.wait_for_ring(&[1, 2]);

        second.stop();
        second.shell("ip address add 10.88.0.22/24 dev eth0");
        lab.nodes().iter().for_each(|node| node.write("/etc/hosts", MOVED));
        second.start(Engine::Evensong);
        lab.wait_until("status names the reload", || {
            let (_, status) = run(first, "evensong status");
            status.contains("node2 now resolves to 10.88.0.22") && status.contains("corosync-cfgtool -R")
        });
        // This covers two of the periodic lookups, and the timeout of the link.
        std::thread::sleep(Duration::from_secs(5));
        assert!(!first.log().contains("Resolved node2 to 10.88.0.22"), "{}", first.log());
        first.tool("corosync-cfgtool -R");
        lab.wait_for_ring(&[1, 2]);
    }
}

/// Guards against a reload moving the link to the new address of a host name.
#[test]
fn a_reload_keeps_the_addresses_of_a_working_link() {
    for transport in ["udpu", "udp", "knet"] {
        let Some(lab) = named_pair(transport) else { return };
        lab.nodes().iter().for_each(|node| node.write("/etc/hosts", "10.88.0.1 node1\n10.88.0.2 node2\n"));
        let ring = lab.form(&[Engine::Evensong; 2]);
        lab.node(1).write("/etc/hosts", "10.88.1.1 node1\n10.88.1.2 node2\n");
        lab.node(2).tool("corosync-cfgtool -R");
        for number in [1, 2] {
            lab.node(1).wait_for_log(&format!("node{number} now resolves to 10.88.1.{number}"));
        }
        // This reload completes only if the token still circulates.
        lab.node(1).tool("corosync-cfgtool -R");
        let (_, status) = run(lab.node(1), "evensong status");
        assert!(status.contains("node1 (10.88.0.1)") && status.contains("node2 (10.88.0.2)"), "{status}");
        assert_eq!(lab.wait_for_ring(&[1, 2]), ring);
    }
}

#[test]
fn mixed_address_families_are_named_or_avoided() {
    for transport in ["udpu", "knet"] {
        let Some(lab) = named_pair(transport) else { return };
        let node = lab.node(1);
        node.shell("ip address add fd00:88::1/64 dev eth0 nodad");
        node.write("/etc/hosts", "fd00:88::1 node1\n10.88.0.2 node2\n");
        node.start(Engine::Evensong);
        node.wait_for_log("Cannot reach node2 (10.88.0.2) from node1 (fd00:88::1)");
        lab.wait_until("status names the mismatch", || run(node, "evensong status").1.contains("mix IPv4 and IPv6"));
        for (number, node) in (1..).zip(lab.nodes()) {
            node.write("/etc/hosts", format!("fd00:88::{number} node{number}\n10.88.0.1 node1\n10.88.0.2 node2\n"));
        }
        node.tool("corosync-cfgtool -R");
        lab.node(2).start(Engine::Evensong);
        lab.wait_for_ring(&[1, 2]);
    }
}

#[test]
fn ring_ids_are_hexadecimal() {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(Config::default().id(1, 1001).id(2, 1002).section(QUORUM));
    lab.form(&[Engine::Evensong; 2]);
    lab.node(1).wait_for_log("A new membership (3e9.");
    for command in ["corosync-quorumtool -s", "evensong status", "evensong history", "evensong report"] {
        lab.wait_until(command, || run(lab.node(1), command).1.contains(" 3e9."));
        let (_, text) = run(lab.node(1), command);
        assert!(!text.contains("Ring 1001."), "{text}");
    }
    // The files of all releases must have one spelling, by which a merged history matches their rings.
    for command in ["evensong history --json", "PATH=/usr/bin cat /var/lib/corosync/history_1001"] {
        let (_, text) = run(lab.node(1), command);
        assert!(text.contains("Ring 1001.") && !text.contains("Ring 3e9."), "{text}");
    }
}
