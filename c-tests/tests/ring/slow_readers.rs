//! Group members that cannot read as fast as others send, and very large messages between nodes.

use std::time::Duration;

use c_tests::compile::{compile, source, Against};
use c_tests::lab::{Engine, Group, Lab};

/// The senders on other nodes could exhaust the memory of the slow reader's daemon. Flow control has to slow them down,
/// and no client may be disconnected.
#[test]
fn a_slow_member_throttles_the_senders_and_gets_every_message() {
    let Some(lab) = Lab::new(3) else { return };
    let ring = lab.form(&[Engine::Evensong; 3]);
    let mut group = Group::join(&lab, "talk", &[1, 2, 3]);
    // The member on node 3 spends 20 microseconds on each message. The others send as fast as they can (rate -1).
    group.say(2, "nap 20");
    group.talk(&[0, 1], -1, 1400);
    group.wait_for_messages(&[0, 1, 2], 100_000);
    group.say(2, "nap 0");
    group.settle(&[0, 1, 2]);
    group.check();
    assert_eq!(lab.wait_for_ring(&[1, 2, 3]), ring);
}

/// The fragments of a large message arrive from the ring one by one, but clients are notified only of complete
/// messages.
#[test]
fn clients_are_notified_only_of_complete_messages_from_other_nodes() {
    let Some(lab) = Lab::new(2) else { return };
    lab.form(&[Engine::Evensong; 2]);
    let program = compile(&source("client/huge.c"), Against::Staged);
    // The arguments of `huge.c` on both nodes: the group has 4 members, and the first 2 send one message of each size.
    let all = ["4", "2", "30000000", "100000000"];
    // Two arguments come before those: the index of the first member that runs on the node, and how many members run
    // there. Node 1 runs member 0, and node 2 runs members 1 to 3.
    let [first, second] = [["0", "1"], ["1", "3"]].map(|here| here.into_iter().chain(all));
    let timeout = Duration::from_secs(100);
    let first = lab.node(1).client(&program).args(first).timeout(timeout).spawn();
    let second = lab.node(2).client(&program).args(second).timeout(timeout).spawn();
    let outputs = [first, second].map(|members| members.finish().expect_success().stdout.clone());
    assert_eq!(outputs[0], "4 whole, 0 wrong, readable for nothing 0 times, 0 failed\n");
    assert_eq!(outputs[1], "12 whole, 0 wrong, readable for nothing 0 times, 0 failed\n");
}
