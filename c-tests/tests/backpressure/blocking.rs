//! Backpressure. When a reader's backlog exceeds the soft limit, its node announces a hold on the group. The hold
//! blocks the group's heavy senders on all nodes until it ends.

use c_tests::lab::Engine::{Corosync, Evensong};
use c_tests::lab::{Config, Lab};

use crate::client::{group, Api, Client, CS_OK};
use crate::{assert_undisturbed, bulk, defaults, limits, ring, status, MIB, NEVER};

/// More data than a backlog and all ring buffers can hold together, even if the backlog exceeds the hard limit by the
/// 16 MiB that the daemon tolerates.
const VOLUME: u64 = 64 * MIB;

fn config() -> Config {
    defaults().section(&limits(2, 16, NEVER))
}

/// Starts a sender on the first of `nodes` and a stalled reader on the second. Returns both once the sender is blocked.
fn blocked<'a>(lab: &'a Lab, api: Api, name: &str, nodes: [usize; 2], size: u64) -> [Client<'a>; 2] {
    let [mut sender, mut reader] = group(lab, api, name, nodes);
    let (reader_pid, sender_pid) = (reader.run("stall").pid, sender.state().pid);
    sender.flood(VOLUME / size, size);
    let line = lab.node(nodes[0]).wait_for_log(&format!("Backpressure: process {sender_pid} "));
    assert!(line.contains(&format!("process {reader_pid} on node {}", nodes[1])), "{line}");
    assert!(line.contains("evensong.reader_backlog_soft"), "{line}");
    sender.is_refused();
    if api == Api::Cpg {
        sender.until("flow control is enabled", |state| state.flow_control);
    }
    [sender, reader]
}

#[test]
fn a_reader_blocks_only_the_senders_of_its_group() {
    for (engines, api, size) in [
        (&[Evensong; 4][..], Api::Cpg, 2000),
        (&[Evensong; 2], Api::Evs, 50_000),
        (&[Evensong; 2], Api::Cpg, 3_000_000),
        (&[Evensong, Evensong, Corosync], Api::Cpg, 900_000),
    ] {
        let Some(lab) = ring(engines, bulk(engines).section(&limits(2, 16, NEVER))) else { return };
        let [mut sender, mut reader] = blocked(&lab, api, "held", [1, 2], size);
        let [mut other, mut listener] = group(&lab, api, "free", [1, 2]);
        other.pings(200, 10_000);
        listener.receives(200);
        assert_eq!(reader.run("read 0").received, 0);
        reader.receives(VOLUME / size);
        sender.until("flow control is disabled", |state| !state.flow_control);
        assert_undisturbed(&lab);
    }
}

/// Guards against one slow member stopping its whole group on all nodes.
#[test]
fn light_senders_pass_a_reader_that_blocks_their_group() {
    let Some(lab) = ring(&[Evensong; 2], config()) else { return };
    for (api, name) in [(Api::Cpg, "cpg"), (Api::Evs, "evs")] {
        let [mut heavy, mut reader, mut near, mut far] = group(&lab, api, name, [1, 2, 1, 2]);
        reader.run("stall");
        heavy.flood(1024, VOLUME / 1024);
        lab.node(1).wait_for_log(&format!("Backpressure: process {} ", heavy.state().pid));
        heavy.is_refused();
        let before = heavy.state().received;
        near.flood(100, 100);
        far.flood(100, 100);
        heavy.until("the light messages arrive", |state| state.received >= before + 200);
        assert!(heavy.is_refused().sent < 1024);
        reader.run("read 0");
        // The heavy sender's 1024 messages, and 100 from each light sender.
        reader.receives(1224);
    }
    assert_undisturbed(&lab);
}

#[test]
fn status_distinguishes_a_local_reader_from_a_remote_one() {
    let Some(lab) = ring(&[Evensong; 2], config()) else { return };
    for node in [1, 2] {
        let [mut sender, mut reader] = blocked(&lab, Api::Cpg, &format!("to{node}"), [1, node], 10_000);
        let local = format!("flow (process {}) is behind", reader.state().pid);
        let cause = if node == 1 { &local } else { "a reader on another node is behind" };
        let shown = status(&lab, 1);
        assert!(shown.contains(&format!("{}) is blocked by flow control: {cause}", sender.state().pid)), "{shown}");
    }
}

#[test]
fn a_hold_ends_when_the_reader_dies_or_leaves_the_group() {
    let Some(lab) = ring(&[Evensong; 3], config()) else { return };
    let [mut sender, reader] = blocked(&lab, Api::Cpg, "dies", [1, 2], MIB / 16);
    drop(reader);
    sender.receives(1024);
    for (api, nodes) in [(Api::Cpg, [2, 3]), (Api::Evs, [3, 1])] {
        let [mut sender, mut reader] = blocked(&lab, api, "leaves", nodes, MIB / 16);
        assert_eq!(reader.run("leave").result, CS_OK);
        sender.receives(1024);
    }
    assert_undisturbed(&lab);
}

#[test]
fn a_hold_reaches_a_new_node_and_ends_when_the_node_of_its_reader_dies() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(config().token(1000));
    lab.form(&[Evensong; 2]);
    let [mut sender, _reader] = blocked(&lab, Api::Evs, "held", [1, 2], MIB / 16);
    lab.node(3).start(Evensong);
    lab.wait_for_ring(&[1, 2, 3]);
    // This client has missed the first messages of the other sender and would report a gap, so it does not read.
    let mut late = Client::connect(&lab, Api::Evs, "held", 3, 2);
    late.run("stall");
    assert_eq!(late.run("join").result, CS_OK);
    late.flood(1024, MIB / 16);
    // The line says that the new client cannot send until the reader has read its backlog.
    lab.node(3).wait_for_log("on node 2 has read its backlog");
    drop(late);
    assert!(sender.is_refused().sent < 1024);
    lab.node(2).kill();
    sender.until("it sends the rest", |state| state.sent == 1024);
}
