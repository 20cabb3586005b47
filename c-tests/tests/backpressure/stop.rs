//! A clean stop first sends the messages that the daemon has accepted, however long that takes. A kill logs
//! those that it leaves unsent.

use std::fs::File;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::UnixDatagram;
use std::time::{Duration, Instant};

use c_tests::lab::Engine::{Corosync, Evensong};
use c_tests::lab::{Config, Lab, DEEP_QUEUE};
use c_tests::stage;
use nix::sys::signal::Signal;
use nix::sys::stat::Mode;

use crate::client::{group, Api, Client, CS_ERR_LIBRARY};
use crate::queued::{pair, pair_with, program, with_corosyncs_library, Queued, BACKLOG, SIZE};
use crate::{defaults, limits, logs, ring, NEVER, TIMEOUT};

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

/// Waits for the `sent` messages. The send that the stop has failed with `CS_ERR_LIBRARY` may arrive too.
#[track_caller]
fn receives_accepted(reader: &mut Client, sent: u64) {
    let state = reader.until("all accepted messages arrive", |state| state.received >= sent);
    assert!(state.received <= sent + 1, "{state:?} after {sent}");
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

/// The sender never stops by itself, so the stop would never end if the daemon went on accepting messages.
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

/// The cut is longer than the token timeout, and shorter than the failure timeout.
#[test]
fn a_stop_during_a_cut_sends_everything_after_the_repair() {
    let Some(lab) = ring(&[Evensong; 3], with_quorum()) else { return };
    let [mut sender, reader] = pair(&lab, 1000);
    lab.split(&[&[1], &[2, 3]]);
    sender.queue(BACKLOG);
    let began = Instant::now();
    lab.node(1).signal(Signal::SIGTERM);
    std::thread::sleep(Duration::from_secs(6));
    lab.heal();
    assert_eq!(ends(&lab, &sender), (true, 0), "{}", logs(&lab));
    println!("The stop took {:?}", began.elapsed());
    assert_eq!(reader.sees("left"), format!("joined 0\nleft {BACKLOG} 3\n"));
}

/// The ring stalls until node 3 is removed.
#[test]
fn a_stop_sends_everything_through_a_membership_change() {
    let Some(lab) = ring(&[Evensong; 3], with_quorum().token(1000)) else { return };
    let [mut sender, reader] = pair(&lab, 1000);
    lab.node(3).pause();
    sender.queue(BACKLOG);
    lab.node(1).signal(Signal::SIGTERM);
    assert_eq!(ends(&lab, &sender), (true, 0), "{}", logs(&lab));
    assert_eq!(reader.sees("left"), format!("joined 0\nleft {BACKLOG} 3\n"));
}

/// At 5 Mbit/s, the backlog takes 13 s. systemd sends a second SIGTERM.
#[test]
fn a_long_stop_asks_the_service_manager_for_time_and_sends_everything() {
    const SOCKET: &str = "/run/notify";
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(with_quorum());
    let node = lab.node(1);
    let manager = UnixDatagram::bind(node.path(SOCKET)).expect("a writable directory");
    manager.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
    let next = || {
        let mut message = [0; 64];
        let len = manager.recv(&mut message).unwrap_or_else(|error| panic!("{error}\n{}", logs(&lab)));
        String::from_utf8_lossy(&message[..len]).into_owned()
    };
    node.launch_program(Evensong, node.program(Evensong.path()).env("NOTIFY_SOCKET", SOCKET));
    lab.start(&[2], Evensong);
    assert_eq!(next(), "READY=1\n");
    lab.wait_for_ring(&[1, 2]);
    let [mut sender, reader] = pair(&lab, 5);
    sender.queue(BACKLOG);

    for _ in 0..8 {
        node.signal(Signal::SIGTERM);
        let message = next();
        let time = message.trim().strip_prefix("EXTEND_TIMEOUT_USEC=").and_then(|time| time.parse::<u64>().ok());
        // A stall may last for the token and consensus timeouts.
        assert!(time.is_some_and(|time| time > 11_000_000), "{message}");
    }
    assert_eq!(ends(&lab, &sender), (true, 0), "{}", logs(&lab));
    assert_eq!(reader.sees("left"), format!("joined 0\nleft {BACKLOG} 3\n"));
    node.wait_for_log("The stop is still sending accepted messages");
}

#[test]
fn a_stop_sends_the_messages_of_a_client_that_its_own_backlog_blocks() {
    let Some(lab) = ring(&[Evensong; 2], with_quorum().section(&limits(2, 16, 100))) else { return };
    let [mut sender, mut reader] = group(&lab, Api::Cpg, "own", [1, 2]);
    let pid = sender.run("stall").pid;
    sender.flood(12_000, 5000);
    lab.node(1).wait_for_log(&format!("Backpressure: process {pid} "));
    let sent = sender.is_refused().sent;
    assert!(reader.state().received < sent, "some messages must still be queued");
    assert!(lab.node(1).stop().0.success());
    receives_accepted(&mut reader, sent);
}

#[test]
fn a_stop_does_not_wait_for_a_reader_that_blocks_the_messages() {
    let Some(lab) = ring(&[Evensong; 2], with_quorum().section(&limits(2, 64, NEVER))) else { return };
    let [mut sender, mut reader] = group(&lab, Api::Cpg, "held", [1, 2]);
    reader.run("stall");
    sender.flood(12_000, 5000);
    lab.node(1).wait_for_log("Backpressure");
    let sent = sender.is_refused().sent;
    assert!(lab.node(1).stop().0.success());
    reader.run("read 0");
    receives_accepted(&mut reader, sent);
}

/// At 3 Mbit/s, the backlog would take 21 s.
#[test]
fn a_kill_does_not_wait_and_logs_the_unsent_messages() {
    let Some(lab) = ring(&[Evensong; 2], with_quorum()) else { return };
    let [mut sender, mut reader] = pair(&lab, 3);
    sender.queue(BACKLOG);
    cfgtool(&lab, 2, &["-k", "1"]);
    let (is_clean, lost) = ends(&lab, &sender);
    reader.sees("left");
    let received = reader.received();
    assert_eq!((is_clean, received + lost), (false, BACKLOG), "{}", logs(&lab));
    assert!(received < 42, "{received} received");
}

/// The limit of an ordinary stop. Docker kills after 10 s.
const STOP_MAX: Duration = Duration::from_secs(9);
/// A stall of the host that could push a stop beyond its limit.
const STALL: Duration = Duration::from_millis(200);

/// All nodes flood. The first 8 MiB of each sender are a burst that fits, so the stop begins after those have left.
#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_a_stop_during_a_flood_on_slow_links_sends_everything_within_nine_seconds() {
    const FLOOD_SIZE: u64 = 8000;
    c_tests::timed(STALL, || {
        let Some(lab) = ring(&[Evensong; 3], with_quorum()) else { return };
        let mut clients = [1, 2, 3].map(|node| group(&lab, Api::Cpg, &format!("flood{node}"), [node, node % 3 + 1]));
        for (node, [sender, _]) in (1..).zip(&mut clients) {
            lab.uplink(node).shape(20, DEEP_QUEUE);
            sender.flood(1_000_000, FLOOD_SIZE);
        }
        let [sender, reader] = &mut clients[0];
        for mib in 1..=9 {
            reader.until("the first burst leaves", |state| state.received * FLOOD_SIZE > mib << 20);
        }
        let (status, took) = lab.node(1).stop();
        println!("The stop took {took:?}");
        assert!(status.success() && took <= STOP_MAX, "{status} after {took:?}");
        receives_accepted(reader, sender.state().sent);
    });
}

/// The peer is paused and the token timeout is long, so the leave message does not get through.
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
        let _clients = pair(&lab, 5);

        lab.node(2).pause();
        while fifo.write(b"\n").is_ok() {}
        let (status, took) = node.stop();
        assert!(status.success(), "{status}");
        // The lower bound shows that the log has hung. The leave message need not wait if this node has the token.
        assert!((Duration::from_secs(2)..=STOP_MAX).contains(&took), "{took:?}");
    });
}
