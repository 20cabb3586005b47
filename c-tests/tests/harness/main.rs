//! Tests of the test harness: it starts and stops daemons, leaves nothing behind, reports skipped tests, and repeats
//! timed tests only after a stall of the host.

mod switch;

use std::panic::{catch_unwind, AssertUnwindSafe};
use std::path::Path;
use std::time::Duration;

use c_tests::compile::{compile, source, Against};
use c_tests::{CorosyncDaemon, Daemon, Program};

#[test]
fn a_program_is_compiled_and_served() {
    let program = compile(&source("harness/hello.c"), Against::Staged);
    let mut daemon = Daemon::start();
    let done = daemon.client(&program).run();
    assert_eq!(done.expect_success().stdout, "hello: world\n");
    assert!(daemon.resident_kib() > 500 && daemon.descriptors() > 3);
    let (status, _took) = daemon.stop();
    assert!(status.success(), "{status}");
    assert!(!daemon.is_running() && daemon.log().contains("Ready for clients"));
    daemon.restart();
    daemon.client(&program).run().expect_success();
}

#[test]
fn a_statically_linked_program_is_served() {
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
        // Unlike `panic!`, this prints no message for the intended panic.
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
    let deadline = std::time::Instant::now() + Duration::from_secs(60);
    while !gone() {
        assert!(std::time::Instant::now() < deadline, "process {child} still runs");
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// The summary of a CI run shows only the first six lines of a failure.
#[test]
fn the_reason_of_a_failed_program_precedes_its_output() {
    for script in ["seq 100; seq 100 >&2; echo the reason >&2; exit 2", "seq 100; echo the reason; exit 2"] {
        let done = Program::new("sh").args(["-c", script]).run();
        let panic = catch_unwind(|| done.expect_success()).expect_err("the program has failed");
        let message = panic.downcast_ref::<String>().expect("a message");
        let lines = Vec::from_iter(message.lines());
        assert!(lines[0].contains("exit status: 2") && lines[5] == "the reason", "{message}");
        assert!(message.contains(&done.stdout) && message.contains(&done.stderr), "{message}");
    }
}

#[test]
fn corosync_serves_a_program_built_against_it() {
    let Some(corosync) = CorosyncDaemon::start() else { return };
    let program = compile(&source("harness/hello.c"), Against::System);
    assert_eq!(corosync.client(&program).run().expect_success().stdout, "hello: world\n");
}

/// Guards against a skipped test counting as passed.
#[test]
fn a_required_test_fails_instead_of_skipping() {
    const CHILD: &str = "EVENSONG_TEST_SKIPS";
    if std::env::var_os(CHILD).is_some() {
        c_tests::skip!("as requested");
    }
    // A test binary exits with 101 if a test fails.
    for (required, status) in [("0", 0), ("1", 101)] {
        let log = tempfile::NamedTempFile::new().expect("a temporary file");
        let child =
            Program::new(std::env::current_exe().expect("this test")).arg("a_required_test_fails").env(CHILD, "1");
        let done = child.env("EVENSONG_REQUIRE_ALL", required).env("EVENSONG_SKIP_LOG", log.path()).run();
        assert!(done.code() == Some(status) && done.stderr.contains("SKIPPED: as requested"), "{done:?}");
        let listed = std::fs::read_to_string(log.path()).expect("the list");
        assert_eq!(listed, "as requested: a_required_test_fails_instead_of_skipping\n");
    }
}

/// Runs `body` in a thread with this name, as Rust's test runner does for a test.
fn as_test(name: &str, body: impl FnOnce() + Send + 'static) -> std::thread::Result<()> {
    std::thread::Builder::new().name(name.to_owned()).spawn(body).expect("a thread").join()
}

#[test]
fn only_a_test_that_runs_alone_may_measure_time() {
    let is_accepted = |name| as_test(name, || c_tests::timed(Duration::from_secs(1), || {})).is_ok();
    assert!(is_accepted("timed_latency") && !is_accepted("latency"));
}

/// Runs a timed test whose attempts follow `plan`, with one word for each attempt: `pass`, `fail`, or `stall`, which
/// stops this process for a while and then fails.
fn follow(plan: &str) {
    let steps = std::cell::RefCell::new(plan.split(' '));
    // The margin is the shortest pause that counts as a stall of the host. If the plan has a stall, the margin is
    // below its 1.2 s. Otherwise it is an hour, so that no real pause of the host causes a repetition.
    let margin = Duration::from_secs(if plan.contains("stall") { 1 } else { 3600 });
    c_tests::timed(margin, || {
        let step = steps.borrow_mut().next().expect("a planned run");
        println!("run: {step}");
        if step == "stall" {
            Program::new("sh").args(["-c", "kill -STOP $PPID; sleep 1.2; kill -CONT $PPID"]).run();
        }
        assert_eq!(step, "pass");
    });
}

/// The timed test runs in a child process, so that stopping that process can imitate a stall of the host.
#[test]
fn a_measurement_is_repeated_only_after_a_stall_of_the_host() {
    const CHILD: &str = "EVENSONG_TEST_STALLS";
    if let Ok(plan) = std::env::var(CHILD) {
        return as_test("timed_plan", move || follow(&plan)).unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    }
    // `timed` runs a test at most three times, so the last plan fails before it reaches `pass`.
    for (plan, runs, status) in [("fail pass", 1, 101), ("stall pass", 2, 0), ("stall stall stall pass", 3, 101)] {
        let child = Program::new(std::env::current_exe().expect("this test")).env(CHILD, plan);
        let done = child.args(["--nocapture", "a_measurement_is_repeated"]).run();
        assert_eq!((done.stdout.matches("run: ").count(), done.code()), (runs, Some(status)), "{done:?}");
    }
}

#[test]
fn a_gate_runs_every_part_and_repeats_only_what_has_not_passed_on_the_same_sources() {
    let tree = tempfile::tempdir().expect("a directory");
    let write = |name: &str, text: &str| std::fs::write(tree.path().join(name), text).expect("it is writable");
    write("Makefile", "first second idle:\n\techo $@ >>target/runs; [ $@ != first ] || [ -e target/repaired ]\n");
    let gate = |settings: &str| {
        let script =
            r#"cd "$1" && bash "$2" gate 'first second + idle' >&2; echo $? $(sort target/runs); : >target/runs"#;
        let shell = Program::new("sh").args(["-c", script, "sh"]).arg(tree.path());
        let shell = shell.arg(c_tests::stage::root().join("tools/gate.sh")).env_remove("MAKEFLAGS");
        shell.env("GATE_SETTINGS", settings).run()
    };
    let failed = gate("");
    assert_eq!(failed.stdout, "1 first idle second\n");
    assert!(failed.stderr.contains("FAILED, see target/gate/first.log"), "{}", failed.stderr);
    write("target/repaired", "");
    assert_eq!([gate("").stdout, gate("").stdout], ["0 first\n", "0\n"]);
    write("source", "");
    assert_eq!([gate("").stdout, gate("ONE_IN=1").stdout], ["0 first idle second\n"; 2]);
}

#[test]
fn without_make_a_test_first_updates_a_stale_staged_tree() {
    let record = c_tests::stage::usr().with_file_name("sources");
    std::fs::write(&record, "other sources").expect("it is writable");
    let child = Program::new(std::env::current_exe().expect("this test")).env_remove(c_tests::stage::STAGED);
    // Cargo starts a test without the decoys, whose search paths would make the build start over.
    child
        .corosync_peer()
        .args(["--exact", "a_program_is_compiled_and_served"])
        .timeout(Duration::from_secs(1200))
        .run()
        .expect_success();
    assert_ne!(std::fs::read_to_string(&record).expect("a record"), "other sources");
}
