//! Group members that do not read their events, called "deaf" after the option of `c/life/member.c`. Users of corosync
//! reported that such a client caused memory growth, hangs and log floods.
//!
//! The daemon blocks the senders of such a member's group for a bounded time, and then disconnects the member. No other
//! client loses a message, and other groups continue. The daemon's memory use stays bounded and returns to its earlier
//! level. A deaf member is not disconnected if the only sender that it blocks is itself.
//!
//! Members print reasons and errors as numbers: in `left PID 5`, 5 is `CPG_REASON_PROCDOWN`, and in `error 2`, 2 is
//! `CS_ERR_LIBRARY`.

mod life;

use std::time::{Duration, Instant};

use c_tests::{Daemon, Setup};
use life::{config, finish, logged, member, number, totals, until};
use nix::sys::signal::Signal;

/// The limit on the daemon's resident memory in KiB, however much is unread. It includes the shared memory that the
/// daemon has touched: two ring buffers of 8 MiB for each client.
const RESIDENT_MAX: u64 = 200 << 10;
/// How far the resident memory may stay above its initial value once all clients are gone, in KiB.
const LEFT_MAX: u64 = 16 << 10;

/// A daemon that blocks senders after 2 MiB of backlog, and disconnects the reader after `timeout_ms`.
fn with_small_backlogs(timeout_ms: u32) -> Daemon {
    let limits = format!("reader_timeout_ms: {timeout_ms}; reader_backlog_soft: 2M; reader_backlog_max: 32M");
    Setup::default().config(&config(&limits)).start()
}

/// A daemon that blocks senders after 64 MiB of backlog, and disconnects the reader after 4 s.
fn with_medium_backlogs() -> Daemon {
    Setup::default().config(&config("reader_timeout_ms: 4000; reader_backlog_soft: 64M")).start()
}

