//! No client waits indefinitely for a busy sender, for synchronization or for a lost token.

use c_tests::compile::source;
use c_tests::lab::Engine::{Corosync, Evensong};
use c_tests::lab::{Lab, DEEP_QUEUE};
use c_tests::{compile, Against};

use crate::client::{group, Api, Client, CS_ERR_TRY_AGAIN, CS_OK};
use crate::{assert_undisturbed, defaults, ring, until};

#[test]
fn a_busy_sender_does_not_starve_the_clients_of_its_node() {
    for (engines, setting, size) in [
        (&[Evensong; 2][..], "max_messages: 20", 20_000),
        (&[Evensong, Corosync], "", 1000),
        (&[Evensong; 3], "", 100_000),
    ] {
        let Some(lab) = ring(engines, defaults().totem(setting)) else { return };
        lab.uplink(1).shape(100, DEEP_QUEUE);
        let [mut early] = group(&lab, Api::Cpg, "early", [1]);
        let [mut busy] = group(&lab, Api::Cpg, "bulk", [1]);
        // The flood is more than the link can carry within the test's `TIMEOUT`.
        busy.flood(1_000_000_000 / size, size);
        let before = busy.until("the link is saturated", |state| state.received * size > 2_000_000);
        early.pings(20, 100);
        let [mut late] = group(&lab, Api::Cpg, "late", [1]);
        late.pings(10, 30_000);
        busy.until("the flood goes on", |state| state.received > before.received);
        assert_undisturbed(&lab);
    }
}

/// Guards against `cpg_join` blocking while service synchronization waits for a quorum device.
#[test]
fn calls_do_not_wait_for_synchronization() {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(defaults().section(
        "quorum {\n  provider: corosync_votequorum\n  device {\n    model: net\n    votes: 1\n    \
         timeout: 100000\n    sync_timeout: 100000\n  }\n}",
    ));
    lab.form(&[Evensong]);
    let [mut member] = group(&lab, Api::Cpg, "old", [1]);
    let mut joining = Client::connect(&lab, Api::Cpg, "new", 1, 0);
    joining.state();
    // The quorum device polls once and exits. When node 2 joins, the synchronization waits for its next poll.
    let device = lab.node(1).client(compile(&source("lab/silent_device.c"), Against::Staged));
    device.run().expect_success();
    lab.node(2).launch(Evensong);
    lab.node(1).wait_for_log("joined: 2");
    assert_eq!(joining.run("join").result, CS_ERR_TRY_AGAIN);
    // The query and the leave below are queued behind messages that the library has accepted.
    member.flood(3, 20_000);
    member.until("the messages are accepted", |state| state.sent == 3);
    assert_eq!(member.run("query").result, CS_OK);
    let state = member.run("leave");
    assert_eq!((state.result, state.received), (CS_OK, 0));
    // The device polls again, which ends the synchronization.
    device.run().expect_success();
    member.receives(3);
    until(&lab, "the join succeeds", || joining.run("join").result == CS_OK);
}

#[test]
fn calls_do_not_wait_for_a_missing_token() {
    let Some(lab) = ring(&[Evensong; 2], defaults().token(100_000)) else { return };
    let [mut sender, mut reader] = group(&lab, Api::Cpg, "bulk", [1, 2]);
    lab.node(2).pause();
    sender.flood(1000, 20_000);
    sender.is_refused();
    assert_eq!(sender.run("query").result, CS_OK);
    lab.node(2).resume();
    reader.receives(1000);
}
