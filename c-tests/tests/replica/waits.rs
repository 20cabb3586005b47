//! How a group gets out of a wait: for an absent node, for the sender of a snapshot, or for one initial state.

use std::fs;
use std::time::{Duration, Instant};

use c_tests::Program;
use evensong_types::cs_error_t;

use crate::store::*;
use crate::{cluster, ALL};

#[test]
fn a_call_ends_the_wait_for_an_absent_node_and_the_status_names_it() {
    let Some(lab) = cluster() else { return };
    let program = |node| with_flags(in_memory(&lab, node), START_WITH_ALL);
    let [mut first, second, third] = Store::group(ALL.map(program));
    assert!(first.ask("stop_waiting").starts_with(&error(cs_error_t::CS_ERR_NOT_EXIST)));
    third.stop();
    first.add([1]);
    second.stop();

    let mut second = Store::start(program(2));
    first.await_status("waiting", WAIT_ABSENT_NODES);
    let status = second.await_status("waiting", WAIT_ABSENT_NODES);
    assert!(status.text("text").contains("node 3"), "{status:?}");
    assert!(status.text("text").contains("evensong_replica_stop_waiting"), "{status:?}");

    second.run("stop_waiting");
    second.run("ready");
    second.add([2]);
    assert_eq!(first.rows(), [1, 2]);
    assert_eq!([first.number("losses"), second.number("losses")], [STARTS_EMPTY | RESTARTS, RESTARTS]);
}

#[test]
fn a_call_starts_an_election_with_directories_although_a_node_is_missing() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let [mut first, mut second] = [1, 2].map(|node| Store::start(directories.program(&lab, node).arg("-e")));
    first.await_status("waiting", WAIT_ABSENT_NODES);
    first.run("stop_waiting");
    second.run("ready");
    assert_eq!(second.number("losses"), STARTS_EMPTY);
    lab.wait_until("a leader is elected", || second.ask("campaign").starts_with("token"));
}

/// Replicas on nodes 1 and 2 that have row 1. Node 3 has never had one. Their logs are larger than their snapshots, so
/// even a sender with a directory takes a snapshot for that node.
fn majority(program: impl Fn(usize) -> Program) -> [Store; 2] {
    let mut stores = Store::group([1, 2].map(|node| with_flags(program(node), START_WITH_MAJORITY)));
    stores[0].add([1]);
    stores[0].run("flood 1");
    stores
}

/// The first replica that takes a snapshot for node 3 is stopped by SIGSTOP in that callback.
fn a_stopped_sender_is_replaced(directories: &Directories, program: impl Fn(usize) -> Program) {
    let mut senders = majority(&program);
    let token = directories.beside("token");
    fs::write(&token, "").expect("a file");
    for sender in &mut senders {
        sender.run(&format!("freeze {}", token.display()));
    }
    let started = Instant::now();
    let mut joiner = Store::ready(program(3));
    joiner.add([2]);
    let stall = started.elapsed();
    assert!(!token.exists(), "no sender was stopped");
    assert!(stall < Duration::from_secs(5), "updates have resumed after {stall:?}");
    assert_eq!(joiner.rows(), [1, 2]);
    println!("updates have resumed after {stall:?}");
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_updates_resume_within_5_s_if_the_sender_of_a_snapshot_is_stopped() {
    c_tests::timed(Duration::from_millis(500), || {
        let Some(lab) = cluster() else { return };
        a_stopped_sender_is_replaced(&Directories::new(), |node| in_memory(&lab, node));
    });
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_updates_resume_within_5_s_if_a_sender_with_a_directory_is_stopped() {
    c_tests::timed(Duration::from_millis(500), || {
        let Some(lab) = cluster() else { return };
        let directories = Directories::new();
        a_stopped_sender_is_replaced(&directories, |node| directories.program(&lab, node));
    });
}

/// Each snapshot takes longer than the group waits for a sender that has stopped.
fn slow_senders_succeed(program: impl Fn(usize) -> Program) {
    let mut senders = majority(&program);
    for sender in &mut senders {
        sender.run("delay 6000");
    }
    let mut snapshots = || senders.iter_mut().map(|sender| sender.number("snapshots")).sum::<u64>();
    let before = snapshots();
    let mut joiner = Store::start(program(3));
    joiner.await_status("restores", 1);
    assert!(snapshots() > before, "no sender was slow");
    joiner.run("ready");
    assert_eq!(joiner.rows(), [1]);
    assert_eq!(joiner.number("losses"), NO_LOSS);
}

#[test]
fn a_slow_sender_of_a_snapshot_is_not_given_up_for_ever() {
    let Some(lab) = cluster() else { return };
    slow_senders_succeed(|node| in_memory(&lab, node));
}

#[test]
fn a_slow_sender_with_a_directory_is_not_given_up_for_ever() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    slow_senders_succeed(|node| directories.program(&lab, node));
}

/// A program whose initial state has this row, and counts.
fn with_data(program: Program, row: &str) -> Program {
    with_flags(program, START_WITH_ALL | INITIAL_STATE_COUNTS).args(["-r", row])
}

#[test]
fn a_group_starts_from_the_initial_state_that_counts() {
    let Some(lab) = cluster() else { return };
    let empty = |node| with_flags(in_memory(&lab, node), START_WITH_ALL);
    for store in &mut Store::group([empty(1), empty(3), with_data(in_memory(&lab, 2), "7")]) {
        assert_eq!(store.rows(), [7]);
    }
}

#[test]
fn an_initial_state_that_counts_is_kept_in_the_directories_and_counts_only_once() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let mut stores = Store::group([program(1), program(3), with_data(program(2), "7")]);
    stores[0].add([8]);
    drop(stores);

    fs::remove_dir_all(directories.of(2)).expect("a directory");
    for store in &mut Store::group([with_data(program(2), "9"), program(1), program(3)]) {
        assert_eq!(store.rows(), [7, 8]);
    }
}

#[test]
fn two_initial_states_that_count_are_named_until_one_is_withdrawn() {
    let Some(lab) = cluster() else { return };
    let empty = |node| with_flags(in_memory(&lab, node), START_WITH_ALL);
    let programs = [empty(1), with_data(in_memory(&lab, 2), "7"), with_data(in_memory(&lab, 3), "8")];
    let [mut first, _second, third] = programs.map(Store::start);
    let status = first.await_status("waiting", WAIT_INITIAL_STATES);
    for words in ["initial state", "node 2", "node 3"] {
        assert!(status.text("text").contains(words), "{status:?}");
    }
    assert_eq!(status.number("losses"), NO_LOSS);

    third.stop();
    let mut third = Store::ready(empty(3));
    assert_eq!(third.rows(), [7]);
}
