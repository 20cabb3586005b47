//! The list of all remedies that `evensong status` gives, and that a reload gives for a change that it cannot apply.
//! Each names the test that follows it. The hints for mistakes in a file are followed in the daemon's own tests
//! (`config/tests/hints.rs` and `warnings.rs`).
//!
//! Two checks keep the list true. The test here fails for a variant of `Remedy` or `DataPath` that is not listed.
//! And a row of `faults.rs` or a case fails unless it has been shown each remedy that names it.

use std::collections::BTreeSet;

use c_tests::stage;
use evensong_core::config::DataPath;
use evensong_core::health::Remedy;

use self::Test::{By, Elsewhere, InCore, InDiagnosis, NotInStatus};
use crate::faults::{FAULTS, SLOW_FAULTS};
use crate::{changes, groups, quorum, replicas, waits};

enum Test {
    /// The row or case with this name follows the remedy.
    By(&'static str),
    /// A test in this file of `c-tests/tests` follows it, and quotes it.
    Elsewhere(&'static str),
    /// A test in this file of `core/src/node/tests` follows it, and quotes it. It runs the core's nodes on a simulated
    /// network, because the test programs cannot bring a daemon into that situation.
    InCore(&'static str),
    /// A test in `daemon/src/health/diagnosis/tests.rs` follows it, and quotes it. It writes the summaries itself,
    /// because only a member of another release sends them.
    InDiagnosis,
    /// Only the log and the statistics have it. Status shows the fault with another remedy.
    NotInStatus,
}

/// Each remedy is identified by words that no other has, or by its whole text.
#[rustfmt::skip]
static REMEDIES: &[(&str, Test)] = &[
    // Quorum.
    ("Repair the local fault below", By("start without an address")),
    ("Only if the absent nodes are confirmed powered off", By("peer and arbiter down")),
    ("When the missing votes are back", By("peer and arbiter down")),
    ("or the higher total of votes stays expected", By("tracked votes")),
    ("To continue without it", By("wait_for_all and an arbiter that is down")),
    ("the votes of removed ones are still tracked", By("tracked votes of removed nodes")),
    ("Set quorum.expected_votes to", By("expected_votes too high")),
    ("repair the problem below that holds up the ring", By("start with a silent device")),
    ("the wait ends by itself", By("restart of a majority")),
    ("a restarted node first checks whether the other half", By("start of one half")),
    ("Install and start corosync-qdevice", By("device not registered")),
    ("Check that corosync-qdevice is running", By("device crashed")),
    ("It votes for another partition", By("device without its server")),

    // Absent nodes.
    ("Check the host and its daemon", By("only cable, knet")),
    ("A paused virtual machine is silent too", By("only cable, knet")),
    ("First check this node's cable", By("only cable, knet")),
    ("It may use another address", By("start with another address")),
    ("If it is gone for good", By("node gone without a nodelist")),
    ("Check the firewalls and routes on that path", By("pair cut, knet")),
    ("It is stopped, starved of CPU", By("frozen")),
    ("evensong history shows the cause", By("stall budget")),
    ("This is normal for some seconds", By("pair cut, udpu")),
    ("Copy corosync.conf from a member", By("old config_version")),
    ("To bring it back, run there", By("shutdown")),
    ("Read the log and evensong history there", By("crash")),
    ("Check for packet loss, a flapping link or overload there", By("stall budget")),
    ("To bring it back, run: ", Elsewhere("programmers/sandbox.rs")),
    ("To let it continue", Elsewhere("programmers/sandbox.rs")),
    ("After a split, run", Elsewhere("programmers/sandbox.rs")),

    // Links.
    ("it must be corosync 3 or evensong", By("knet beside udpu")),
    ("Copy the key and the crypto settings", By("wrong key")),
    ("is the one that has changed, do the reverse", By("wrong key in a pair")),
    ("Compare the nodelists on", By("wrong address of a peer")),
    ("The local kernel refuses the packets", By("output of link 1 rejected")),
    ("the daemon keeps trying", By("name unknown")),
    ("Give all names an address of one family", By("name of another family")),
    ("Check the outbound firewall and the routes", By("packets of one node lost on link 1")),
    ("Check that the firewall on", By("second port closed")),
    ("Check the firewalls on both sides", By("one direction of a pair lost on link 1")),
    ("Check cables, bonds and switch ports on", By("lossy link")),
    ("Look for other traffic", By("congested link")),
    ("No action is needed if it stays good", By("lossy link")),
    ("Check the MTU of each interface and switch on", By("link 1 passes only pings")),
    ("Check cables and switches on", By("cable of link 1")),
    ("Firewalls may drop the IP fragments", By("small route MTU")),
    ("Stop the process that holds the port", By("port of link 1 taken")),
    ("Correct the node's entry in /etc/hosts", By("own name unknown")),
    ("Check that the interface is up", By("address of link 1 removed")),
    ("Check for a congested switch port", By("packet loss, udpu")),
    ("Repair the path MTU, or lower", By("MTU black hole that stays, udpu")),
    ("First check that multicast works", By("multicast blocked")),
    ("totem.knet_mtu may exceed the path MTU", By("MTU black hole that stays, knet_mtu")),
    ("Check the links for packet loss, and the MTU", By("medium packets lost, knet")),

    // Configuration.
    ("Repair that before the next restart", By("syntax error")),
    ("Repair the file there", By("broken file on one node")),
    ("Restore it from another member", By("new key in all files")),
    ("restart each daemon that has yet to apply it", By("rollout of wait_for_all")),
    ("put the same file on all nodes and run", By("new token in all files")),
    ("Otherwise restore it", By("example file replaced")),
    ("Go on with the rolling restart", By("rolling restart to a new subnet")),
    ("A reload would cut it off", By("new nodeid")),
    ("correct the errors that corosync -t lists", By("misspelt user in uidgid.d")),
    ("If that is a mistake, correct /etc/hosts", By("name moved")),
    ("Correct the host name or the nodelist", By("name of another node")),
    ("to all nodes, then run corosync-cfgtool -R", By("file not copied")),
    ("then restart the daemons whose file has changed", By("quorum option")),
    ("on all nodes, then run corosync-cfgtool -R", By("different token")),
    ("Run chmod o-rw", By("key open to all")),
    ("Use corosync where validated", By("FIPS mode that stays")),
    ("Free space or repair the permissions", By("state directory full")),

    // Reloads.
    ("restart the daemon", By("example file replaced")),
    ("add the new addresses as another link", By("new addresses, knet")),
    ("stop that node, remove it and reload", By("new address, udpu")),
    ("remove the stopped node and reload", By("new address of a stopped node")),
    ("add the new name to /etc/hosts or DNS", By("address replaced by an unknown name")),
    ("then add it with the new port", By("new port of a link")),

    // Daemons and clients.
    ("evensong history shows each change", By("crash loop")),
    ("removes such a node automatically", By("member that keeps stalling")),
    ("The host is overloaded, swapping", By("paused")),
    ("Check the CPU load and swapping", By("starved of CPU")),
    ("Restart that daemon to replace it", By("sentinel killed")),
    ("Check the memory, descriptors and disks", By("log directory missing")),
    ("A reader that stops reading is disconnected", By("client blocks its group")),
    ("Check whether that process hangs", By("client blocks its group")),
    ("No action is needed if it catches up", By("client hangs")),
    ("Look for a program that leaks connections", By("too many clients")),
    ("start or repair the replicas that the group needs", By("replica waits for a node")),
    ("start the program where it does not run", By("durable group stops and is retired")),
    ("If the group is no longer needed", By("durable group stops and is retired")),
    ("Only if a majority is gone for good", By("durable group lacks its majority")),
    ("Changing the votes does not help", By("durable group lacks its majority")),
    ("applies updates deterministically", By("states in memory differ")),
    ("Run evensong status there", InDiagnosis),

    // A ring that waits.
    ("A member has failed, is paused", By("member paused, classic")),
    ("the ring continues without it after the failure timeout", By("member paused")),
    ("If a daemon has crashed there", By("crash of one of two")),
    ("Check corosync-qdevice and its server", By("start with a silent device")),
    ("check the log and the quorum device there", By("start with a silent device")),
    ("check the daemons there, firewalls", By("member paused, classic")),
    ("check unicast traffic between them", By("unicast blocked")),
    ("overload there; restarting its daemon", NotInStatus),
    ("overload here; restarting the daemon", NotInStatus),
    ("or raise totem.token", NotInStatus),
    ("between every pair of nodes", NotInStatus),

    // Services that refuse work.
    ("Correct that key with corosync-cmapctl", By("invalid totem key")),
    ("List the keys with corosync-cmapctl", By("full map")),
    ("Delete the cmap keys below resources.process", By("too many resources")),
    ("If the key comes from the configuration file", By("too many keys in the file")),
    ("Report this bug with the output", InCore("cluster/panics.rs")),
    ("Raise the daemon's memory limit", Elsewhere("saf/memory.rs")),
    ("Close or delete what is no longer needed", By("full checkpoints")),
    ("check for a client that hangs in a large call", InCore("cluster/health.rs")),
    ("Check whether those processes hang", By("subscriber hangs")),
    ("opens cpg connections without closing them", InCore("cluster/health.rs")),
    ("the other nodes show its earlier findings", InCore("cluster/health.rs")),
    ("enable crypto_hash to detect damage", By("damage in transit")),
];

/// Asserts that the row or case `name` has been `shown` each remedy that it is listed for.
pub fn assert_shown(name: &str, shown: &str) {
    for (words, test) in REMEDIES {
        if matches!(test, By(listed) if *listed == name) {
            assert!(shown.contains(words), "{name} was never advised {words:?}, but only:\n{shown}");
        }
    }
}

fn all_remedies() -> BTreeSet<&'static str> {
    let mut remedies = BTreeSet::from_iter(Remedy::WORDINGS.iter().copied());
    remedies.extend(DataPath::ALL.map(DataPath::remedy));
    remedies
}

#[test]
fn every_remedy_is_listed() {
    let remedies = all_remedies();
    let mut unlisted = remedies.clone();
    for (words, _) in REMEDIES {
        if remedies.contains(*words) {
            unlisted.remove(*words);
            continue;
        }
        let found = Vec::from_iter(remedies.iter().filter(|remedy| remedy.contains(words)));
        assert_eq!(found.len(), 1, "{words:?} must identify one remedy: {found:#?}");
        unlisted.remove(found[0]);
    }
    assert!(unlisted.is_empty(), "write a test that follows each of these, and list it: {unlisted:#?}");
}

fn assert_quotes(directory: &str, file: &str, words: &str) {
    let text = std::fs::read_to_string(stage::root().join(directory).join(file)).expect(file);
    assert!(text.contains(words), "{file} does not quote {words:?}");
}

#[test]
fn every_listed_test_exists() {
    let faults = FAULTS.iter().chain(SLOW_FAULTS).map(|fault| fault.name);
    let cases = [quorum::CASES, changes::CASES, waits::CASES, replicas::CASES, groups::CASES]
        .into_iter()
        .flatten()
        .map(|case| case.name);
    let names: Vec<&str> = faults.chain(cases).collect();
    for (words, test) in REMEDIES {
        match test {
            By(name) => assert_eq!(names.iter().filter(|other| *other == name).count(), 1, "{name}"),
            Elsewhere(file) => assert_quotes("c-tests/tests", file, words),
            InCore(file) => assert_quotes("core/src/node/tests", file, words),
            InDiagnosis => assert_quotes("daemon/src/health/diagnosis", "tests.rs", words),
            NotInStatus => {}
        }
    }
}
