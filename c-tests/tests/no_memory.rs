//! The libraries in a process whose `malloc` fails.

use std::collections::BTreeSet;

use c_tests::compile::{compile_as, source, Against};
use c_tests::{stage, Daemon};

/// Runs a program of `c/client`, compiled with further `options`.
fn run(name: &str, options: &[&str]) {
    let program = compile_as(&source(&format!("client/{name}.c")), "starved", |cc| {
        Against::Staged.arguments(&stage::usr(), cc.args(options));
    });
    let daemon = Daemon::start();
    assert_eq!(daemon.client(&program).run().expect_success().stdout, "done\n");
}

#[test]
fn ordinary_calls_work_and_large_ones_report_the_lack_of_memory() {
    run("starved", &[]);
}

#[test]
fn large_sa_forum_calls_report_the_lack_of_memory() {
    run("starved_saf", &["-lSaCkpt", "-lSaEvt", "-lSaMsg"]);
}

#[test]
fn listings_of_confdb_report_the_lack_of_memory() {
    let headers = format!("-I{}/evensong/legacy/corosync-1.4", stage::include().display());
    run("starved_confdb", &[&headers, "-l:libconfdb.so.4"]);
}

#[test]
fn every_generation_refuses_new_handles_and_recovers() {
    let program = compile_as(&source("client/starved_initialize.c"), "starved", |cc| {
        cc.arg("-ldl");
    });
    let table = std::fs::read_to_string(stage::root().join("ffi/abi/upstream.tsv")).expect("the table of symbols");
    let mut exports = BTreeSet::new();
    for row in table.lines().filter(|row| !row.starts_with('#')) {
        let columns = Vec::from_iter(row.split('\t'));
        exports.insert((columns[0], columns[1]));
    }
    let corosync = ["cpg", "evs", "cmap", "corosync_cfg", "openais_cfg", "confdb", "quorum", "votequorum", "pload"];
    let corosync = corosync.map(|prefix| format!("{prefix}_initialize"));
    let saf = ["Ckpt", "Clm", "Evt", "Lck", "Msg", "Tmr"].map(|service| format!("sa{service}Initialize"));
    exports.retain(|(soname, function)| {
        corosync.iter().chain(&saf).any(|name| name == function) && stage::lib().join(soname).exists()
    });
    assert!(exports.len() > 40, "{exports:?}");
    let daemon = Daemon::start();
    for (soname, function) in exports {
        daemon.client(&program).args([soname, function]).run().expect_success();
    }
}
