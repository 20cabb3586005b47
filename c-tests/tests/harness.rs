//! The harness itself: daemons come up, serve, stop, and leave nothing behind.

use std::panic::{catch_unwind, AssertUnwindSafe};
use std::path::Path;
use std::time::Duration;

use c_tests::compile::{compile, source, Against};
use c_tests::{Daemon, Original, Program};

#[test]
fn a_program_is_compiled_and_served() {
    let program = compile(&source("harness/hello.c"), Against::Staged);
    let mut daemon = Daemon::start();
    let done = daemon.client(&program).run();
    assert_eq!(done.expect_success().stdout, "hello: world\n");
    assert!(daemon.resident_kib() > 500 && daemon.descriptors() > 3);
    let (status, took) = daemon.stop();
    assert!(status.success() && took < Duration::from_secs(5), "{status} after {took:?}");
    assert!(!daemon.is_running() && daemon.log().contains("Ready for clients"));
    daemon.restart();
    daemon.client(&program).run().expect_success();
}

#[test]
fn archives_serve_as_well() {
    let program = compile(&source("harness/hello.c"), Against::Archives);
    let daemon = Daemon::start();
    let done = daemon.client(&program).env_remove("LD_LIBRARY_PATH").run();
    assert_eq!(done.expect_success().stdout, "hello: world\n");
}

#[test]
fn nothing_is_left_behind_by_a_panic() {
    let (mut pid, mut dir) = (0, std::path::PathBuf::new());
    let result = catch_unwind(AssertUnwindSafe(|| {
        let daemon = Daemon::start();
        (pid, dir) = (daemon.pid(), daemon.dir().to_owned());
        // No message: this panic is wanted.
        std::panic::resume_unwind(Box::new(()));
    }));
    assert!(result.is_err() && !dir.exists() && !Path::new(&format!("/proc/{pid}")).exists());
}

#[test]
fn a_program_that_does_not_end_is_killed_with_its_children() {
    let program = Program::new("sh").args(["-c", "sleep 1000 & echo $!; wait"]);
    let done = program.timeout(Duration::from_millis(300)).run();
    assert_eq!(done.status, None);
    let child: u32 = done.stdout.lines().next().and_then(|line| line.parse().ok()).expect("a process id");
    let gone = || {
        let stat = std::fs::read_to_string(format!("/proc/{child}/stat")).unwrap_or_default();
        stat.is_empty() || stat.contains(") Z ")
    };
    let deadline = std::time::Instant::now() + Duration::from_secs(5);
    while !gone() {
        assert!(std::time::Instant::now() < deadline, "process {child} still runs");
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[test]
fn the_original_serves_a_program_of_the_system() {
    let Some(original) = Original::start() else { return };
    let program = compile(&source("harness/hello.c"), Against::System);
    assert_eq!(original.client(&program).run().expect_success().stdout, "hello: world\n");
}

#[test]
fn skipped_tests_are_listed_also_after_a_failure_and_can_be_made_to_fail() {
    let run = |output: &str, status: &str, strict: &str| {
        let script = c_tests::Program::new("bash").arg(c_tests::stage::root().join("tools/run-tests.sh"));
        script.args(["sh", "-c", "echo \"$0\" >&2; exit $1", output, status]).env("EVENSONG_REQUIRE_ALL", strict).run()
    };
    let ignored = "  Running tests/ring.rs (target/debug/deps/ring-0a1b)\ntest slow ... ignored, make soak";
    let skipped = format!("{ignored}\nloss::heavy: SKIPPED: needs root");
    for (status, strict, expected) in [("0", "", 0), ("101", "", 101), ("0", "1", 1)] {
        let done = run(&skipped, status, strict);
        assert_eq!(done.code(), Some(expected));
        let list = "Ignored: make soak\n    ring: slow\nSkipped: needs root\n    ring: loss::heavy\n1 skipped";
        assert!(done.stdout.contains(list), "{}", done.stdout);
    }
    assert_eq!(run(ignored, "0", "1").code(), Some(0));
}

#[test]
fn case_a18_a_required_test_fails_instead_of_skipping() {
    const CHILD: &str = "EVENSONG_TEST_SKIPS";
    if std::env::var_os(CHILD).is_some() {
        c_tests::skip!("as requested");
    }
    for (required, status) in [("0", 0), ("1", 101)] {
        let child = Program::new(std::env::current_exe().expect("this test")).arg("case_a18").env(CHILD, "1");
        let done = child.env("EVENSONG_REQUIRE_ALL", required).run();
        assert!(done.code() == Some(status) && done.stderr.contains("SKIPPED: as requested"), "{done:?}");
    }
}
