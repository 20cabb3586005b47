//! Binaries run on the other implementation without being rebuilt.
//!
//! A program that was built against Debian's libcpg-dev runs on evensong with only `LD_LIBRARY_PATH` changed, and one
//! that was built against evensong runs on corosync. `same_output.rs` compares the results of single calls; here the
//! programs exchange many messages.

mod life;

use std::path::Path;
use std::time::Duration;

use c_tests::compile::{compile, source, Against};
use c_tests::{skip, CorosyncDaemon, Daemon, Program};

/// Programs that need only libcpg, with arguments for a short run.
const BENCHES: [(&str, &[&str]); 4] = [
    ("cpgbench", &["-t", "0.2", "-s", "64,1400,70000,1500000"]),
    ("cpgbenchzc", &["-t", "0.2", "-s", "64,1400,70000"]),
    ("cpglat", &["-t", "0.2", "-s", "100"]),
    ("plainloop", &["-t", "0.2", "-s", "64,1400", "-V"]),
];

/// Runs two members that send to each other, and then every benchmark once.
fn work(client: impl Fn(&Path) -> Program, against: Against) {
    let member = compile(&source("life/member.c"), against);
    let start = |args: &[&str]| {
        let mut running = client(&member).args(args).timeout(Duration::from_secs(60)).spawn();
        running.expect_line("joined");
        running
    };
    let members = [["cross", "send=100", "count=2000"], ["cross", "send=70000", "count=50"]].map(|args| start(&args));
    for (member, count) in members.into_iter().zip([2000, 50]) {
        assert_eq!(life::finish(member), count);
    }
    for (name, args) in BENCHES {
        let program = compile(&source(&format!("../../tools/bench/c/{name}.c")), against);
        let done = client(&program).args(args).timeout(Duration::from_secs(60)).run();
        assert!(done.code() == Some(0) && !done.stdout.is_empty(), "{name}: {}{}", done.stdout, done.stderr);
    }
}

/// The line of `ldd` that shows which libcpg the program would load.
fn library(program: Program) -> String {
    let done = program.under(&["ldd"]).run();
    let line = done.stdout.lines().find(|line| line.contains("libcpg.so.4"));
    line.unwrap_or_else(|| panic!("no libcpg:\n{}", done.stdout)).to_owned()
}

#[test]
fn programs_built_against_corosync_run_on_evensong() {
    if !Path::new("/usr/include/corosync/cpg.h").exists() {
        assert!(std::env::var_os(c_tests::corosync::REQUIRE).is_none_or(|value| value != "1"), "no libcpg-dev");
        skip!("libcpg-dev is not installed (`make deps COROSYNC=1` installs it)");
    }
    let daemon = Daemon::start();
    let member = compile(&source("life/member.c"), Against::System);
    assert!(library(daemon.client(&member)).contains("stage/usr/lib"), "the client does not load evensong's libcpg");
    work(|path| daemon.client(path), Against::System);
}

#[test]
fn programs_built_against_evensong_run_on_corosync() {
    let Some(corosync) = CorosyncDaemon::start() else { return };
    let member = compile(&source("life/member.c"), Against::Staged);
    assert!(!library(corosync.client(&member)).contains("stage/usr/lib"), "the client still loads evensong's libcpg");
    work(|path| corosync.client(path), Against::Staged);
}
