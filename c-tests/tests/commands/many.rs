//! Runs every command on a cluster of 256 nodes. Only a bare majority of the daemons is started, which needs a quarter
//! of the CPU time of the full cluster.

use std::time::{Duration, Instant};

use c_tests::lab::{Config, Engine, Lab};
use c_tests::{stage, Program};
use nix::sys::signal::Signal;
use serde_json::Value;

use crate::evensong::{evensong, terminal, PROVIDER};

const NODES: usize = 256;
const RUNNING: usize = NODES / 2 + 1;
/// Makes the addresses of nodes 130 to 256 unreachable. The bridge would otherwise flood packets for them to every
/// port.
const UNREACHABLE: &str = "ip route replace 10.88.0.128/31 dev eth0 && ip route replace unreachable 10.88.0.128/25 \
    && ip route replace unreachable 10.89.0.0/24";

/// Waits until node 1 is in a ring of `count` members. It reads that node's log instead of querying every node,
/// since a client on each node would compete with the daemons for the CPU.
fn wait_for_members(lab: &Lab, count: usize) {
    let (start, members) = (Instant::now(), format!("Members[{count}]"));
    let is_synchronized = |log: &str| log.rsplit("A new membership").next().is_some_and(|last| last.contains(&members));
    while !is_synchronized(&lab.node(1).log()) {
        assert!(start.elapsed() < Duration::from_secs(150), "no ring of {count}:\n{}", lab.node(1).log());
        std::thread::sleep(Duration::from_millis(100));
    }
    println!("{count} members after {:?}", start.elapsed());
}

fn status(lab: &Lab) -> Value {
    serde_json::from_str(&evensong(lab, "status --json").run().stdout).expect("JSON")
}

/// The words in the output of a full-screen program, separated by single spaces. Such a program moves the cursor over
/// blank cells instead of printing spaces, so every escape sequence counts as a space.
fn words(output: &str) -> String {
    let texts = output.split('\u{1b}').filter_map(|part| part.split_once(|it: char| it.is_ascii_alphabetic()));
    Vec::from_iter(texts.flat_map(|(_parameters, text)| text.split_whitespace())).join(" ")
}

#[test]
#[ignore = "minutes of CPU time: make test-loaded runs it"]
fn all_commands_show_256_nodes() {
    let Some(lab) = Lab::new(RUNNING) else { return };
    lab.pin_neighbours();
    for node in lab.nodes() {
        node.shell(UNREACHABLE);
    }
    // A command makes thousands of IPC calls, and each would wait for the CPU behind 128 other daemons. So raise the
    // priority of the thread that starts node 1's programs, which inherit it.
    let starter = lab.node(1).within(nix::unistd::gettid).to_string();
    Program::new("renice").args(["-n", "-20", "-p", &starter]).run().expect_success();
    // Select knet with `transport`, because `Config::knet` also sets a ping interval that would overload the host.
    lab.configure(
        Config::default()
            .members(&Vec::from_iter(1..=NODES))
            .token(3000)
            .transport("knet")
            .crypto("aes256", "sha256")
            .section(PROVIDER),
    );
    lab.nodes().iter().for_each(|node| node.launch(Engine::Evensong));
    wait_for_members(&lab, RUNNING);

    let lines = |command: &str, part: &str| lab.node(1).tool(command).lines().filter(|it| it.contains(part)).count();
    let metrics = evensong(&lab, "metrics").run().expect_success().stdout.clone();
    let counts = [
        ("members", lines("corosync-quorumtool -l", " node"), RUNNING),
        ("nodelist", lines("corosync-cmapctl nodelist.node.", ".ring0_addr "), NODES),
        ("runtime.members", lines("corosync-cmapctl runtime.members.", "= joined"), RUNNING),
        ("statistics", lines("corosync-cmapctl -m stats stats.knet.node", ".connected (u8)"), NODES),
        ("links", lines("corosync-cfgtool -s", "connected"), NODES - 1),
        ("reachable nodes", lines("corosync-cfgtool -n", " reachable"), RUNNING - 1),
        ("metrics", metrics.lines().filter(|line| line.starts_with("evensong_link_up{")).count(), NODES - 1),
        ("status", status(&lab)["nodes"].as_array().map_or(0, Vec::len), NODES),
    ];
    assert!(counts.iter().all(|(_, found, expected)| found == expected), "{counts:?}");
    assert_eq!(status(&lab)["quorum"]["needed_votes"], RUNNING);
    let top = format!("timeout --foreground 5 {} top", stage::usr().join("bin/evensong").display());
    let shown = words(&terminal(&lab, &top, "").stdout);
    assert!(shown.contains("129 of 256 nodes") && shown.contains("129 of 256 votes"), "{shown:?}");

    lab.node(RUNNING).signal(Signal::SIGKILL);
    wait_for_members(&lab, RUNNING - 1);
    let shown = evensong(&lab, "status").run().stdout;
    assert!(shown.contains("128 of 256 nodes online") && shown.contains("not quorate"), "{shown}");
}
