//! The C programs of `c/behaviour` on Debian's corosync and on ours: the very same binaries, once
//! compiled with the system's headers and libraries and once with ours. What they print on the
//! original must still be what was recorded, and on ours the same but for the listed differences.

use std::panic::{catch_unwind, AssertUnwindSafe};
use std::path::PathBuf;

use c_tests::compile::{self, compile, Against};
use c_tests::expected::{self, Kind};
use c_tests::{Daemon, Finished, Original};

fn program(name: &str, against: Against) -> PathBuf {
    compile(&compile::source(&format!("{}/{name}.c", Kind::Both.folder())), against)
}

fn run_on_evensong(name: &str) -> Finished {
    let (program, daemon) = (program(name, Against::System), Daemon::start());
    daemon.client(&program).run()
}

fn check_on_corosync(name: &str, original: &mut Original) {
    for against in [Against::System, Against::Staged] {
        let program = program(name, against);
        // Some programs kill the daemon.
        original.revive();
        expected::original(name, &original.client(&program).run());
    }
}

#[test]
fn every_program_sees_the_same_on_both() {
    let Some(mut original) = Original::start() else { return };
    let mut observe = |name: &str| {
        // Compiled here, so that the two threads do not both do it.
        program(name, Against::System);
        // The programs mostly wait, so both daemons run them at once. Corosync's output is recorded first.
        let ours = std::thread::scope(|scope| {
            let ours = scope.spawn(|| run_on_evensong(name));
            check_on_corosync(name, &mut original);
            ours.join().expect("it ran on evensong")
        });
        expected::ours(name, Kind::Both, &ours);
    };
    let sources = compile::sources(Kind::Both.folder());
    let names: Vec<_> = sources.iter().filter_map(|path| path.file_stem()?.to_str()).collect();
    // All of them, even when one fails; the messages of the panics say what differs.
    let mut fails = |name: &&&str| catch_unwind(AssertUnwindSafe(|| observe(name))).is_err();
    let failed: Vec<_> = names.iter().filter(|name| fails(name)).collect();
    assert!(failed.is_empty(), "not the same: {failed:?}");
}
