//! Runs the staged tree, Debian's corosync, and C clients of either, alone or as clusters.
//!
//! Each daemon has its own directory, so runs are independent. Dropping a guard ends and removes what it started, also
//! in a panic. If the caller is killed, the kernel ends its processes (`setpriv --pdeathsig`).
//!
//! `stage` finds the built files, `compile` builds C clients, `process` runs one program, `daemon` evensong's daemon,
//! `original` corosync, and `lab` clusters in network namespaces. `observer` times their membership changes, and `dice` is
//! a seeded random number generator.

pub mod compile;
pub mod daemon;
pub mod dice;
pub mod json;
pub mod lab;
pub mod observer;
pub mod original;
pub mod process;
pub mod stage;

pub use compile::{compile, Against};
pub use daemon::{Daemon, Setup};
pub use original::Original;
pub use process::{Finished, Program, Running};

/// Ends a test early and says why, where `cargo test` shows it even for tests that pass.
#[macro_export]
macro_rules! skip {
    ($($why:tt)*) => {{
        $crate::skipped(&format!($($why)*));
        return;
    }};
}

/// Reports that a test, or part of it, cannot run here. `tools/run-tests.sh` lists these reports at the end.
/// Panics with `EVENSONG_REQUIRE_ALL=1`.
pub fn skipped(why: &str) {
    note(&format!("SKIPPED: {}", why.trim_end().replace('\n', "; ")));
    assert!(
        std::env::var_os("EVENSONG_REQUIRE_ALL").is_none_or(|value| value != "1"),
        "EVENSONG_REQUIRE_ALL=1, but {why}"
    );
}

/// Writes a line past the capture of test output: a test that did not run must not look like one
/// that did.
pub fn note(line: &str) {
    use std::io::Write;
    let name = std::thread::current().name().unwrap_or("test").to_owned();
    // One write on a line of its own: other tests and the harness print at the same time.
    let _written = std::io::stderr().write_all(format!("\n{name}: {line}\n").as_bytes());
}