/// Samples the daemon's resident memory until the condition holds, and returns the peak in KiB.
fn peak_resident(daemon: &Daemon, mut holds: impl FnMut() -> bool) -> u64 {
    let mut peak = 0;
    until("the work is done", || {
        peak = peak.max(daemon.resident_kib());
        holds()
    });
    peak
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_a_deaf_member_is_disconnected_and_the_others_get_every_message() {
    c_tests::timed(life::STALL, || {
        const COUNT: u64 = 52_000; // Messages of 10 kB, about 500 MB in all.
        let daemon = with_medium_backlogs();
        let at_start = daemon.resident_kib();
        let healthy = member(&daemon, &["held", "quiet=1"]);
        let mut deaf = member(&daemon, &["held", "deaf=1"]);
        let elsewhere = member(&daemon, &["free", "send=1000", "gap_us=200", "quiet=1"]);
        let count = format!("count={COUNT}");
        let mut sender = member(&daemon, &["held", "send=10000", &count]);
        let buffering = peak_resident(&daemon, || daemon.log().contains("Backpressure:"));
        let began = Instant::now();
        assert_eq!(sender.expect_line("left"), format!("left {} 5", deaf.pid()));
        let held = began.elapsed();
        let sender_pid = sender.pid();
        let done = std::thread::spawn(move || finish(sender));
        let peak = peak_resident(&daemon, || done.is_finished()).max(buffering);
        assert_eq!(done.join().expect("the sender succeeds"), COUNT);
        c_tests::note(&format!("disconnected after {} ms, daemon at most {} MiB", held.as_millis(), peak >> 10));
        assert!(held < Duration::from_secs(5), "senders were blocked for {held:?}");
        assert!(peak < RESIDENT_MAX, "{peak} KiB");
        logged(&daemon, &format!("Connection of process {} closed: it has not read", deaf.pid()));
        let log_lines = daemon.log().lines().filter(|line| line.contains("[IPC")).count();
        assert!(log_lines <= 5, "too many log lines about clients:\n{}", daemon.log());
        let done = healthy.finish();
        assert_eq!(
            number(&totals(done.expect_success()), "others"),
            COUNT,
            "the healthy reader did not get exactly the messages that process {sender_pid} sent"
        );
        assert!(finish(elsewhere) > 100);
        assert!(deaf.ended().is_none(), "the deaf process ended after it was disconnected");
        drop(deaf);
        until("the memory is released", || daemon.resident_kib() < at_start + LEFT_MAX);
    });
}

#[test]
fn a_member_that_pauses_too_long_gets_a_gapless_prefix_and_then_an_error() {
    let daemon = with_medium_backlogs();
    let mut sleeper = member(&daemon, &["held", "quiet=1"]);
    assert!(sleeper.signal(Signal::SIGSTOP));
    let mut sender = member(&daemon, &["held", "send=5000", "count=20000"]);
    assert_eq!(sender.expect_line("left"), format!("left {} 5", sleeper.pid()));
    assert!(sleeper.signal(Signal::SIGCONT));
    let done = sleeper.finish();
    assert!(done.stdout.contains("error 2 dispatch"), "{}", done.stdout);
    assert!(!done.stdout.contains("wrong"), "a message was skipped or damaged before the error:\n{}", done.stdout);
    assert_eq!(finish(sender), 20_000);
}

#[test]
fn a_sender_that_does_not_read_its_own_messages_is_blocked_but_stays_connected() {
    let daemon = with_small_backlogs(500);
    let watcher = member(&daemon, &["other", "quiet=1"]);
    let deaf = member(&daemon, &["own", "deaf=1", "send=10000"]);
    // Four times the reader timeout.
    std::thread::sleep(Duration::from_secs(2));
    assert!(daemon.resident_kib() < RESIDENT_MAX, "{} KiB", daemon.resident_kib());
    logged(&daemon, &format!("process {} cannot send until it has read its own backlog", deaf.pid()));
    assert!(!daemon.log().contains("closed:"), "{}", daemon.log());
    drop(deaf);
    assert_eq!(watcher.finish().code(), Some(0));
}

#[test]
fn the_daemon_is_idle_after_a_blocked_sender_is_killed() {
    let daemon = with_small_backlogs(500);
    let _deaf = member(&daemon, &["held", "deaf=1"]);
    let mut sender = member(&daemon, &["held", "send=10000", "quiet=1"]);
    // Long enough for the sender to be blocked.
    std::thread::sleep(Duration::from_millis(200));
    assert!(sender.signal(Signal::SIGKILL));
    let wake_ups = || {
        let text = std::fs::read_to_string(format!("/proc/{}/status", daemon.pid())).unwrap_or_default();
        let line = text.lines().find(|line| line.starts_with("voluntary_ctxt_switches")).unwrap_or_default();
        line.split_whitespace().last().and_then(|count| count.parse::<u64>().ok()).unwrap_or_default()
    };
    let idle = || {
        let before = wake_ups();
        std::thread::sleep(Duration::from_millis(500));
        wake_ups() - before < 10
    };
    until("the daemon is idle", idle);
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_many_deaf_members_block_senders_no_longer_than_one() {
    c_tests::timed(life::STALL, || {
        let daemon = with_small_backlogs(500);
        let at_start = daemon.resident_kib();
        let deaf: Vec<_> = (0..10).map(|_| member(&daemon, &["held", "deaf=1"])).collect();
        let healthy = member(&daemon, &["held", "quiet=1"]);
        let began = Instant::now();
        let mut sender = member(&daemon, &["held", "send=10000", "count=5000"]);
        for _ in &deaf {
            sender.expect_line("left");
        }
        // The deaf members' timeouts run concurrently and do not add up.
        let held = began.elapsed();
        assert!(held < Duration::from_secs(4), "the sender was blocked for {held:?}");
        let done = std::thread::spawn(move || finish(sender));
        let peak = peak_resident(&daemon, || done.is_finished());
        assert_eq!(done.join().expect("the sender succeeds"), 5000);
        assert!(peak < RESIDENT_MAX, "{peak} KiB");
        assert_eq!(number(&totals(healthy.finish().expect_success()), "others"), 5000);
        drop(deaf);
        until("the memory is released", || daemon.resident_kib() < at_start + LEFT_MAX);
    });
}

#[test]
fn other_groups_continue_while_one_is_blocked() {
    let daemon = with_small_backlogs(3000);
    let rate = |seconds: u64| {
        let free = member(&daemon, &["free", "send=1000", "quiet=1"]);
        std::thread::sleep(Duration::from_secs(seconds));
        finish(free) as f64 / seconds as f64
    };
    let before = rate(1);
    let deaf = member(&daemon, &["held", "deaf=1"]);
    let sender = member(&daemon, &["held", "send=10000", "quiet=1"]);
    // Wait long enough for the deaf member's ring buffer to fill.
    std::thread::sleep(Duration::from_millis(500));
    let during = rate(1);
    assert!(!daemon.log().contains("has not read"), "the deaf member was disconnected before the measurement ended");
    c_tests::note(&format!("throughput beside a blocked group: {:.2} of the unloaded rate", during / before));
    // The benchmark checks the ratio. Other tests compete for the CPUs here, so this test only requires progress.
    assert!(during > 100.0, "the other group stalled: {during} messages a second, {before} before");
    drop(deaf);
    assert!(finish(sender) > 0);
}

/// Messages that the library has accepted are delivered even if their sender exits while a deaf member blocks it.
#[test]
fn messages_that_a_blocked_sender_left_behind_are_delivered() {
    // Messages of 10 kB. The total exceeds the deaf member's ring buffer and soft limit together, but the excess fits
    // into the sender's request ring buffer.
    const COUNT: u64 = 1200;
    let daemon = with_small_backlogs(60_000);
    let mut healthy = member(&daemon, &["held"]);
    let _deaf = member(&daemon, &["held", "deaf=1"]);
    let mut sender = member(&daemon, &["held", "send=10000", "count=1200", "deaf=1", "quiet=1"]);
    let pid = sender.pid();
    sender.close_stdin();
    assert_eq!(number(&sender.expect_line("sent"), "sent"), COUNT);
    drop(sender);
    assert_eq!(healthy.expect_line("left"), format!("left {pid} 5"));
    logged(&daemon, &format!("process {pid} cannot send"));
    assert_eq!(number(&totals(healthy.finish().expect_success()), "others"), COUNT);
}
