//! Statically linked clients of openais and corosync 1, which speak the IPC protocols of those releases to evensong.
//!
//! Their abstract socket names are global to a network namespace, so every test runs in a lab. A release is given as
//! the number `RELEASE` of `c/openais/transport.h`: 805 is openais 0.80.5, and 1410 is corosync 1.4.10.

mod admission;
mod bad_input;
mod ordering;
mod raw;
mod shared_memory;
mod wakeups;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use c_tests::compile::{compile_as, compiler, source};
use c_tests::lab::{Config, Engine, Lab, Node};
use c_tests::stage;

/// The value of `RELEASE` in `c/openais/transport.h` that selects the openais of July 2005.
const JULY_2005: u32 = 0;

/// Builds a static client with a word size of `bits`. If a 32-bit C library is needed but missing, this function
/// reports a skip and uses the host's word size.
fn client(service: &str, release: u32, bits: u32) -> PathBuf {
    let narrow = bits == 32 && has_multilib();
    compile_as(&source(&format!("openais/{service}.c")), &format!("static-{release}-{bits}"), |command| {
        command.arg("-static").arg(format!("-DRELEASE={release}")).arg("-I").arg(stage::include());
        command.args(narrow.then_some("-m32"));
    })
}

fn has_multilib() -> bool {
    let probe = compiler(false).args(["-m32", "-E", "-include", "errno.h", "-xc", "/dev/null"]).output();
    let found = probe.is_ok_and(|done| done.status.success());
    if !found {
        c_tests::skipped("32-bit clients: gcc-multilib is not installed");
    }
    found
}

/// A running cluster with these lines in its `evensong` section.
fn cluster(nodes: usize, settings: &str) -> Option<Lab> {
    let lab = Lab::new(nodes)?;
    lab.configure(Config::default().token(1000).section(&format!("evensong {{\n{settings}\n}}")));
    lab.form(&vec![Engine::Evensong; nodes]);
    Some(lab)
}

fn statistics(node: &Node) -> String {
    let tool = stage::daemon().with_file_name("corosync-cmapctl");
    node.client(tool).args(["-m", "stats", "stats.ipcs"]).run().expect_success().stdout.clone()
}

fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(30);
    while !holds() {
        assert!(Instant::now() < deadline, "timed out waiting until {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}
