//! Messages many times as large as a client's ring buffer. Clients are notified only of complete messages, with any mix
//! of senders and readers, and the daemon releases the memory afterwards.

mod life;

use std::time::{Duration, Instant};

use c_tests::{Daemon, Setup};
use life::{config, finish, member, program, until};

/// How far the daemon's resident memory may stay above its initial value once all clients are gone, in KiB. It allows
/// for the 16 MiB of freed buffers that the daemon caches for a moment.
const LEFT_MAX: u64 = 20 << 10;
const TIMEOUT: Duration = Duration::from_secs(100);

/// Runs all members of `client/huge.c` on this daemon, and returns the output. `args` are the number of members, the
/// number of senders, and the message sizes. In the output, "whole" counts intact deliveries, "readable for nothing"
/// counts dispatches that found no event although the descriptor was readable, and "failed" counts the members
/// that failed.
fn huge(daemon: &Daemon, args: &[&str]) -> String {
    let began = Instant::now();
    let program = daemon.client(&program("client/huge.c")).args(["0", args[0]]);
    let done = program.args(args).timeout(TIMEOUT).run();
    c_tests::note(&format!("{args:?}: {:?}, daemon {} MiB", began.elapsed(), daemon.resident_kib() >> 10));
    done.expect_success().stdout.clone()
}

fn assert_memory_is_released(daemon: &Daemon, at_start: u64) {
    until("the memory is released", || daemon.resident_kib() < at_start + LEFT_MAX);
}

#[test]
fn clients_are_notified_only_of_complete_messages() {
    let daemon = Daemon::start();
    let at_start = daemon.resident_kib();
    let output = huge(&daemon, &["3", "1", "30000000", "100000000", "300000000"]);
    assert_eq!(output, "9 whole, 0 wrong, readable for nothing 0 times, 0 failed\n", "{}", daemon.log());
    assert_memory_is_released(&daemon, at_start);
    until("the cache is released too", || daemon.resident_kib() < at_start + (2 << 10));
}

#[test]
fn clients_that_send_each_other_large_messages_do_not_deadlock() {
    let daemon = Daemon::start();
    let at_start = daemon.resident_kib();
    let output = huge(&daemon, &["2", "2", "100000000", "2000000", "60000000"]);
    assert_eq!(output, "12 whole, 0 wrong, readable for nothing 0 times, 0 failed\n", "{}", daemon.log());
    assert_memory_is_released(&daemon, at_start);
}

#[test]
fn a_single_client_reads_its_large_message_after_sending_it() {
    let daemon = Daemon::start();
    let output = huge(&daemon, &["1", "1", "100000000", "9000000"]);
    assert_eq!(output, "2 whole, 0 wrong, readable for nothing 0 times, 0 failed\n", "{}", daemon.log());
}

#[test]
fn a_client_that_never_reads_large_messages_is_disconnected() {
    const RESIDENT_MAX: u64 = 250 << 10;
    let daemon = Setup::default().config(&config("reader_timeout_ms: 500; reader_backlog_soft: 64M")).start();
    let at_start = daemon.resident_kib();
    let deaf = member(&daemon, &["huge", "deaf=1"]);
    let elsewhere = member(&daemon, &["free", "send=1000", "gap_us=200", "quiet=1"]);
    let sender = member(&daemon, &["huge", "send=30000000", "count=10", "quiet=1"]);
    let mut peak = 0;
    until("the client is disconnected", || {
        peak = peak.max(daemon.resident_kib());
        daemon.log().contains(&format!("Connection of process {} closed: it has not read", deaf.pid()))
    });
    finish(sender);
    assert!(finish(elsewhere) > 100);
    assert!(peak < RESIDENT_MAX, "{peak} KiB");
    drop(deaf);
    assert_memory_is_released(&daemon, at_start);
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_a_killed_daemon_fails_the_transfers_in_progress() {
    c_tests::timed(life::STALL, || {
        let mut daemon = Daemon::start();
        let at_start = daemon.resident_kib();
        let members = daemon.client(&program("client/huge.c")).args(["0", "3", "3", "2", "300000000"]).spawn();
        until("a transfer is in progress", || daemon.resident_kib() > at_start + (50 << 10));
        daemon.kill();
        let began = Instant::now();
        let done = members.finish();
        // Each member prints the call that failed and its error code; 2 is `CS_ERR_LIBRARY`.
        let errors = done.stdout.lines().filter(|line| line.ends_with(": 2")).count();
        assert_eq!(errors, 3, "{}", done.stdout);
        assert!(done.stdout.ends_with("0 whole, 0 wrong, readable for nothing 0 times, 3 failed\n"), "{}", done.stdout);
        assert!(began.elapsed() < Duration::from_secs(5), "{:?}", began.elapsed());
    });
}

#[test]
fn a_message_for_which_there_is_no_memory_is_refused_at_once() {
    let daemon = Setup::default().config(&config("ipc_memory_max: 128M")).start();
    let output = huge(&daemon, &["1", "1", "100000000"]);
    // 26 is `CS_ERR_TOO_BIG`.
    assert_eq!(output, "cpg_mcast_joined: 26\n0 whole, 0 wrong, readable for nothing 0 times, 1 failed\n");
    let output = huge(&daemon, &["1", "1", "50000000"]);
    assert_eq!(output, "1 whole, 0 wrong, readable for nothing 0 times, 0 failed\n");
}

#[test]
fn an_incomplete_message_takes_memory_only_for_the_fragments_sent() {
    let daemon = Daemon::start();
    let at_start = daemon.resident_kib();
    // This client announces 2 GB and sends one fragment of 1 MB. It prints the number of fragments ("pieces") and the
    // result of the last; 1 is `CS_OK`.
    let mut claims = daemon.client(&program("hostile/half.c")).args(["huge", "2000000000", "1"]).spawn();
    claims.expect_line("1 pieces, then 1");
    assert!(daemon.resident_kib() < at_start + (16 << 10), "{} KiB", daemon.resident_kib());
    // This client sends 60 fragments of a message of 200 MB, and then stops.
    let mut stops = daemon.client(&program("hostile/half.c")).args(["huge", "200000000", "60"]).spawn();
    stops.expect_line("60 pieces, then 1");
    let kept = daemon.resident_kib();
    assert!(kept > at_start + (50 << 10) && kept < at_start + (100 << 10), "{kept} KiB");
    // Other members of the same group can still send.
    finish(member(&daemon, &["huge", "send=100000", "count=100", "quiet=1"]));
    drop((claims, stops));
    assert_memory_is_released(&daemon, at_start);
}
