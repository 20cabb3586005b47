//! End-to-end tests of the benchmark tool. They check its output files, its exit code when a
//! comparison is missing, and its handling of a failed section.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn bench(output: &Path, arguments: &[&str]) -> Output {
    evensong_lab::stage::usr();
    let mut command = Command::new(env!("CARGO_BIN_EXE_evensong-bench"));
    command.arg("--root").arg(root()).arg("--output").arg(output);
    command.args(["--quick", "--seconds", "0.05", "--vs", "none"]).args(arguments);
    command.output().expect("the tool runs")
}

#[test]
fn an_absent_comparison_is_a_failure_only_where_it_is_required() {
    let directory = std::env::temp_dir().join(format!("evensong-bench-test-{}", std::process::id()));

    let done = bench(&directory, &["--only", "cpg,lat"]);
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    let table = String::from_utf8_lossy(&done.stdout);
    let classic = table.lines().filter(|line| line.contains(" messages received ") && line.ends_with(" MB/s."));
    assert_eq!(classic.count(), 9, "expected one line in cpgbench's format for each of the nine sizes:\n{table}");
    for file in ["bench.json", "bench.md", "bench.svg"] {
        assert!(directory.join(file).exists(), "{file}");
    }
    let report = std::fs::read_to_string(directory.join("bench.json")).expect("a report");
    let report: serde_json::Value = serde_json::from_str(&report).expect("JSON");
    // The 17 rows are nine sizes of `cpg`, and four results for each of the two modes of `lat`.
    assert_eq!((report["compared"].as_bool(), report["rows"].as_array().map(Vec::len)), (Some(false), Some(17)));

    let done = bench(&directory, &["--only", "cpg,lat", "--require-vs"]);
    std::fs::remove_dir_all(&directory).expect("the directory was created");
    assert_eq!(done.status.code(), Some(3));
    let stderr = String::from_utf8_lossy(&done.stderr);
    assert!(stderr.contains("the comparison with corosync"), "{stderr}");
    assert!(stderr.contains("cpg 1000 B: the ratio to corosync"), "{stderr}");
}

#[test]
fn a_failed_section_leaves_the_other_sections_intact_and_can_be_added_later() {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("bench-sections");
    let report = || -> serde_json::Value {
        serde_json::from_slice(&std::fs::read(directory.join("bench.json")).expect("a report")).expect("JSON")
    };
    // The filter leaves `zc` without rows, which fails that section. `lat` ignores `--case`.
    let done = bench(&directory, &["--only", "zc,lat", "--case", "no such case"]);
    assert_eq!(done.status.code(), Some(1));
    let first = report();
    assert_eq!(["zc", "lat"].map(|key| first["sections"][key]["complete"].as_bool()), [Some(false), Some(true)]);

    let stage = root().join("target/stage");
    let done = bench(&directory, &["--only", "zc", "--update", "--baseline", &stage.to_string_lossy()]);
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    let second = report();
    // The update must keep the rows of `lat`, and append those of `zc`.
    let [before, after] = [&first, &second].map(|report| report["rows"].as_array().expect("rows"));
    assert!(before.iter().zip(after).all(|(old, new)| old["name"] == new["name"]));
    assert!(after[before.len()]["baseline"]["median"].is_number(), "{second}");
}

#[test]
fn the_failover_section_reports_a_fault_and_its_checks() {
    if evensong_lab::lab::Lab::new(1).is_none() {
        return;
    }
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("bench-failover");
    let done = bench(&directory, &["--only", "failover", "--case", "daemon killed", "--sched", "other"]);
    let table = String::from_utf8_lossy(&done.stdout);
    assert!(done.status.success(), "{table}{}", String::from_utf8_lossy(&done.stderr));
    for row in ["daemon killed, new membership |", "healthy nodes that lost quorum or each other | 0.00 |"] {
        assert!(table.contains(&format!("| 3 nodes, defaults: {row}")), "{table}");
    }
}

#[test]
fn the_everyday_section_measures_a_varied_case_beside_the_baseline_and_the_limit() {
    if evensong_lab::lab::Lab::new(1).is_none() {
        return;
    }
    let (directory, stage) =
        (Path::new(env!("CARGO_TARGET_TMPDIR")).join("bench-everyday"), root().join("target/stage"));
    let case = ["--only", "everyday", "--case", "ping-pong", "--delay", "3", "--sched", "other"];
    let done = bench(&directory, &[&case[..], &["--baseline", &stage.to_string_lossy()]].concat());
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    let report: serde_json::Value =
        serde_json::from_slice(&std::fs::read(directory.join("bench.json")).expect("a report")).expect("JSON");
    let [row] = &report["rows"].as_array().expect("rows")[..] else { panic!("not one row: {report}") };
    assert_eq!((row["name"].as_str(), row["limit"].as_f64()), (Some("3 nodes, 3 ms: ping-pong"), Some(6.0)));
    for build in ["ours", "baseline"] {
        assert!(row[build]["median"].as_f64().is_some_and(|ms| ms >= 6.0), "{row}");
    }
}

#[test]
fn the_replica_section_gives_every_system_the_delay_and_the_slow_sync() {
    if evensong_lab::lab::Lab::new(1).is_none() {
        return;
    }
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("bench-replica");
    let stage = root().join("target/stage");
    let case = ["--only", "replica", "--case", "sync 1 ms", "--sched", "other"];
    let done = bench(&directory, &[&case[..], &["--baseline", &stage.to_string_lossy()]].concat());
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    let report: serde_json::Value =
        serde_json::from_slice(&std::fs::read(directory.join("bench.json")).expect("a report")).expect("JSON");
    let [leader, packets, follower, all, pipelined] = &report["rows"].as_array().expect("rows")[..] else {
        panic!("not five rows: {report}")
    };
    let mut columns = vec!["ours", "baseline"];
    if leader["reference_name"] == "libraft" {
        columns.push("reference");
        // An update of a follower first travels to the leader, and so has four delays.
        assert!(follower["reference"]["median"].as_f64() >= Some(2000.0), "{report}");
    } else {
        evensong_lab::skipped("libraft is not installed (`make deps COROSYNC=1` installs it)");
    }
    for (row, least) in [(leader, 1500.0), (follower, 1500.0), (all, 1500.0), (packets, 2.0), (pipelined, 1.0)] {
        for column in &columns {
            assert!(row[column]["median"].as_f64() >= Some(least), "{column}: {row}");
        }
    }
}
