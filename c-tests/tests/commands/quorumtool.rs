//! Tests `corosync-quorumtool`, mostly by comparing its output with corosync's (see `same.rs`).

use c_tests::lab::{Config, Engine, Lab};
use c_tests::stage;

use crate::same::Twins;

/// The options that only display the state.
const QUERIES: [&str; 12] =
    ["", "-s", "-l", "-sp", "-lp", "-sH", "-li", "-la", "-lai", "-l -o i", "-l -o n", "-s -l -s -o a"];

/// Masks the date and the ring sequence number, which depends on how many rings have formed.
pub fn normalize(text: &str) -> String {
    let line = |line: &str| match line.split_once(':') {
        Some(("Date", _)) => "Date: now\n".to_owned(),
        Some(("Ring ID", ring)) => format!("Ring ID: {}.n\n", ring.trim().split('.').next().unwrap_or_default()),
        _ => format!("{line}\n"),
    };
    text.lines().map(line).collect()
}

/// Starts both clusters with votequorum, and with the lines `more` added to the `quorum` section.
fn votes(nodes: usize, more: &str) -> Option<Twins> {
    Twins::new(nodes, &Config::default().section(&format!("quorum {{\n  provider: corosync_votequorum\n{more}\n}}")))
}

fn compare(twins: &mut Twins, when: &str, number: usize, options: &[&str]) {
    for options in options {
        twins.compare(when, number, format!("corosync-quorumtool {options}").trim_end(), normalize);
    }
}

#[test]
fn output_and_exit_status_match_corosync() {
    let Some(mut twins) = votes(3, "") else { return };
    compare(&mut twins, "three nodes", 2, &QUERIES);
    twins.both(|lab| {
        lab.node(1).kill();
        lab.wait_for_ring(&[2, 3]);
    });
    compare(&mut twins, "two of three", 3, &QUERIES);
    twins.both(|lab| {
        lab.node(2).kill();
        lab.wait_for_ring(&[3]);
    });
    compare(&mut twins, "one of three", 3, &QUERIES);
    twins.both(|lab| lab.node(3).kill());
    compare(&mut twins, "no daemon", 3, &["-s", "-l", "-m", "-e 3", "-v 1", "-f", "-o x"]);
}

/// Both the tool and the daemon refuse invalid vote counts, and the old values stay active. Users of corosync reported
/// expected votes below the votes present, and rejected values that persisted.
#[test]
fn votes_are_changed_or_refused_as_on_corosync() {
    let Some(mut twins) = votes(3, "") else { return };
    let bad = ["-e 0", "-e 1", "-e 2", "-e 100", "-e -1", "-e abc", "-e 4294967296", "-v -1", "-v x -n 1", "-n 9 -v 1"];
    compare(&mut twins, "three nodes", 1, &bad);
    for number in 1..=3 {
        compare(&mut twins, "after the refused changes", number, &["-s"]);
    }
    compare(&mut twins, "three nodes", 1, &["-e 4", "-s", "-e 3", "-v 2", "-s", "-v 3 -n 2", "-s", "-f"]);
    compare(&mut twins, "with other votes", 3, &["-s"]);
    twins.both(|lab| {
        lab.split(&[&[1], &[2, 3]]);
        lab.wait_for_ring(&[1]);
    });
    compare(&mut twins, "one without quorum", 1, &["-s", "-e 1", "-e 2", "-s"]);
}

#[test]
fn options_are_shown() {
    let Some(mut twins) = votes(2, "two_node: 1\n") else { return };
    compare(&mut twins, "two nodes", 1, &["-s"]);
    drop(twins);
    let more = "wait_for_all: 1\nlast_man_standing: 1\nauto_tie_breaker: 1\nallow_downscale: 1\n";
    let Some(mut twins) = votes(2, more) else { return };
    compare(&mut twins, "all options", 1, &["-s"]);
}

#[test]
fn without_a_provider() {
    let Some(mut twins) = Twins::new(1, &Config::default()) else { return };
    compare(&mut twins, "no provider", 1, &["-s", "-l", "-e 3", "-v 1", "-f", "-m"]);
}

#[test]
fn monitor_mode_and_json_output() {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(Config::default().section("quorum {\n  provider: corosync_votequorum\n}"));
    lab.start(&[1, 2], Engine::Evensong);
    lab.wait_for_ring(&[1, 2]);
    let tool =
        |options: &str| lab.node(1).program(stage::usr().join("sbin/corosync-quorumtool")).args(options.split(' '));
    let mut monitor = tool("-m").spawn();
    monitor.expect_line("Quorate:          Yes");
    let shown = tool("-s --json").run();
    let part = "\"quorate\": true,\n  \"expected_votes\": 2,\n  \"highest_expected\": 2,\n  \"total_votes\": 2,\n  \"quorum\": 2,";
    assert!(shown.expect_success().stdout.contains(part), "{}", shown.stdout);
    assert!(tool("-l --json").run().stdout.contains("\"name\": \"node2\""));
    lab.node(2).kill();
    monitor.expect_line("Quorate:          No");
    monitor.expect_line("Quorum:           2 Activity blocked");
    assert_eq!(tool("-s").run().code(), Some(2));
}
