//! Runs the same binaries of `c/behaviour` on Debian's corosync and on evensong.
//!
//! Each program is built twice: against the system's headers and libraries, and against evensong's. On corosync, with
//! corosync's libraries, both builds must print the recording in `expected/`. On evensong, the system's build must
//! print the same, except for the known differences that `c_tests::expected` applies.

use std::panic::{catch_unwind, AssertUnwindSafe};
use std::path::PathBuf;

use c_tests::compile::{self, compile, Against};
use c_tests::corosync::skip_without_corosync;
use c_tests::expected::{self, Kind};
use c_tests::{CorosyncDaemon, Daemon, Finished};

/// corosync keeps 3 MiB in `/dev/shm` for each connection, and one program opens 40. A container has 64 MB by default.
const SHARED_MEMORY: u64 = 256 << 20;

fn program(name: &str, against: Against) -> PathBuf {
    compile(&compile::source(&format!("{}/{name}.c", Kind::Both.directory())), against)
}

fn run_on_evensong(name: &str) -> Finished {
    let (program, daemon) = (program(name, Against::System), Daemon::start());
    daemon.client(&program).run()
}

fn check_on_corosync(name: &str, corosync: &mut CorosyncDaemon) {
    for against in [Against::System, Against::Staged] {
        let program = program(name, against);
        // Some programs kill the daemon.
        corosync.ensure_running();
        expected::on_corosync(name, &corosync.client(&program).run());
    }
}

#[test]
fn every_program_sees_the_same_on_both() {
    let shm = nix::sys::statvfs::statvfs("/dev/shm").expect("/dev/shm is mounted");
    if shm.blocks_available() * shm.fragment_size() < SHARED_MEMORY {
        return skip_without_corosync("corosync needs 256 MiB of free space in /dev/shm for these programs");
    }
    let Some(mut corosync) = CorosyncDaemon::start() else { return };
    let mut observe = |name: &str| {
        // Compile it first, so that the two threads do not both do so.
        program(name, Against::System);
        // A program mostly waits, so it runs on both daemons at the same time. Evensong's output is compared last,
        // because with `EVENSONG_RECORD=1` the run on corosync rewrites the recording.
        let on_evensong = std::thread::scope(|scope| {
            let on_evensong = scope.spawn(|| run_on_evensong(name));
            check_on_corosync(name, &mut corosync);
            on_evensong.join().expect("the run on evensong does not panic")
        });
        expected::on_evensong(name, Kind::Both, &on_evensong);
    };
    let sources = compile::sources(Kind::Both.directory());
    let names: Vec<_> = sources.iter().filter_map(|path| path.file_stem()?.to_str()).collect();
    // Run all programs even if one fails. The panic messages show the differences.
    let mut fails = |name: &&&str| catch_unwind(AssertUnwindSafe(|| observe(name))).is_err();
    let failed: Vec<_> = names.iter().filter(|name| fails(name)).collect();
    assert!(failed.is_empty(), "these programs print something else: {failed:?}");
}
