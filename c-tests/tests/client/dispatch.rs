//! The rules of `docs/programming/DISPATCH.md`: readiness of the descriptor, nested dispatch calls, and locked memory.

use std::fs;
use std::path::PathBuf;

use c_tests::compile::{compile, compile_as, source, Against};
use c_tests::generation::{AbiSource, Generation, CONFDB, CPG, EVS};
use c_tests::lab::{Config, Engine, Lab};
use c_tests::{Daemon, Program, Running, Setup};

/// The scenarios of `legacy/dispatch.c` in which a callback is active during other dispatch calls.
const NESTED: &[&str] = &["transfer", "nested", "deep", "stuck"];
/// The scenarios for the ways of waiting.
const WAITING: &[&str] = &["behind", "select", "edges", "one-shot", "signals", "blocking"];

fn current_cpg() -> Generation {
    CPG.into_iter().find(|generation| generation.soname == "libcpg.so.4").expect("the current soname")
}

fn program(generation: Generation) -> PathBuf {
    let flags: &[&str] = if generation.soname.starts_with("libevs") { &["-DEVS"] } else { &[] };
    generation.compile_with("legacy/dispatch.c", AbiSource::Header, flags)
}

fn start(generation: Generation, client: Program, scenarios: &[&str]) -> Running {
    generation.environment(client).args(scenarios).spawn()
}

fn expect_passed(running: Running, scenarios: &[&str]) {
    assert_eq!(running.finish().expect_success().stdout.lines().collect::<Vec<_>>(), scenarios);
}

fn play_in_every_generation(scenarios: &[&str]) {
    for generation in CPG.into_iter().chain(EVS) {
        let daemon = Daemon::start();
        expect_passed(start(generation, daemon.client(&program(generation)), scenarios), scenarios);
    }
}

fn cluster(nodes: usize) -> Option<Lab> {
    let lab = Lab::new(nodes)?;
    lab.configure(Config::default().section("quorum {\n  provider: corosync_votequorum\n}"));
    lab.form(&vec![Engine::Evensong; nodes]);
    Some(lab)
}

#[test]
fn a_callbacks_own_event_does_not_make_the_descriptor_readable() {
    play_in_every_generation(&["readable"]);
}

#[test]
fn an_active_callback_keeps_its_message_and_does_not_stop_later_ones() {
    play_in_every_generation(NESTED);
}

#[test]
fn every_way_of_waiting_receives_all_messages() {
    play_in_every_generation(WAITING);
}

#[test]
fn a_cmap_callback_dispatches_more_than_the_ring_buffer_holds() {
    assert_eq!(crate::run("client/nested_cmap.c"), "401 notifications\n");
}

#[test]
fn a_confdb_callback_dispatches_the_following_changes_in_order() {
    let (program, daemon) = (CONFDB[1].compile("client/nested_confdb.c", AbiSource::Header), Daemon::start());
    let done =
        daemon.client(&program).env("CMAPCTL", c_tests::stage::daemon().with_file_name("corosync-cmapctl")).run();
    assert_eq!(done.expect_success().stdout, "created inner\ndispatch: first\ndispatch: second\n");
}

#[test]
fn three_nodes_transfer_their_state_from_the_membership_callback() {
    let Some(lab) = cluster(3) else { return };
    let client = |node| lab.node(node).client(program(current_cpg()));
    let members = [1, 2, 3].map(|node| start(current_cpg(), client(node).env("MEMBERS", "3"), &["transfer"]));
    members.into_iter().for_each(|member| expect_passed(member, &["transfer"]));
    let scenarios = [&["readable"], &NESTED[1..], WAITING].concat();
    expect_passed(start(current_cpg(), client(1), &scenarios), &scenarios);
}

#[test]
fn wake_ups_that_the_kernel_refuses_are_repeated_in_both_directions() {
    let shim = |side: &str| {
        compile_as(&source("lab/no_buffers.c"), side, |cc| _ = cc.args(["-shared", "-fPIC", "-ldl", "-D", side]))
    };
    let failures = ["daemon", "client"].map(|side| c_tests::stage::scratch().join(format!("refused-sends-{side}")));
    failures.iter().for_each(|file| fs::write(file, "").expect("a writable directory"));
    let daemon = Setup::default().env("LD_PRELOAD", shim("DAEMON")).env("NO_BUFFERS", &failures[0]).start();
    let client = daemon.client(&program(current_cpg())).env("LD_PRELOAD", shim("CLIENT"));
    let scenarios = [&["readable"], NESTED, WAITING].concat();
    expect_passed(start(current_cpg(), client.env("NO_BUFFERS", &failures[1]), &scenarios), &scenarios);
    for file in failures {
        assert!(!fs::read(&file).expect("the file").is_empty(), "no failure in {}", file.display());
    }
}

#[test]
fn a_process_that_locks_its_memory_needs_no_more_than_with_corosync() {
    /// What an idle handle of corosync 3.1.7 makes resident.
    const COROSYNC_KIB: u64 = 7270;
    let Some(lab) = cluster(1) else { return };
    let done = lab.node(1).client(compile(&source("client/resident.c"), Against::Staged)).run();
    let sizes: Vec<u64> = done.expect_success().stdout.lines().map(|line| line.parse().expect("a number")).collect();
    assert!(sizes.len() == 5 && sizes.iter().all(|size| *size <= COROSYNC_KIB), "KiB per handle: {sizes:?}");
    let scenarios = [&["lock", "readable"], NESTED, WAITING].concat();
    expect_passed(start(current_cpg(), lab.node(1).client(program(current_cpg())), &scenarios), &scenarios);
}
