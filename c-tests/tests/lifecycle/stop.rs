//! Stopping the daemon: it exits promptly and cleanly, whatever its clients do.

use std::time::{Duration, Instant};

use c_tests::{Daemon, Running, Setup};
use nix::sys::signal::Signal;

use crate::life::{config, logged, member, program, until};

/// Starts clients of all kinds: 50 idle connections, five that send continuously, and one suspended by `SIGSTOP`.
fn clients_of_all_kinds(daemon: &Daemon) -> Vec<Running> {
    let mut idle = daemon.client(&program("life/idle.c")).args(["40", "10"]).spawn();
    idle.expect_line("open 50");
    let sending = (0..5).map(|_| member(daemon, &["busy", "send=2000", "quiet=1"]));
    let mut clients: Vec<Running> = sending.collect();
    let mut stopped = member(daemon, &["other", "send=1000", "quiet=1"]);
    assert!(stopped.signal(Signal::SIGSTOP));
    clients.extend([idle, stopped]);
    clients
}

fn stops_on(signal: Signal) {
    let mut daemon = Daemon::start();
    let mut clients = clients_of_all_kinds(&daemon);
    // Let requests queue up at the daemon.
    std::thread::sleep(Duration::from_millis(300));
    daemon.signal(signal);
    let took = until("the daemon ends", || !daemon.is_running());
    assert!(took < Duration::from_secs(5), "{signal}: {took:?}");
    assert!(daemon.wait().success(), "{signal} must cause a clean exit");
    c_tests::note(&format!("{signal}: {} ms with 50 idle, 5 sending, 1 stopped client", took.as_millis()));
    logged(&daemon, signal.as_str());
    logged(&daemon, "exiting");
    // The five senders notice the exit, and get `CS_ERR_LIBRARY`.
    for member in &mut clients[..5] {
        member.expect_line("error 2");
    }
    assert!(!daemon.run_dir().join("ipc.sock").exists(), "the socket was not removed");
}

/// Users of corosync reported that the daemon did not exit on SIGTERM.
#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_stops_within_five_seconds_on_term() {
    c_tests::timed(crate::life::STALL, || {
        stops_on(Signal::SIGTERM);
    });
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_stops_within_five_seconds_on_int() {
    c_tests::timed(crate::life::STALL, || {
        stops_on(Signal::SIGINT);
    });
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_stops_within_five_seconds_on_quit() {
    c_tests::timed(crate::life::STALL, || {
        stops_on(Signal::SIGQUIT);
    });
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_a_stop_ends_with_success() {
    c_tests::timed(crate::life::STALL, || {
        let mut daemon = Setup::default().config(&config("reader_timeout_ms: 60000")).start();
        let _deaf = member(&daemon, &["held", "deaf=1"]);
        let _sending = member(&daemon, &["held", "send=100000", "quiet=1"]);
        // Wait until flow control blocks the sender because the other member does not read.
        std::thread::sleep(Duration::from_millis(300));
        let (status, took) = daemon.stop();
        assert!(status.success() && took < Duration::from_secs(5), "{status} after {took:?}");
    });
}

/// Users of corosync reported that a second start failed with only an error number.
#[test]
fn a_second_start_is_refused_and_leaves_the_first_alone() {
    let daemon = Daemon::start();
    let witness = member(&daemon, &["good", "send=100", "gap_us=1000"]);
    let second = daemon.program_line().run();
    assert_eq!(second.code(), Some(18), "{}", second.stderr);
    let pid = daemon.pid().to_string();
    assert!(second.stderr.contains(&pid) && second.stderr.contains("evensongd.pid"), "{}", second.stderr);
    assert!(second.stderr.lines().count() <= 3, "the error must be short: {}", second.stderr);
    assert!(crate::life::finish(witness) > 0);
    member(&daemon, &["good"]);
}

#[test]
fn a_start_while_the_old_one_stops_is_refused_or_serves() {
    let mut daemon = Daemon::start();
    for _ in 0..5 {
        let _clients = clients_of_all_kinds(&daemon);
        daemon.signal(Signal::SIGTERM);
        // While the old daemon still runs, the new one exits with status 18 (`ALREADY_RUNNING`). If the old one has
        // already exited, the new one starts.
        let mut early = daemon.program_line().spawn();
        let began = Instant::now();
        let refused = loop {
            if let Some(status) = early.ended() {
                break Some(status);
            }
            if early.stderr_text().contains("Ready for clients") {
                break None;
            }
            assert!(began.elapsed() < crate::life::TIMEOUT, "neither refused nor ready: {}", early.stderr_text());
            std::thread::sleep(Duration::from_millis(2));
        };
        match refused {
            Some(status) => assert_eq!(status.code(), Some(18), "{}", early.stderr_text()),
            None => {
                assert!(early.signal(Signal::SIGTERM));
                assert!(early.wait_within(Duration::from_secs(60)).is_some_and(|status| status.success()));
            }
        }
        until("the first daemon has exited", || !daemon.is_running());
        daemon.restart();
    }
}

#[test]
fn a_stale_pid_file_and_socket_do_not_hinder_a_start() {
    let mut daemon = Setup::default().prepare();
    let run = daemon.run_dir();
    std::fs::create_dir_all(&run).expect("a writable directory");
    std::fs::write(run.join("evensongd.pid"), "1\n").expect("a writable file");
    std::fs::write(run.join("ipc.sock"), "").expect("a writable file");
    daemon.restart();
    let text = std::fs::read_to_string(run.join("evensongd.pid")).expect("the pid file is there");
    assert_eq!(text.trim(), daemon.pid().to_string());
    member(&daemon, &["good"]);
    assert!(daemon.stop().0.success());
    let text = std::fs::read_to_string(run.join("evensongd.pid")).unwrap_or_default();
    assert_eq!(text, "", "the pid file must not name a daemon that has exited");
}
