//! Tests that the tool can read the benchmark reports of all releases, and that new reports have all the old fields.

use std::fs;
use std::path::{Path, PathBuf};

use evensong_lab::json::Fields;
use evensong_lab::{stage, Program};

fn fixture(name: &str) -> PathBuf {
    stage::root().join("c-tests/fixtures/0.1.0").join(name)
}

fn bench() -> Program {
    Program::new(env!("CARGO_BIN_EXE_evensong-bench")).timeout(std::time::Duration::from_secs(120))
}

/// The numbers in each row of a Markdown table. The wording around them may change.
fn results(table: &str) -> Vec<Vec<&str>> {
    let rows = table.lines().filter(|line| line.starts_with('|'));
    let rows = rows.map(|row| row.split(|c: char| !c.is_ascii_digit()).filter(|digits| !digits.is_empty()));
    rows.map(Vec::from_iter).filter(|row| !row.is_empty()).collect()
}

#[test]
fn an_old_report_opens_with_all_its_results() {
    let old = fs::read_to_string(fixture("bench-compared.md")).expect("a fixture");
    let done = bench().arg("--table").arg(fixture("bench-compared.json")).run();
    assert!(!results(&old).is_empty());
    assert_eq!(results(&done.expect_success().stdout), results(&old));
}

/// The report of 0.2.0 has sections that the benchmark no longer measures.
#[test]
fn the_published_report_of_each_later_release_opens_with_all_its_rows() {
    let directory = tempfile::tempdir().expect("a directory");
    for release in ["0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"] {
        let packed = stage::root().join(format!("c-tests/fixtures/bench/{release}.json.gz"));
        let json = Program::new("gzip").arg("-dc").arg(packed).run().expect_success().stdout.clone();
        let path = directory.path().join(release);
        fs::write(&path, &json).expect("a writable directory");
        let done = bench().arg("--table").arg(&path).run();

        let report: serde_json::Value = serde_json::from_str(&json).expect("JSON");
        let saved = report["rows"].as_array().expect("rows").iter().filter(|row| row["plot_only"] != true).count();
        let is_result = |line: &&str| line.starts_with("| ") && !line.starts_with("|  |") && !line.starts_with("| ---");
        let shown = done.expect_success().stdout.lines().filter(is_result).count();
        assert!(saved > 0 && shown == saved, "{release}: {shown} of {saved} rows are shown");
    }
}

#[test]
fn a_new_report_has_every_old_field() {
    let fields =
        |path: &Path| Fields::of_document(&serde_json::from_slice(&fs::read(path).expect("a report")).expect("JSON"));
    stage::usr();
    let output = Path::new(env!("CARGO_TARGET_TMPDIR")).join("bench-compatibility");
    let bench = bench().args(["--quick", "--seconds", "0.05", "--sched", "other", "--only", "cpg", "--vs", "none"]);
    bench.arg("--root").arg(stage::root()).arg("--output").arg(&output).run().expect_success();
    let broken = fields(&fixture("bench.json")).broken_by(&fields(&output.join("bench.json")));
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}
