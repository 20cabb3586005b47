//! A clean stop first sends the messages that the daemon has accepted, and logs those that it cannot send.

use std::fs::File;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::time::{Duration, Instant};

use c_tests::lab::Engine::{Corosync, Evensong};
use c_tests::lab::{Config, Lab};
use c_tests::stage;
use nix::sys::signal::Signal;
use nix::sys::stat::Mode;

use crate::client::{CS_ERR_LIBRARY, CS_OK};
use crate::queued::{pair, pair_with, program, with_corosyncs_library, Queued, BACKLOG, SIZE};
use crate::{defaults, logs, ring, TIMEOUT};

fn with_quorum() -> Config {
    defaults().section("quorum {\n  provider: corosync_votequorum\n}")
}

fn cfgtool(lab: &Lab, node: usize, arguments: &[&str]) {
    lab.node(node).client(stage::usr().join("sbin/corosync-cfgtool")).args(arguments).run().expect_success();
}

/// Waits for the end of node 1. Returns whether it was clean, and the number of messages that its log reports as lost.
fn ends(lab: &Lab, sender: &Queued) -> (bool, u64) {
    let status = lab.node(1).ended_within(TIMEOUT).unwrap_or_else(|| panic!("it does not stop\n{}", logs(lab)));
    let log = lab.node(1).log();
    let Some((_, rest)) = log.split_once("stops without having sent ") else { return (status.success(), 0) };
    let (count, rest) = rest.split_once(" accepted messages of process ").expect("the rest of the line");
    // The node's processes may have a pid namespace of their own.
    let own = std::fs::read_to_string(format!("/proc/{}/status", sender.process.pid())).expect("the sender runs");
    let pids = own.lines().find(|line| line.starts_with("NSpid:")).expect("Linux lists the pids");
    assert_eq!(rest.split_whitespace().next(), pids.split_whitespace().last(), "{log}");
    (status.success(), count.parse().expect("a number"))
}

/// corosync loses such a burst in some runs, so the test does not run on it.
#[test]
fn a_burst_before_a_leave_and_a_stop_arrives() {
    let Some(lab) = ring(&[Evensong; 3], with_quorum()) else { return };
    let [mut sender, reader] = pair(&lab, 100);
    sender.queue(16);
    sender.succeeds("leave");
    sender.succeeds("finalize");
    assert!(lab.node(1).stop().0.success());
    assert_eq!(reader.sees("left"), "joined 0\nleft 16 2\n");
}

/// The sender never stops by itself, so the stop would last until its limit if the daemon went on accepting messages.
#[test]
fn a_stop_refuses_new_messages_and_delivers_all_accepted_ones() {
    for (by_command, corosync_library) in [(false, false), (true, false), (false, true)] {
        if corosync_library && !Corosync.is_available() {
            return;
        }
        let Some(lab) = ring(&[Evensong; 2], with_quorum()) else { return };
        let program = if corosync_library { with_corosyncs_library(&lab, 1) } else { program(&lab, 1) };
        let [mut sender, mut reader] = pair_with(&lab, 30, &program);
        sender.process.say(&format!("send 1000000 {SIZE}"));
        crate::until(&lab, "messages flow", || reader.received() > 10);
        match by_command {
            true => cfgtool(&lab, 1, &["-H"]),
            false => lab.node(1).signal(Signal::SIGTERM),
        }
        assert_eq!(ends(&lab, &sender), (true, 0), "{}", logs(&lab));
        let done = sender.answer();
        assert_eq!(done.result, CS_ERR_LIBRARY);
        assert_eq!(reader.sees("left"), format!("joined 0\nleft {} 3\n", done.sent));
    }
}

#[test]
fn a_stop_gives_up_on_a_stalled_ring_and_logs_the_unsent_messages() {
    let Some(lab) = ring(&[Evensong; 2], defaults().token(2000).totem("consensus: 100000")) else { return };
    let [mut sender, _reader] = pair(&lab, 1000);
    lab.node(2).pause();
    // Node 1 may still have the token, and sends this message or none.
    assert_eq!(sender.run("try 100").result, CS_OK);
    std::thread::sleep(Duration::from_millis(1000));
    sender.queue(BACKLOG);
    lab.node(1).signal(Signal::SIGTERM);
    assert!(matches!(ends(&lab, &sender), (true, 240 | 241)), "{}", logs(&lab));
}

