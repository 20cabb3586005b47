//! `make experiments`: its answers without privileges, its errors, and what an interruption leaves behind.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use evensong_lab::{stage, Program};
use nix::sys::signal::Signal;

const TIMEOUT: Duration = Duration::from_secs(60);

/// The tool, with `directory` as the `TMPDIR` of all its processes.
fn experiments(directory: &Path, arguments: &str) -> Program {
    stage::usr();
    let program = Program::new(env!("CARGO_BIN_EXE_evensong-bench")).arg("--experiments").args(arguments.split(' '));
    let program = program.arg("--root").arg(stage::root()).arg("--output").arg(directory.join("results"));
    // Root drops its capabilities, and so can neither raise a priority nor create a namespace.
    let none = ["setpriv", "--bounding-set=-all,+dac_override", "--inh-caps=-all", "--pdeathsig=KILL"];
    let program = program.under(if nix::unistd::geteuid().is_root() { &none } else { &[] });
    program.env("TMPDIR", directory).timeout(10 * TIMEOUT)
}

/// The command lines of the processes whose `TMPDIR` is `directory`.
fn processes(directory: &Path) -> Vec<String> {
    let read = |path| String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned();
    let variable = format!("TMPDIR={}\0", directory.display());
    let all = fs::read_dir("/proc").expect("/proc is mounted").flatten().map(|entry| entry.path());
    all.filter(|process| read(process.join("environ")).contains(&variable)).map(|it| read(it.join("cmdline"))).collect()
}

fn wait_until(directory: &Path, holds: impl Fn(&[String]) -> bool) {
    let start = Instant::now();
    while !holds(&processes(directory)) {
        assert!(start.elapsed() < TIMEOUT, "{:?}", processes(directory));
        std::thread::sleep(Duration::from_millis(10));
    }
}

#[test]
fn each_question_gets_its_earlier_result_and_figures_without_any_privilege() {
    let directory = tempfile::tempdir().expect("a directory");
    let done = experiments(directory.path(), "--runs 7 --seconds 0.02").run();
    let answers = Vec::from_iter(done.expect_success().stdout.split(" of 4: ").skip(1));
    let expected = [("threads", "2005", 3), ("zero-copy", "2010", 2), ("memcpy", "2009", 2), ("boost", "2001", 1)];
    assert_eq!(answers.len(), expected.len(), "{}", done.stdout);
    for (answer, (topic, year, figures)) in answers.iter().zip(expected) {
        let lines = Vec::from_iter(answer.lines());
        assert!(lines[0].contains(topic) && lines[0].ends_with('?') && lines[1].contains(year), "{answer}");
        assert_eq!(answer.matches("difference: ").count(), figures, "{answer}");
    }
    let results = directory.path().join("results/experiments");
    let report: serde_json::Value =
        serde_json::from_slice(&fs::read(results.with_extension("json")).expect("a report")).expect("JSON");
    for row in report["rows"].as_array().expect("rows") {
        for side in ["ours", "reference"] {
            let values = row[side]["values"].as_array().expect("runs");
            assert!(values.len() == 7 && values.iter().all(|value| value.as_f64() > Some(0.0)), "{row}");
        }
    }
    assert_eq!(fs::read_to_string(results.with_extension("svg")).expect("a plot").matches("<circle").count(), 7 * 7);
}

#[test]
fn a_wrong_option_is_named_before_anything_runs() {
    let directory = tempfile::tempdir().expect("a directory");
    for (arguments, words) in
        [("--runs 3", "use 7 or more"), ("--seconds 0", "expected a number from"), ("--only zc", "cannot be used with")]
    {
        let done = experiments(directory.path(), arguments).run();
        assert!(done.code() != Some(0) && done.stdout.is_empty() && done.stderr.contains(words), "{done:?}");
    }
}

#[test]
fn an_interrupted_run_leaves_no_process() {
    for signal in [Signal::SIGINT, Signal::SIGTERM, Signal::SIGKILL] {
        let directory = tempfile::tempdir().expect("a directory");
        let mut running = experiments(directory.path(), "--seconds 20").spawn();
        wait_until(directory.path(), |lines| lines.iter().any(|line| line.contains("evsbench-2005\0-d\0")));
        assert!(running.signal(signal));
        assert!(running.wait_within(TIMEOUT).is_some_and(|status| !status.success()), "{signal}");
        wait_until(directory.path(), <[String]>::is_empty);
    }
}
