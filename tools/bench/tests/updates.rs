//! The Rust client of the benchmark, on three nodes.

use std::time::Duration;

use evensong_lab::lab::{Engine, Lab};
use serde_json::Value;

/// Runs three replicas with these options, of which the last starts late. Returns the sender's lines of JSON.
fn measure(lab: &Lab, options: &[&str]) -> Vec<Value> {
    let replica = |node: usize, command: &str| {
        lab.node(node).client(env!("CARGO_BIN_EXE_evensong-updatebench")).args([command, "test"]).args(options)
    };
    lab.form(&[Engine::Evensong; 3]);
    let mut sender = replica(1, "replica").args(["--seconds", "0.02"]).spawn();
    let _second = replica(2, "hold").spawn();
    assert_eq!(sender.line_within(Duration::from_secs(1)), None, "it has measured only two replicas");
    let _third = replica(3, "hold").spawn();
    let done = sender.finish();
    done.expect_success().stdout.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect()
}

#[test]
fn both_loads_are_measured_once_every_node_has_a_replica() {
    let Some(lab) = Lab::new(3) else { return };
    let lines = measure(&lab, &[]);
    assert_eq!(Vec::from_iter(lines.iter().map(|line| line["outstanding"].as_u64())), [Some(1), Some(64)]);
    for line in &lines {
        assert!(line["p50_us"].as_f64() > Some(0.0), "{line}");
        assert!(line["per_second"].as_f64() > Some(0.0), "{line}");
    }
}

#[test]
fn with_a_directory_every_node_writes_files() {
    let Some(lab) = Lab::new(3) else { return };
    assert_eq!(measure(&lab, &["--directory", "/dev/shm/state"]).len(), 2);
    for node in lab.nodes() {
        assert_ne!(node.shell("find /dev/shm/state -type f -size +0"), "", "node {}", node.number());
    }
}

#[test]
fn a_transfer_of_the_state_and_a_flood_are_measured() {
    let Some(lab) = Lab::new(3) else { return };
    lab.form(&[Engine::Evensong; 3]);
    let client = |node: usize, line: &str| {
        lab.node(node).client(env!("CARGO_BIN_EXE_evensong-updatebench")).args(line.split(' '))
    };
    let mut holders = [2, 3].map(|node| client(node, "hold test --state 100000").spawn());
    for holder in &mut holders {
        holder.expect_line("ready");
    }
    let commands = [
        ("join test", "bytes_per_second"),
        ("replica --seconds 0.02 --outstanding 512 test", "per_second"),
        ("flood 0.02 64", "per_second"),
    ];
    for (line, field) in commands {
        let result: Value = serde_json::from_str(&client(1, line).run().expect_success().stdout).expect("JSON");
        assert!(result[field].as_f64() > Some(0.0), "{line}: {result}");
    }
}
