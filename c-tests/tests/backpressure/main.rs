//! Flow control of clients, with real daemons and C clients: buffering, backpressure, disconnects and fairness.
//!
//! The daemon queues the events that a client has not read in a backlog. Above the soft limit it blocks senders, and at
//! the hard limit it disconnects the reader (docs/concepts/FLOW-CONTROL.md).
//!
//! The tests wait for counts and states, and their only upper bound on time is the generous `TIMEOUT`. To show that an
//! operation does not wait for something, such as a timeout, they make sure that it cannot happen before the test ends.

mod backlog;
mod blocking;
mod buffering;
mod callbacks;
mod client;
mod debug_log;
mod limits;
mod queued;
mod scheduling;
mod stop;

use std::time::{Duration, Instant};

use c_tests::lab::{Config, Engine, Lab};
use c_tests::stage;

/// Longest wait for any one condition.
const TIMEOUT: Duration = Duration::from_secs(30);
const MIB: u64 = 1 << 20;

/// The default limits, with a token timeout that is long enough for a loaded machine.
fn defaults() -> Config {
    Config::default().token(5000)
}

/// Like `defaults`, with a larger window if a node runs corosync, whose default window makes bulk transfers slow on a
/// loaded machine.
fn bulk(engines: &[Engine]) -> Config {
    match engines.contains(&Engine::Corosync) {
        true => defaults().totem("window_size: 300").totem("max_messages: 100"),
        false => defaults(),
    }
}

/// The `evensong` section with these limits on unread events.
fn limits(soft_mib: u64, max_mib: u64, timeout_ms: u64) -> String {
    format!(
        "evensong {{\n  reader_backlog_soft: {soft_mib}M\n  reader_backlog_max: {max_mib}M\n  \
         reader_timeout_ms: {timeout_ms}\n}}"
    )
}

/// A reader timeout that no test reaches.
const NEVER: u64 = 600_000;

/// Starts a ring with one node for each of `engines`. If this machine cannot run it, reports the test as skipped and
/// returns `None`.
fn ring(engines: &[Engine], config: Config) -> Option<Lab> {
    let lab = engines.iter().all(|engine| engine.is_available()).then(|| Lab::new(engines.len()))??;
    lab.configure(config);
    lab.form(engines);
    Some(lab)
}

fn logs(lab: &Lab) -> String {
    lab.nodes().iter().map(|node| format!("node {}:\n{}", node.number(), node.log())).collect()
}

#[track_caller]
fn until(lab: &Lab, what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !holds() {
        assert!(Instant::now() < deadline, "expected that {what}\n{}", logs(lab));
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// Asserts that no token was lost and no client was disconnected.
#[track_caller]
fn assert_undisturbed(lab: &Lab) {
    let logs = logs(lab);
    assert!(!logs.contains("A processor failed") && !logs.contains(" closed: "), "{logs}");
}

/// What `evensong status` prints on a node.
fn status(lab: &Lab, node: usize) -> String {
    lab.node(node).client(stage::usr().join("bin/evensong")).arg("status").run().stdout
}

/// Repeats some of the tests over knet. `make soak` repeats all of them.
#[test]
fn again_over_knet() {
    c_tests::lab::rerun_over_knet(&[
        "a_stalled_reader_delays_no_other_client",
        "a_slow_reader_does_not_delay_other_groups",
        "a_reader_that_pauses_during_a_burst",
        "a_state_transfer_reaches_all_nodes",
        "a_busy_sender_does_not_starve",
        "calls_do_not_wait_for_synchronization",
        "the_token_is_held_for",
    ]);
}
