//! The client library under forks, thread cancellation, size limits and zero-copy buffers.
//!
//! The tests run the programs of `c/client` on evensong. Each program's header describes what it checks.

mod confined;
mod dispatch;
mod refused;

use std::time::Duration;

use c_tests::compile::{compile, source, Against};
use c_tests::lab::{Config, Engine, Lab};
use c_tests::{Daemon, Program};

fn run(name: &str) -> String {
    let program = compile(&source(name), Against::Staged);
    let daemon = Daemon::start();
    let done = daemon.client(&program).timeout(Duration::from_secs(60)).run();
    done.expect_success().stdout.clone()
}

#[test]
fn parent_and_child_use_a_handle_in_turn() {
    let expected = "in turn: 6000 messages\nwith much unread: each message once\nwith threads: done\n";
    assert_eq!(run("client/fork.c"), expected);
}

#[test]
fn a_forked_child_does_not_deadlock_on_a_lock_of_another_thread() {
    assert_eq!(run("client/locked.c"), "40 children, 0 wrong\n");
}

#[test]
fn evs_accepts_as_many_groups_as_fit_into_a_message() {
    assert_eq!(run("client/evs_limits.c"), "32766 groups: done\n");
}

#[test]
fn a_handle_that_left_joins_again() {
    assert_eq!(run("client/rejoin.c"), "joined and left 5 times\n");
}

#[test]
fn cancelled_threads_leave_nothing_behind() {
    assert_eq!(run("client/cancel.c"), "nothing left behind\n");
}

#[test]
fn the_descriptor_is_readable_exactly_when_a_callback_is_pending() {
    assert_eq!(run("client/readable.c"), "420 messages, readable for nothing 0 times\n");
}

#[test]
fn a_client_receives_its_own_large_messages_intact() {
    let output = run("client/own.c");
    let expected = "sent before reading: 180 messages, 0 wrong\n\
                    sent from the callback: 900 messages, 0 wrong\n\
                    with a visitor: 120 messages, 0 wrong\n\
                    read by another thread: 2000 messages, 0 wrong\n";
    assert_eq!(output, expected);
}

/// Runs `client/zcb.c` as the members of one group. `mode` is its argument: the number of members, or the name of a
/// scenario. Each member must receive 24 messages from every member.
fn exchange_zero_copy<const N: usize>(members: [Program; N], mode: &str) {
    for member in members.map(|member| member.arg(mode).timeout(Duration::from_secs(60)).spawn()) {
        assert_eq!(member.finish().expect_success().stdout, format!("{} received\n", 24 * N), "{mode}");
    }
}

#[test]
fn zero_copy_buffers_are_reusable_once_the_send_returns_with_any_number_of_members() {
    let program = compile(&source("client/zcb.c"), Against::Staged);
    let daemons = [(); 3].map(|()| Daemon::start());
    exchange_zero_copy([daemons[0].client(&program)], "1");
    exchange_zero_copy([(); 2].map(|()| daemons[1].client(&program)), "2");
    exchange_zero_copy([(); 6].map(|()| daemons[2].client(&program)), "6");
}

#[test]
fn zero_copy_buffers_survive_exhaustion_and_a_fork() {
    let program = compile(&source("client/zcb.c"), Against::Staged);
    for mode in ["exhaustion", "fork"] {
        exchange_zero_copy([Daemon::start().client(&program)], mode);
    }
}

#[test]
fn zero_copy_messages_reach_all_nodes_once_and_do_not_wait_for_a_paused_daemon() {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(Config::default());
    lab.form(&[Engine::Evensong; 2]);
    let program = compile(&source("client/zcb.c"), Against::Staged);
    exchange_zero_copy([1, 2, 2].map(|node| lab.node(node).client(&program)), "3");
    let mut sender = lab.node(1).client(&program).arg("paused").spawn();
    sender.expect_line("joined");
    lab.node(1).pause();
    sender.say("");
    sender.expect_line("sent");
    lab.node(1).resume();
    sender.say("");
    sender.expect_line("24 received");
}

/// A client offers a zero-copy buffer by keeping its message there and waiting until the daemon has copied it.
#[test]
fn offered_buffers_and_bursts_are_validated_and_delivered_once() {
    assert_eq!(run("client/records.c"), "done\n");
}

#[test]
fn calls_succeed_while_the_client_has_unread_events() {
    let output = run("client/wait.c");
    let expected = "alone: 1 member, 20 large messages, all came\ntwo at once: 0 wrong\namong threads: done\n";
    assert_eq!(output, expected);
}

#[test]
fn the_readmes_example_is_a_chat() {
    let program = compile(&source("../../examples/chat.c"), Against::Staged);
    let daemon = Daemon::start();
    let mut alice = daemon.client(&program).spawn();
    alice.expect_line("1 in the room");
    let mut bob = daemon.client(&program).spawn();
    bob.expect_line("2 in the room");
    bob.say("is anybody there?");
    let [output, gone] =
        ["1/{}: is anybody there?", "1/{} has left"].map(|line| line.replace("{}", &bob.pid().to_string()));
    for member in [&mut alice, &mut bob] {
        member.expect_line(&output);
    }
    bob.finish().expect_success();
    alice.expect_line(&gone);
    alice.expect_line("1 in the room");
}