/// At 3 Mbit/s, the backlog would take 21 s.
#[test]
fn a_stop_that_takes_too_long_and_a_kill_account_for_every_message() {
    for is_killed in [false, true] {
        let Some(lab) = ring(&[Evensong; 2], with_quorum()) else { return };
        let [mut sender, mut reader] = pair(&lab, 3);
        sender.queue(BACKLOG);
        match is_killed {
            true => cfgtool(&lab, 2, &["-k", "1"]),
            false => lab.node(1).signal(Signal::SIGTERM),
        }
        let (is_clean, lost) = ends(&lab, &sender);
        reader.sees("left");
        let received = reader.received();
        assert_eq!((is_clean, received + lost), (!is_killed, BACKLOG), "{}", logs(&lab));
        // Six seconds carry about 66 messages.
        assert!(lost > 0 && (received < 42) == is_killed, "{received} received");
    }
}

/// The time for which a stop sends queued messages, and the limit of the whole stop. Docker kills after 10 s.
const DRAIN: Duration = Duration::from_secs(6);
const STOP_MAX: Duration = Duration::from_secs(9);
/// A stall of the host that could push a stop beyond its limit.
const STALL: Duration = Duration::from_millis(200);

/// At 5 Mbit/s, the backlog would take 13 s.
#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_a_stop_with_a_backlog_ends_within_nine_seconds_and_a_second_sigterm_does_not_shorten_it() {
    c_tests::timed(STALL, || {
        let Some(lab) = ring(&[Evensong; 2], with_quorum()) else { return };
        let [mut sender, reader] = pair(&lab, 5);
        sender.queue(BACKLOG);
        let began = Instant::now();
        lab.node(1).signal(Signal::SIGTERM);
        lab.node(1).wait_for_log("shut down by a signal");
        lab.node(1).signal(Signal::SIGTERM);
        let (is_clean, lost) = ends(&lab, &sender);
        let took = began.elapsed();
        assert!(is_clean && lost > 0, "{}", logs(&lab));
        assert!((DRAIN..=STOP_MAX).contains(&took), "{took:?}");
        reader.sees("left");
    });
}

/// The peer is paused and the token timeout is long, so neither the backlog nor the leave message gets through.
#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_a_stop_ends_within_nine_seconds_even_if_the_ring_and_the_log_hang() {
    const LOG: &str = "/run/log-fifo";
    c_tests::timed(STALL, || {
        let Some(lab) = Lab::new(2) else { return };
        let quorum = "quorum {\n  provider: corosync_votequorum\n  allow_downscale: 1\n}";
        let config = defaults().token(60_000).section(quorum).section("evensong {\n  fast_membership: no\n}");
        let text = config.text(2).replace("to_logfile: no", &format!("to_logfile: yes\n  logfile: {LOG}"));
        lab.configure(config);
        let node = lab.node(1);
        node.write("/etc/corosync/corosync.conf", text);
        nix::unistd::mkfifo(&node.path(LOG), Mode::S_IRWXU).expect("a writable directory");
        let fifo = File::options().read(true).write(true).custom_flags(nix::libc::O_NONBLOCK).open(node.path(LOG));
        let mut fifo = fifo.expect("the FIFO");
        lab.form(&[Evensong; 2]);
        let [mut sender, _reader] = pair(&lab, 5);

        sender.queue(BACKLOG);
        lab.node(2).pause();
        while fifo.write(b"\n").is_ok() {}
        let (status, took) = node.stop();
        assert!(status.success(), "{status}");
        // The lower bound shows that all three waits have taken place.
        assert!((Duration::from_millis(8500)..=STOP_MAX).contains(&took), "{took:?}");
    });
}
