//! What the tests stand on: the staged tree, C programs compiled against it or against the
//! system's packages, and guards for the daemons and programs that run.
//!
//! Every daemon has a directory of its own, so tests never meet. Whatever a guard started has
//! ended and is removed when the guard goes, also when a test panics; were the test itself
//! killed, the kernel ends its processes (`setpriv --pdeathsig`).
//!
//! `stage` finds the built files, `compile` the C programs, `generation` those of old releases, `process` runs
//! one program, `daemon` our daemon, `original` Debian's corosync, `lab` whole clusters of either; `expected`
//! knows what programs are to print, `text` compares, `dice` are chance that can be repeated.

pub mod compile;
pub mod daemon;
pub mod dice;
pub mod expected;
pub mod generation;
pub mod json;
pub mod lab;
pub mod original;
pub mod process;
pub mod stage;
pub mod text;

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
