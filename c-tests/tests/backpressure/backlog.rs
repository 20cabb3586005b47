//! A client's queued messages delay only themselves: neither its calls, nor the other clients of its node.

use std::time::Duration;

use c_tests::compile::source;
use c_tests::lab::Engine::Evensong;
use c_tests::lab::DEEP_QUEUE;
use c_tests::{compile, Against};

use crate::client::{group, Api, CS_ERR_TRY_AGAIN, CS_OK};
use crate::queued::{pair, BACKLOG, SIZE};
use crate::{assert_undisturbed, defaults, ring, TIMEOUT};

const CS_ERR_NOT_EXIST: u64 = 12;
const CS_ERR_NO_RESOURCES: u64 = 18;

/// The backlog takes 6 s to send. Only evensong's libraries let a call overtake it. With corosync's, the call waits
/// until the daemon has accepted the messages before it, and that time depends on the link's rate.
#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_no_call_waits_a_second_behind_queued_messages() {
    let Some(lab) = ring(&[Evensong; 2], defaults()) else { return };
    let [mut sender, _reader] = pair(&lab, 10);
    sender.queue(BACKLOG);
    for call in ["query", "leave", "finalize"] {
        let done = sender.run(call);
        assert!(done.milliseconds < 1000 && done.result == CS_OK, "{call}: {done:?}");
    }
}

/// The other thread would otherwise queue 8 MiB between two fragments, or not get through at all.
#[test]
fn a_large_message_does_not_wait_behind_the_flood_of_another_thread() {
    let Some(lab) = ring(&[Evensong; 2], defaults()) else { return };
    lab.uplink(1).shape(30, DEEP_QUEUE);
    let done = lab.node(1).client(compile(&source("lab/fragments.c"), Against::Staged)).timeout(TIMEOUT).run();
    let kilobytes: u64 = done.expect_success().stdout.trim().parse().expect("a number");
    assert!((1..1024).contains(&kilobytes), "{kilobytes} kB were queued beside the large message");
}

/// The paused peer keeps the backlog from draining, so every call must be answered ahead of it.
#[test]
fn a_leave_succeeds_at_once_and_takes_effect_between_the_queued_messages_and_a_new_join() {
    for calls in [&[][..], &["finalize", "initialize"]] {
        let Some(lab) = ring(&[Evensong; 2], defaults().token(100_000)) else { return };
        let [mut sender, reader] = pair(&lab, 1000);
        lab.node(2).pause();
        sender.queue(BACKLOG);
        let results = ["query", "try 2000000", "leave", "leave", "query"].map(|call| sender.run(call).result);
        assert_eq!(results, [CS_OK, CS_ERR_TRY_AGAIN, CS_OK, CS_ERR_NOT_EXIST, CS_OK]);
        calls.iter().for_each(|call| assert_eq!(sender.run(call).result, CS_OK, "{call}"));
        assert_eq!(sender.run("join").result, CS_ERR_TRY_AGAIN);
        lab.node(2).resume();
        crate::until(&lab, "the join succeeds", || {
            let result = sender.run("join").result;
            assert!(matches!(result, CS_OK | CS_ERR_TRY_AGAIN), "{result}");
            result == CS_OK
        });
        sender.succeeds("try 2000000");
        assert_eq!(sender.run("finalize").result, CS_OK);
        assert_eq!(reader.sees("left 241"), "joined 0\nleft 240 2\njoined 240\nleft 241 5\n");
    }
}

#[test]
fn evs_calls_are_answered_or_refused_ahead_of_queued_messages() {
    let Some(lab) = ring(&[Evensong; 2], defaults().token(100_000)) else { return };
    let [mut sender, mut reader] = group(&lab, Api::Evs, "queued", [1, 2]);
    lab.node(2).pause();
    sender.flood(BACKLOG, SIZE);
    sender.until("the messages are accepted", |state| state.sent == BACKLOG);
    assert_eq!(["query", "leave"].map(|call| sender.run(call).result), [CS_OK, CS_ERR_TRY_AGAIN]);
    lab.node(2).resume();
    // The refused leave has had no effect.
    sender.receives(BACKLOG);
    reader.receives(BACKLOG);
    assert_eq!(sender.run("leave").result, CS_OK);
}

#[test]
fn the_queued_messages_of_a_finalized_handle_count_against_the_memory_limit() {
    // One connection takes 21 MiB, so two fit.
    let config = defaults().token(100_000).section("evensong {\n  ipc_memory_max: 50M\n}");
    let Some(lab) = ring(&[Evensong; 2], config) else { return };
    let _other = group(&lab, Api::Cpg, "other", [1]);
    let [mut sender, reader] = pair(&lab, 1000);
    lab.node(2).pause();
    sender.queue(BACKLOG);
    assert_eq!(["finalize", "initialize"].map(|call| sender.run(call).result), [CS_OK, CS_ERR_NO_RESOURCES]);
    lab.node(2).resume();
    assert_eq!(reader.sees("left"), "joined 0\nleft 240 5\n");
    sender.succeeds("initialize");
}

/// The backlog takes 6 s to send. The other client needs a few rotations of the token.
#[test]
fn other_clients_keep_their_share_beside_an_exited_sender_after_a_stall() {
    let Some(lab) = ring(&[Evensong; 2], defaults()) else { return };
    let [mut sender, mut reader] = pair(&lab, 10);
    sender.queue(BACKLOG);
    sender.process.kill();
    lab.node(2).pause();
    std::thread::sleep(Duration::from_secs(1));
    lab.node(2).resume();
    let [mut other] = group(&lab, Api::Cpg, "other", [1]);
    other.pings(1, 100);
    let received = reader.received();
    assert!(received < BACKLOG * 3 / 4, "the other client has waited for {received} messages");
    assert_eq!(reader.sees("left"), "joined 0\nleft 240 5\n");
    assert_undisturbed(&lab);
}
