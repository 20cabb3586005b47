//! The daemon disconnects a reader only after the reader timeout or at the hard limit of its backlog. The reader never
//! sees a gap in its messages.

use std::time::{Duration, Instant};

use c_tests::lab::Engine::{Corosync, Evensong};
use c_tests::lab::{is_rerun, Lab, DEEP_QUEUE};
use c_tests::Setup;

use crate::client::{group, Api, Client, CS_ERR_LIBRARY};
use crate::{assert_undisturbed, bulk, defaults, limits, ring, until, MIB, NEVER};

/// Asserts that the daemon disconnects a stalled reader and names `setting` in its log. The reader must still get the
/// earlier messages without a gap, and then an error.
fn assert_disconnected(lab: &Lab, node: usize, reader: &mut Client, setting: &str) {
    let line = lab.node(node).wait_for_log(&format!("Connection of process {} closed", reader.state().pid));
    assert!(line.contains(setting), "{line}");
    reader.run("read 0");
    reader.until("it is disconnected", |state| state.failure == CS_ERR_LIBRARY);
}

#[test]
fn a_reader_that_blocks_senders_is_disconnected_after_the_timeout() {
    let Some(lab) = ring(&[Evensong; 2], defaults().section(&limits(2, 16, 1000))) else { return };
    for (api, node) in [(Api::Cpg, 2), (Api::Evs, 1)] {
        let [mut sender, mut healthy, mut reader] = group(&lab, api, "held", [1, 2, node]);
        reader.run("stall");
        let began = Instant::now();
        sender.flood(2000, 20_000);
        assert_disconnected(&lab, node, &mut reader, "evensong.reader_timeout_ms");
        assert!(began.elapsed() >= Duration::from_secs(1));
        healthy.receives(2000);
    }
}

/// The reader's own messages still wait for its slow link when it is disconnected.
#[test]
fn the_accepted_messages_of_a_disconnected_reader_arrive() {
    let Some(lab) = ring(&[Evensong; 2], defaults().section(&limits(2, 16, 200))) else { return };
    let [mut reader, mut sender] = group(&lab, Api::Cpg, "own", [1, 2]);
    lab.uplink(1).shape(10, DEEP_QUEUE);
    let pid = reader.run("stall").pid;
    reader.flood(300, 20_000);
    reader.until("it has queued its messages", |state| state.sent == 300);
    sender.flood(1000, 20_000);
    lab.node(1).wait_for_log(&format!("Connection of process {pid} closed"));
    sender.receives(1300);
}

#[test]
fn a_reader_that_makes_any_progress_outlasts_the_timeout() {
    let Some(lab) = ring(&[Evensong; 2], defaults().section(&limits(2, 16, 1500))) else { return };
    let [mut sender, mut reader] = group(&lab, Api::Cpg, "slow", [1, 2]);
    reader.run("read 100000");
    sender.flood(60_000, 400);
    lab.node(1).wait_for_log("Backpressure");
    let before = reader.state().received;
    reader.until("it reads for longer than the timeout", |state| state.received > before + 25);
    reader.run("read 0");
    reader.receives(60_000);
    assert_undisturbed(&lab);
}

/// Messages that a client sent before it exited cannot be refused, so each node delivers a limited amount of them even
/// while the group is blocked. Many short-lived senders can thus push a backlog to the hard limit.
#[test]
fn a_reader_is_disconnected_at_the_hard_limit() {
    let Some(lab) = ring(&[Evensong; 2], defaults().section(&limits(2, 8, NEVER))) else { return };
    let [mut reader] = group(&lab, Api::Evs, "held", [1]);
    reader.run("stall");
    let mut senders = 0;
    until(&lab, "the reader is disconnected", || {
        senders += 1;
        let mut sender = Client::connect(&lab, Api::Evs, "held", if senders % 2 == 0 { 1 } else { 2 }, senders);
        sender.run("stall");
        sender.run("join");
        sender.flood(1, 1_000_000);
        sender.until("it has sent", |state| state.sent == 1);
        lab.node(1).log().contains(" closed: ")
    });
    assert!(senders > 16, "the reader was disconnected after only {senders} MB");
    assert_disconnected(&lab, 1, &mut reader, "evensong.reader_backlog_max");
}

