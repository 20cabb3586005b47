//! Tests `corosync-cmapctl`, mostly by comparing its output with corosync's (see `same.rs`).

use std::time::Duration;

use c_tests::lab::{Config, Engine, Lab};
use c_tests::{stage, Program};

use crate::same::Twins;
use crate::schema::Schema;

/// Removes what differs between two clusters: the values of statistics and service counters, the process id and address
/// in the key of an IPC connection, and the keys of the statistics that only evensong has.
pub fn normalize(shown: &str) -> String {
    let mut out = String::new();
    for line in shown.lines() {
        let is_counter =
            line.starts_with("stats.") || line.starts_with("runtime.services.") && !line.contains("service_id");
        let line = line.split(" = ").next().filter(|_| is_counter).unwrap_or(line);
        let parts = line.split('.').enumerate();
        let connection = line.starts_with("stats.ipcs.service");
        // Corosync has no keys with these prefixes under `stats.`.
        let evensong_only = [
            "api.",
            "clients.",
            "token.",
            "window.",
            "health.",
            "loop.",
            "membership.",
            "notes.",
            "replica.",
            "sentinel.",
        ];
        if line
            .strip_prefix("stats.")
            .is_some_and(|rest| evensong_only.iter().any(|evensong_only| rest.starts_with(evensong_only)))
        {
            continue;
        }
        let kept: Vec<&str> =
            parts.filter(|(at, _)| !connection || !matches!(at, 3 | 4)).map(|(_, part)| part).collect();
        out += &kept.join(".");
        out.push('\n');
    }
    out
}

/// The command lines, in the order in which they run. Later ones see the changes of earlier ones.
const LINES: &str = "
    corosync-cmapctl
    corosync-cmapctl -m stats
    corosync-cmapctl -b totem.
    corosync-cmapctl nothing.
    corosync-cmapctl totem. nothing. nodelist.
    corosync-cmapctl -g totem.version
    corosync-cmapctl -g totem.version nothing
    corosync-cmapctl -g nothing
    corosync-cmapctl -s tests.a u8 5
    corosync-cmapctl -s tests.b i32 -- -5
    corosync-cmapctl -s tests.c flt 1.25
    corosync-cmapctl -s tests.d dbl 0.1
    corosync-cmapctl -s tests.e str text
    corosync-cmapctl -s tests.f bin /run/bytes
    corosync-cmapctl tests.
    corosync-cmapctl -b tests.
    corosync-cmapctl -s tests.a u8 256
    corosync-cmapctl -s tests.a u8 x
    corosync-cmapctl -s tests.a u9 1
    corosync-cmapctl -s tests.a
    corosync-cmapctl -s totem.version u32 1
    corosync-cmapctl -d tests.nothing
    corosync-cmapctl -D tests.
    corosync-cmapctl -D system.
    corosync-cmapctl -p /run/load
    corosync-cmapctl tests.
    corosync-cmapctl -m stats -s stats.srp.mcast_tx u64 1
    corosync-cmapctl -C all
    corosync-cmapctl";

#[test]
fn keys_are_shown_set_and_deleted_as_on_corosync() {
    let Some(mut twins) = Twins::new(1, &Config::default()) else { return };
    twins.both(|lab| {
        lab.node(1).write("/run/bytes", "a\\b\0c");
        lab.node(1).write("/run/load", "# lines\n\n tests.x u8 5\ntests.y str hello\ntests.z u8 1\n^tests.x\n");
    });
    for line in LINES.lines().map(str::trim).filter(|line| !line.is_empty()) {
        twins.compare("one node", 1, line, normalize);
    }
    twins.both(|lab| lab.node(1).kill());
    twins.compare("no daemon", 1, "corosync-cmapctl", normalize);
}

/// Evensong's `corosync-cmapctl` on node 1.
fn cmapctl(lab: &Lab, options: &str) -> Program {
    lab.node(1).program(stage::usr().join("sbin/corosync-cmapctl")).args(options.split(' '))
}

#[test]
fn tracked_changes_are_printed_as_text_and_as_json() {
    let Some(lab) = Lab::new(1) else { return };
    lab.start(&[1], Engine::Evensong);
    let mut lines = cmapctl(&lab, "-T tests.").spawn();
    let mut json = cmapctl(&lab, "--json -t tests.a").spawn();
    lines.expect_line("Type \"q\" to finish");
    // The JSON tracker does not report when it is ready, so the key is changed until the tracker prints a line.
    let mut first = None;
    for value in 0..200 {
        cmapctl(&lab, &format!("-s tests.a u8 {value}")).run().expect_success();
        first = json.line_within(Duration::from_millis(50));
        if first.is_some() {
            break;
        }
    }
    let first = first.unwrap_or_else(|| panic!("the tracker printed nothing: {}", json.stderr_text()));
    assert!(first.contains(r#""key":"tests.a""#), "{first}");
    Schema::of(&lab).check("change", &first);
    cmapctl(&lab, "-s tests.a str text").run().expect_success();
    cmapctl(&lab, "-d tests.a").run().expect_success();
    lines.expect_line("delete> tests.a");
    lines.say("q");
    let tracked = lines.finish();
    assert_eq!(tracked.code(), Some(0));
    assert!(
        tracked.stdout.contains("create> tests.a (u8) = 0\n")
            && tracked.stdout.contains("modify> tests.a (str) = text\n")
    );
    let shown = cmapctl(&lab, "--json -g totem.version").run();
    let shown: serde_json::Value = serde_json::from_str(&shown.stdout).expect("JSON");
    assert_eq!(shown, serde_json::json!([{ "key": "totem.version", "type": "u32", "value": 2 }]));
}
