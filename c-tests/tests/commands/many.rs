//! Every command on a ring of 256 real daemons.

use std::time::{Duration, Instant};

use c_tests::lab::{Config, Engine, Lab};
use c_tests::stage;
use nix::sys::signal::Signal;
use serde_json::Value;

use crate::evensong::{evensong, terminal, PROVIDER};

const NODES: usize = 256;

/// Reads the first node's log, since a client on every node would compete with the daemons.
fn wait_for_members(lab: &Lab, count: usize) {
    let (start, members) = (Instant::now(), format!("Members[{count}]"));
    let is_synchronized = |log: &str| log.rsplit("A new membership").next().is_some_and(|last| last.contains(&members));
    while !is_synchronized(&lab.node(1).log()) {
        assert!(start.elapsed() < Duration::from_secs(300), "no ring of {count}");
        std::thread::sleep(Duration::from_millis(100));
    }
    println!("{count} members after {:?}", start.elapsed());
}

fn status(lab: &Lab) -> Value {
    serde_json::from_str(&evensong(lab, "status --json").run().stdout).expect("JSON")
}

#[test]
#[ignore = "minutes of CPU time: make test-slow runs it"]
fn all_commands_show_256_nodes() {
    let Some(lab) = Lab::new(NODES) else { return };
    lab.pin_neighbours();
    lab.configure(Config::default().token(3000).knet().crypto("aes256", "sha256").section(PROVIDER));
    lab.nodes().iter().for_each(|node| node.launch(Engine::Evensong));
    wait_for_members(&lab, NODES);

    let lines = |command: &str, part: &str| lab.node(1).tool(command).lines().filter(|it| it.contains(part)).count();
    assert_eq!(lines("corosync-quorumtool -l", " node"), NODES);
    assert_eq!(lines("corosync-cmapctl nodelist.node.", ".ring0_addr "), NODES);
    assert_eq!(lines("corosync-cmapctl runtime.members.", "= joined"), NODES);
    assert_eq!(lines("corosync-cmapctl -m stats stats.knet.node", ".connected (u8) = 1"), NODES);
    assert_eq!(lines("corosync-cfgtool -s", "connected"), NODES - 1);
    assert_eq!(lines("corosync-cfgtool -n", " reachable"), NODES - 1);
    let metrics = evensong(&lab, "metrics").run().expect_success().stdout.clone();
    assert_eq!(metrics.lines().filter(|line| line.starts_with("evensong_link_up{")).count(), NODES - 1);
    assert_eq!(status(&lab)["nodes"].as_array().map(Vec::len), Some(NODES));
    assert_eq!(status(&lab)["quorum"]["needed_votes"], NODES / 2 + 1);
    let top = format!("timeout --foreground 5 {} top", stage::usr().join("bin/evensong").display());
    let shown = terminal(&lab, &top, "").stdout;
    assert!(shown.contains("256 of 256"), "{shown:?}");

    lab.node(NODES).signal(Signal::SIGKILL);
    wait_for_members(&lab, NODES - 1);
    let shown = evensong(&lab, "status").run().stdout;
    assert!(shown.contains("255 of 256 nodes online") && shown.contains("node256 is offline"), "{shown}");
}
