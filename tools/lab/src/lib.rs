//! The test harness: runs evensong, Debian's corosync, and C clients of either, alone or as clusters. evensong comes
//! from the staged tree, which is the installation that `make stage` creates in `target/stage/usr`.
//!
//! Each daemon has its own directory, so runs are independent. Dropping a `Daemon`, `Lab` or `Running` ends its
//! processes and removes its files, also in a panic. If the caller is killed, the kernel ends its processes (`setpriv
//! --pdeathsig`).
//!
//! `stage` finds the built files, and `compile` builds C clients. `process` runs one program, `daemon` runs evensong's
//! daemon, `corosync` runs Debian's corosync, and `lab` runs clusters in network namespaces. `observer` times their
//! membership changes, and `dice` is a seeded random number generator. `decoys` hides the files of an installed
//! corosync from the tests of evensong, and `stall` detects stalls of the host. `scenario` plays the fault scenarios of
//! `evensong-contract` in a lab.

pub mod compile;
pub mod corosync;
pub mod daemon;
pub mod decoys;
pub mod dice;
pub mod json;
pub mod lab;
pub mod observer;
mod poll;
pub mod process;
pub mod scenario;
pub mod stage;
pub mod stall;

use std::io::Write;

pub use compile::{compile, Against};
pub use corosync::CorosyncDaemon;
pub use daemon::{Daemon, Setup};
pub use process::{Finished, Program, Running};
pub use stall::timed;

/// Ends a test early and reports why, in a place where `cargo test` shows it even for tests that pass.
#[macro_export]
macro_rules! skip {
    ($($why:tt)*) => {{
        $crate::skipped(&format!($($why)*));
        return;
    }};
}

/// Reports that a test, or part of it, cannot run here. `make test` names a file in `EVENSONG_SKIP_LOG`, from which it
/// lists these reports at the end. Panics if `EVENSONG_REQUIRE_ALL` is 1.
pub fn skipped(why: &str) {
    let reason = why.trim_end().replace('\n', "; ");
    note(&format!("SKIPPED: {reason}"));
    if let Some(log) = std::env::var_os("EVENSONG_SKIP_LOG") {
        let line = format!("{reason}: {}\n", test_name());
        let file = std::fs::File::options().create(true).append(true).open(log);
        file.and_then(|mut file| file.write_all(line.as_bytes())).expect("EVENSONG_SKIP_LOG must name a writable file");
    }
    assert!(
        std::env::var_os("EVENSONG_REQUIRE_ALL").is_none_or(|value| value != "1"),
        "EVENSONG_REQUIRE_ALL=1, but {why}"
    );
}

/// Writes a line to standard error, bypassing the capture of test output. The harness would hide the line for a test
/// that passes, and a skipped test would then look like a passed one.
pub fn note(line: &str) {
    let name = test_name();
    // One write on a line of its own: other tests and the harness print at the same time.
    let _written = std::io::stderr().write_all(format!("\n{name}: {line}\n").as_bytes());
}

fn test_name() -> String {
    std::thread::current().name().unwrap_or("test").to_owned()
}
