//! Runs the C programs of `c/behaviour` and `c/ours` on evensong, and compares their output with the recordings in
//! `expected/`.
//!
//! The output of the programs in `c/behaviour` was recorded on corosync. On evensong it may deviate only as listed in
//! `expected/NAME.differences`. The programs in `c/ours` run only on evensong. `programs.in` lists all programs.

use c_tests::compile::{self, compile, Against};
use c_tests::expected::{self, Kind};
use c_tests::{Daemon, Setup};

fn observe(name: &str, kind: Kind) {
    let program = compile(&compile::source(&format!("{}/{name}.c", kind.directory())), Against::Staged);
    let daemon = Daemon::start();
    expected::on_evensong(name, kind, &daemon.client(&program).run());
}

macro_rules! programs {
    ($kind:ident, $list:ident: $($name:ident)*) => {
        const $list: &[&str] = &[$(stringify!($name)),*];
        $(#[test] fn $name() { observe(stringify!($name), Kind::$kind); })*
    };
}

include!("programs.in");

/// A single node normally delivers messages without packing them into frames. `always_frame` disables that shortcut.
#[test]
fn messages_are_fragmented_and_reassembled() {
    let text = format!("{}evensong {{\n  always_frame: yes\n}}\n", c_tests::daemon::CONFIG);
    for name in ["cpg_boundaries", "cpg_atomic_limit", "cpg_mcast", "cpg_zcb"] {
        let program = compile(&compile::source(&format!("{}/{name}.c", Kind::Both.directory())), Against::Staged);
        let daemon = Setup::default().config(&text).start();
        expected::on_evensong(name, Kind::Both, &daemon.client(&program).run());
    }
}

#[test]
fn every_program_is_listed() {
    for (kind, list) in [(Kind::Both, BOTH), (Kind::EvensongOnly, EVENSONG_ONLY)] {
        let sources = compile::sources(kind.directory());
        let names: Vec<_> = sources.iter().filter_map(|path| path.file_stem()?.to_str()).collect();
        assert_eq!(names, list, "tests/programs.in must list the files of c/{}", kind.directory());
    }
}
