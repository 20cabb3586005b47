//! The descriptors of a replica and of a candidate pass libcpg's tests of the descriptor (`client/dispatch.rs`).

use c_tests::checker::{expect_clean, Checker};
use c_tests::{Daemon, Program};

use crate::{build, TIMEOUT};

const SOURCE: &str = "replica/descriptor.c";
const KINDS: [&str; 2] = ["replica", "election"];

fn client(daemon: &Daemon) -> Program {
    daemon.client(&build(SOURCE, false)).timeout(2 * TIMEOUT)
}

fn play_with(client: impl Fn(&Daemon) -> Program, scenarios: &[&str]) {
    for kind in KINDS {
        let daemon = Daemon::start();
        let done = client(&daemon).arg(kind).args(scenarios).run();
        assert_eq!(Vec::from_iter(done.stdout.lines()), scenarios, "{kind}: {}", done.stderr);
        expect_clean(&done);
    }
}

#[test]
fn a_callbacks_own_event_does_not_make_the_descriptor_readable() {
    play_with(client, &["readable"]);
}

#[test]
fn an_active_callback_keeps_its_result_and_does_not_stop_later_ones() {
    play_with(client, &["nested", "deep", "stuck"]);
}

#[test]
fn every_way_of_waiting_receives_all_completions() {
    play_with(client, &["behind", "select", "edges", "one-shot", "signals", "blocking"]);
}

#[test]
fn a_dispatch_that_leaves_work_makes_a_new_edge() {
    play_with(client, &["chain", "leftover"]);
}

#[test]
fn an_edge_triggered_loop_learns_that_the_daemon_is_gone() {
    for kind in KINDS {
        let mut daemon = Daemon::start();
        let mut program = client(&daemon).args([kind, "ending"]).spawn();
        program.expect_line("kill the daemon");
        daemon.kill();
        program.finish().expect_success();
    }
}

#[test]
fn threads_that_share_a_handle_are_clean_under_thread_sanitizer() {
    if Checker::Thread.is_available() {
        play_with(|daemon| Checker::Thread.client(daemon, SOURCE), &["stuck", "edges"]);
    }
}
