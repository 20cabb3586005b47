//! Messages many times as large as a ring: programs are told of whole ones only, whoever sends and reads, and the
//! daemon's memory comes back.

mod life;

use std::time::{Duration, Instant};

use c_tests::{Daemon, Setup};
use life::{config, finish, member, program, until};

/// What the daemon may have more than at its start, in KiB, once all are gone: 16 MiB are held ready for a moment.
const LEFT_MAX: u64 = 20 << 10;
const PATIENCE: Duration = Duration::from_secs(100);

/// Runs `client/huge.c` with all members; returns what it said.
fn huge(daemon: &Daemon, args: &[&str]) -> String {
    let began = Instant::now();
    let program = daemon.client(&program("client/huge.c")).args(["0", args[0]]);
    let done = program.args(args).timeout(PATIENCE).run();
    c_tests::note(&format!("{args:?}: {:?}, daemon {} MiB", began.elapsed(), daemon.resident_kib() >> 10));
    done.expect_success().stdout.clone()
}

fn memory_comes_back(daemon: &Daemon, at_start: u64) {
    until("the memory is back", || daemon.resident_kib() < at_start + LEFT_MAX);
}

#[test]
fn programs_are_told_of_large_messages_when_they_are_whole() {
    let daemon = Daemon::start();
    let at_start = daemon.resident_kib();
    let said = huge(&daemon, &["3", "1", "30000000", "100000000", "300000000"]);
    assert_eq!(said, "9 whole, 0 wrong, readable for nothing 0 times, 0 failed\n", "{}", daemon.log());
    memory_comes_back(&daemon, at_start);
    until("all of it is back", || daemon.resident_kib() < at_start + (2 << 10));
}

#[test]
fn programs_that_send_each_other_large_messages_do_not_wait_for_each_other() {
    let daemon = Daemon::start();
    let at_start = daemon.resident_kib();
    let said = huge(&daemon, &["2", "2", "100000000", "2000000", "60000000"]);
    assert_eq!(said, "12 whole, 0 wrong, readable for nothing 0 times, 0 failed\n", "{}", daemon.log());
    memory_comes_back(&daemon, at_start);
}

#[test]
fn a_program_alone_reads_its_large_message_after_it_has_sent_it() {
    let daemon = Daemon::start();
    let said = huge(&daemon, &["1", "1", "100000000", "9000000"]);
    assert_eq!(said, "2 whole, 0 wrong, readable for nothing 0 times, 0 failed\n", "{}", daemon.log());
}

#[test]
fn one_who_never_reads_is_disconnected_from_among_large_messages_too() {
    const MOST: u64 = 250 << 10;
    let daemon = Setup::default().config(&config("reader_timeout_ms: 500; reader_backlog_soft: 64M")).start();
    let at_start = daemon.resident_kib();
    let deaf = member(&daemon, &["huge", "deaf=1"]);
    let elsewhere = member(&daemon, &["free", "send=1000", "gap_us=200", "quiet=1"]);
    let sender = member(&daemon, &["huge", "send=30000000", "count=10", "quiet=1"]);
    let mut most = 0;
    until("it is disconnected", || {
        most = most.max(daemon.resident_kib());
        daemon.log().contains(&format!("Connection of process {} closed: it has not read", deaf.pid()))
    });
    finish(sender);
    assert!(finish(elsewhere) > 100);
    assert!(most < MOST, "{most} KiB");
    drop(deaf);
    memory_comes_back(&daemon, at_start);
}

#[test]
fn timed_a_killed_daemon_ends_what_is_under_way() {
    c_tests::timed(life::STALL, || {
        let mut daemon = Daemon::start();
        let at_start = daemon.resident_kib();
        let members = daemon.client(&program("client/huge.c")).args(["0", "3", "3", "2", "300000000"]).spawn();
        until("a message is under way", || daemon.resident_kib() > at_start + (50 << 10));
        daemon.kill();
        let began = Instant::now();
        let done = members.finish();
        // Each says which call failed, and with what.
        let errors = done.stdout.lines().filter(|line| line.ends_with(": 2")).count();
        assert_eq!(errors, 3, "{}", done.stdout);
        assert!(done.stdout.ends_with("0 whole, 0 wrong, readable for nothing 0 times, 3 failed\n"), "{}", done.stdout);
        assert!(began.elapsed() < Duration::from_secs(5), "{:?}", began.elapsed());
    });
}

#[test]
fn a_message_for_which_there_is_no_memory_is_refused_at_once() {
    let daemon = Setup::default().config(&config("ipc_memory_max: 128M")).start();
    let said = huge(&daemon, &["1", "1", "100000000"]);
    assert_eq!(said, "cpg_mcast_joined: 26\n0 whole, 0 wrong, readable for nothing 0 times, 1 failed\n");
    let said = huge(&daemon, &["1", "1", "50000000"]);
    assert_eq!(said, "1 whole, 0 wrong, readable for nothing 0 times, 0 failed\n");
}

#[test]
fn half_a_message_takes_what_was_sent_and_no_more() {
    let daemon = Daemon::start();
    let at_start = daemon.resident_kib();
    let mut claims = daemon.client(&program("hostile/half.c")).args(["huge", "2000000000", "1"]).spawn();
    claims.expect_line("1 pieces, then 1");
    assert!(daemon.resident_kib() < at_start + (16 << 10), "{} KiB", daemon.resident_kib());
    let mut stops = daemon.client(&program("hostile/half.c")).args(["huge", "200000000", "60"]).spawn();
    stops.expect_line("60 pieces, then 1");
    let kept = daemon.resident_kib();
    assert!(kept > at_start + (50 << 10) && kept < at_start + (100 << 10), "{kept} KiB");
    // Others go on, in the same group.
    finish(member(&daemon, &["huge", "send=100000", "count=100", "quiet=1"]));
    drop((claims, stops));
    memory_comes_back(&daemon, at_start);
}
