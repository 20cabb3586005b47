//! The examples, and a client that forks in a callback, work under valgrind and the sanitizers, which report nothing.
//! The test program `replica` does the same for the examples of libevensong_replica.

use c_tests::checker::{expect_clean, Checker};
use c_tests::compile::sources_in;
use c_tests::expected::{self, Kind};
use c_tests::{stage, Daemon};

/// The examples that take no input, each with the last line of its output.
const SELF_CONTAINED: [(&str, &str); 5] = [
    ("evs", "node 1: hello, evs"),
    ("hello", "node 1: hello, group"),
    ("keys", "example.color has 4 bytes"),
    ("quorum", "nodes: 1, quorate: 1"),
    ("supervised", "instance 2: step 4"),
];

fn examples_are_clean(checker: Checker) {
    if !checker.is_available() {
        return;
    }
    let daemon = Daemon::start();
    let example = |name: &str| checker.client(&daemon, &format!("../../examples/{name}.c"));
    for (name, last_line) in SELF_CONTAINED {
        assert_eq!(expect_clean(&example(name).run()).stdout.lines().last(), Some(last_line));
    }

    let mut chat = example("chat").spawn();
    chat.expect_line("1 in the room");
    chat.say("hello");
    chat.expect_line(&format!("1/{}: hello", chat.pid()));
    expect_clean(&chat.finish());

    let mut counter = example("counter").spawn();
    counter.expect_line("synchronized: 0");
    counter.say("5");
    counter.expect_line("counter: 5");
    expect_clean(&counter.finish());
}

fn forked_callback_is_clean(checker: Checker) {
    if !checker.is_available() {
        return;
    }
    let done = checker.client(&Daemon::start(), "ours/cpg_forked_callback.c").run();
    expected::on_evensong("cpg_forked_callback", Kind::EvensongOnly, expect_clean(&done));
}

#[test]
fn every_example_is_checked() {
    let mut checked = Vec::from(SELF_CONTAINED.map(|(name, _)| name));
    checked.extend(["chat", "counter", "leader", "table"]);
    checked.sort_unstable();
    let sources = sources_in(&stage::root().join("examples"));
    assert_eq!(Vec::from_iter(sources.iter().filter_map(|path| path.file_stem()?.to_str())), checked);
}

#[test]
fn the_examples_are_clean_under_valgrind() {
    examples_are_clean(Checker::Valgrind);
}

#[test]
fn the_examples_are_clean_under_address_sanitizer() {
    examples_are_clean(Checker::Address);
}

#[test]
fn the_examples_are_clean_under_thread_sanitizer() {
    examples_are_clean(Checker::Thread);
}

#[test]
fn a_callback_that_forks_keeps_its_message_under_valgrind() {
    forked_callback_is_clean(Checker::Valgrind);
}

#[test]
fn a_callback_that_forks_keeps_its_message_under_address_sanitizer() {
    forked_callback_is_clean(Checker::Address);
}

#[test]
fn a_callback_that_forks_keeps_its_message_under_thread_sanitizer() {
    forked_callback_is_clean(Checker::Thread);
}
