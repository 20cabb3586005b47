//! The libraries in a process whose system calls fail. `c/client/refused.c` describes the scenarios.

use c_tests::compile::{compile, source, Against};
use c_tests::Daemon;

fn play(scenario: &str) {
    let (program, daemon) = (compile(&source("client/refused.c"), Against::Staged), Daemon::start());
    let done = daemon.client(&program).arg(scenario).arg(daemon.pid().to_string()).run();
    assert_eq!(done.expect_success().stdout, "done\n");
}

#[test]
fn without_poll_a_dispatch_call_sleeps_and_notices_the_end_of_the_daemon() {
    play("dispatch");
}

#[test]
fn without_poll_the_supervisor_sleeps_and_notices_the_end_of_its_child() {
    play("supervisor");
}

#[test]
fn libsam_repeats_packets_for_which_the_kernel_has_no_memory() {
    play("packets");
}
