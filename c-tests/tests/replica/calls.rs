//! Runs the scenes of `c/replica/calls.c`, each on a daemon of its own.

use c_tests::checker::{expect_clean, Checker};
use c_tests::lab::{Config, Engine, Lab};
use c_tests::{stage, Daemon, Program};
use nix::sys::signal::Signal;

use crate::{build, TIMEOUT};

fn scene(daemon: &Daemon, name: &str, is_static: bool) -> Program {
    daemon.client(&build("replica/calls.c", is_static)).arg(name).timeout(TIMEOUT)
}

/// The library must not print, not even when a callback fails.
fn passes(name: &str) {
    let daemon = Daemon::start();
    let program = scene(&daemon, name, false).env("DIRECTORY", daemon.dir().join("calls"));
    assert_eq!(program.run().expect_success().stderr, "");
}

#[test]
fn an_update_of_any_allowed_size_returns_its_result_and_a_larger_one_is_refused() {
    passes("results");
}

#[test]
fn null_pointers_and_invalid_values_are_named_and_have_no_effect() {
    passes("arguments");
}

#[test]
fn options_are_validated_and_structures_of_a_later_release_are_accepted() {
    passes("structures");
}

#[test]
fn the_shorter_structures_of_the_first_release_work_and_are_not_overrun() {
    passes("first_release");
}

#[test]
fn every_function_refuses_a_stale_handle() {
    passes("stale");
}

#[test]
fn a_child_is_refused_only_if_its_parent_had_a_handle() {
    passes("forks");
}

#[test]
fn a_callback_may_submit_but_gets_an_error_where_it_would_deadlock() {
    passes("callbacks");
}

#[test]
fn a_failed_apply_stops_its_replica_and_is_named() {
    passes("failed_apply");
}

#[test]
fn a_failed_apply_is_contained_in_a_static_program_too() {
    scene(&Daemon::start(), "failed_apply", true).run().expect_success();
}

#[test]
fn a_saved_state_resumes_unless_the_program_refuses_the_loss() {
    passes("saved");
}

#[test]
fn an_empty_snapshot_is_loaded_from_a_directory_and_a_failed_restore_leaves_it_intact() {
    passes("directory");
}

#[test]
fn a_failed_snapshot_for_the_directory_is_named_and_repeated() {
    passes("failed_snapshot");
}

#[test]
fn a_poll_loop_never_blocks_and_its_outstanding_calls_are_bounded() {
    passes("polling");
}

#[test]
fn finalizing_completes_each_submission_once_and_ends_a_blocking_dispatch() {
    passes("finalizing");
}

#[test]
fn the_threads_of_the_library_block_all_signals_except_those_of_faults() {
    passes("signals");
}

#[test]
fn a_crash_in_a_callback_reaches_the_handler_of_the_program() {
    passes("handled_crash");
}

#[test]
fn address_sanitizer_names_the_callback_that_has_crashed() {
    if !Checker::Address.is_available() {
        return;
    }
    let report = Checker::Address.client(&Daemon::start(), "replica/calls.c").arg("crash").run().stderr;
    assert!(report.contains("AddressSanitizer: SEGV") && report.contains(" in apply "), "{report}");
}

#[test]
fn thread_sanitizer_reports_a_real_race_on_the_state_and_no_false_one() {
    if !Checker::Thread.is_available() {
        return;
    }
    let run = |name: &str| Checker::Thread.client(&Daemon::start(), "replica/calls.c").arg(name).run();
    for name in ["results", "callbacks", "failed_apply", "saved", "finalizing"] {
        expect_clean(&run(name));
    }
    let report = run("race").stderr;
    assert_eq!(report.matches("WARNING: ThreadSanitizer").count(), 1, "{report}");
    assert!(report.contains("data race") && report.contains("global 'unguarded'"), "{report}");
}

#[test]
fn a_candidate_leads_until_it_resigns_or_stops_campaigning() {
    passes("elections");
}

#[test]
fn a_frozen_daemon_leaves_an_outcome_unknown_and_a_dead_one_ends_the_handles() {
    let mut daemon = Daemon::start();
    let mut program = scene(&daemon, "daemon_fails", false).spawn();
    program.expect_line("pause");
    daemon.signal(Signal::SIGSTOP);
    program.say("");
    program.expect_line("kill");
    daemon.kill();
    program.say("");
    program.finish().expect_success();
}

#[test]
fn an_absent_daemon_is_named() {
    let mut daemon = Daemon::start();
    daemon.kill();
    scene(&daemon, "no_daemon", false).run().expect_success();
}

#[test]
fn corosync_is_named_as_an_unsuitable_daemon() {
    let Some(lab) = Engine::Corosync.is_available().then(|| Lab::new(1)).flatten() else { return };
    lab.configure(Config::default());
    lab.form(&[Engine::Corosync]);
    let program = lab.node(1).program(build("replica/calls.c", false)).env("LD_LIBRARY_PATH", stage::lib());
    program.arg("no_daemon").run().expect_success();
}