/// A corosync node knows nothing of backpressure, so evensong nodes slow it down by delaying the token.
#[test]
fn the_token_is_held_for_a_corosync_sender_near_the_hard_limit() {
    // When the tests are rerun over knet, this one keeps the default window. With the window of `bulk` and knet's large
    // frames, corosync could send more in one token visit than fits between the soft and the hard limit.
    let window = if is_rerun() { defaults() } else { bulk(&[Corosync]) };
    let config = window.token(3000).section(&limits(2, 8, NEVER));
    let Some(lab) = ring(&[Corosync, Evensong, Evensong], config) else { return };
    let formed = lab.wait_for_ring(&[1, 2, 3]);
    let [mut sender, mut second, mut third] = group(&lab, Api::Cpg, "bulk", [1, 2, 3]);
    let per_mib = 32;
    // Both readers take 1 s per message, so their nodes hold the token for as long as they may. Reading three messages
    // takes as long as the token timeout.
    second.run("read 1000000");
    third.run("read 1000000");
    sender.flood(48 * per_mib, MIB / per_mib);
    // A reader's ring buffer takes the first 8 MiB, and only the rest goes into its backlog.
    sender.until("the backlogs are near the limit", |state| state.received >= 13 * per_mib);
    let before = second.state().received;
    second.until("a token timeout has passed", |state| state.received >= before + 3);
    let ahead = sender.state().received - second.run("read 1000").received;
    assert!(ahead <= 16 * per_mib, "{ahead} unread messages exceed the ring buffer plus a full backlog");
    third.run("read 0");
    second.receives(48 * per_mib);
    third.receives(48 * per_mib);
    assert_eq!(lab.wait_for_ring(&[1, 2, 3]), formed);
    assert_undisturbed(&lab);
}

#[test]
fn a_reader_for_which_the_token_is_held_is_disconnected_after_the_timeout() {
    let Some(lab) = ring(&[Corosync, Evensong], bulk(&[Corosync]).section(&limits(2, 8, 1000))) else { return };
    let formed = lab.wait_for_ring(&[1, 2]);
    let [mut sender, mut reader] = group(&lab, Api::Cpg, "bulk", [1, 2]);
    reader.run("stall");
    sender.flood(200, 100_000);
    assert_disconnected(&lab, 2, &mut reader, "evensong.reader_timeout_ms");
    sender.receives(200);
    assert_eq!(lab.wait_for_ring(&[1, 2]), formed);
}

#[test]
fn the_configuration_check_validates_the_soft_limit() {
    for (settings, valid) in [
        ("reader_backlog_soft: 192M", true),
        ("reader_backlog_soft: 1G\nreader_backlog_max: 2G", true),
        // The default soft limit shrinks to fit a hard limit that is below it.
        ("reader_backlog_max: 2M", true),
        ("reader_backlog_soft: 193M", false),
        ("reader_backlog_soft: 32M\nreader_backlog_max: 32M", false),
        ("reader_backlog_soft: 0", false),
        ("reader_backlog_soft: plenty", false),
    ] {
        let text = format!("{}evensong {{\n{settings}\n}}\n", c_tests::daemon::CONFIG);
        let daemon = Setup::default().config(&text).prepare();
        let done = daemon.program_line().arg("-t").run();
        let output = format!("{}{}", done.stdout, done.stderr);
        assert_eq!(done.code() == Some(0), valid, "{settings}: {output}");
        assert_eq!(output.contains("evensong.reader_backlog_soft"), !valid, "{settings}: {output}");
    }
}
