//! Helpers for the tests of faults and of the daemon's life cycle: they run the programs of `c/life`, build
//! configurations and wait for conditions.
#![allow(dead_code)] // Each test binary uses only some of the helpers.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use c_tests::compile::{compile, source, Against};
use c_tests::{daemon, Daemon, Finished, Running};

/// Compiles a program below `c-tests/c` against evensong's shared libraries.
pub fn program(name: &str) -> PathBuf {
    compile(&source(name), Against::Staged)
}

/// The default test configuration plus an `evensong` section with these settings, which are separated by `; `.
pub fn config(more: &str) -> String {
    format!("{}evensong {{\n  {}\n}}\n", daemon::CONFIG, more.replace("; ", "\n  "))
}

/// Starts `c/life/member.c` with these arguments, and waits until it has joined its group.
pub fn member(daemon: &Daemon, args: &[&str]) -> Running {
    let mut running = daemon.client(&program("life/member.c")).args(args).timeout(Duration::from_secs(60)).spawn();
    running.expect_line("joined");
    running
}

/// Ends a member. Asserts that it received all its own messages, and no message that was damaged or out of sequence.
/// Returns how many it sent.
pub fn finish(member: Running) -> u64 {
    let done = member.finish();
    done.expect_success();
    let totals = totals(&done);
    assert_eq!(number(&totals, "sent"), number(&totals, "own"), "{totals}");
    assert_eq!(number(&totals, "wrong"), 0, "{totals}");
    number(&totals, "sent")
}

/// The last line of a member's output, which has its totals.
pub fn totals(done: &Finished) -> String {
    let last = done.stdout.lines().rfind(|line| line.starts_with("sent "));
    last.unwrap_or_else(|| panic!("no totals:\n{}{}", done.stdout, done.stderr)).to_owned()
}

/// The number that follows `word` in `line`.
pub fn number(line: &str, word: &str) -> u64 {
    let mut words = line.split_whitespace();
    let found = words.by_ref().find(|one| *one == word).and_then(|_| words.next()?.parse().ok());
    found.unwrap_or_else(|| panic!("no number after {word:?} in {line:?}"))
}

/// A timeout for steps that normally take a moment. Even on a busy machine, it expires only if something is broken.
pub const TIMEOUT: Duration = Duration::from_secs(60);
/// The margin for `c_tests::timed` in tests whose time limits are a second or more: a stall of the host this long could
/// break such a limit.
pub const STALL: Duration = Duration::from_millis(500);

/// Waits until the condition holds, and returns how long that took. Panics with `what` after `TIMEOUT`.
pub fn until(what: &str, mut holds: impl FnMut() -> bool) -> Duration {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < TIMEOUT, "timed out after {TIMEOUT:?} waiting until {what}");
        std::thread::sleep(Duration::from_millis(5));
    }
    began.elapsed()
}

/// Waits until the daemon has logged a text. A separate thread writes the log, so a line can appear late.
pub fn logged(daemon: &Daemon, text: &str) {
    let began = Instant::now();
    while !daemon.log().contains(text) {
        assert!(began.elapsed() < TIMEOUT, "{text:?} is not logged:\n{}", daemon.log());
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// The CPU time that a process has used, in seconds.
pub fn cpu_seconds(pid: u32) -> f64 {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let rest = stat.rsplit(')').next().unwrap_or_default();
    // The fields utime and stime, which count hundredths of a second.
    let fields: Vec<f64> = rest.split_whitespace().skip(11).take(2).filter_map(|field| field.parse().ok()).collect();
    fields.iter().sum::<f64>() / 100.0
}

/// The seed of this run: `EVENSONG_SEED`, or a fixed one.
pub fn seed() -> u64 {
    c_tests::dice::seed(20_251_201)
}
