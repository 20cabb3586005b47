//! Clients that send from a deliver callback, and so cannot read until their messages are accepted.
//!
//! The client command `transfer` does this. It imitates the state transfer of pmxcfs, the cluster file system of
//! Proxmox VE.

use c_tests::lab::Engine::{Corosync, Evensong};

use crate::client::{group, Api, Client, CS_OK};
use crate::{assert_undisturbed, bulk, defaults, limits, ring, status, until};

/// If such a transfer fails, pmxcfs never resynchronizes a node that is far behind.
#[test]
fn a_single_node_takes_the_largest_state_of_pmxcfs() {
    let Some(lab) = ring(&[Evensong], defaults()) else { return };
    // The rows are: a few large files, files of the maximum size, and the maximum number of files. The sizes of the
    // last two include pmxcfs's headers.
    for (count, size) in [(128, 1_000_000), (128, 1_048_700), (262_144, 640)] {
        let [mut leader] = group(&lab, Api::Cpg, &format!("state{size}"), [1]);
        leader.run(&format!("transfer {count} {size}"));
        leader.receives(count);
    }
    assert_undisturbed(&lab);
}

/// Guards against disconnecting the sender because it has not read its own messages.
#[test]
fn a_state_transfer_reaches_all_nodes() {
    for (third, count, size) in [(Evensong, 8192, 16_384), (Corosync, 64, 1_000_000)] {
        let Some(lab) = ring(&[Evensong, Evensong, third], bulk(&[third])) else { return };
        let mut members = group(&lab, Api::Cpg, "state", [1, 2, 3]);
        members[0].run(&format!("transfer {count} {size}"));
        for member in &mut members {
            member.receives(count);
        }
        assert_undisturbed(&lab);
    }
}

#[test]
fn two_transfers_beyond_the_soft_limit_do_not_deadlock() {
    let Some(lab) = ring(&[Evensong; 2], defaults().section(&limits(4, 128, 4000))) else { return };
    let mut members = group(&lab, Api::Cpg, "state", [1, 2]);
    for command in ["stall", "transfer 400 100000", "read 0"] {
        for member in &mut members {
            member.run(command);
        }
    }
    for member in &mut members {
        member.receives(800);
    }
    assert_undisturbed(&lab);
}

#[test]
fn two_processes_that_block_each_other_across_two_groups_do_not_deadlock() {
    let Some(lab) = ring(&[Evensong; 2], defaults().section(&limits(4, 128, 4000))) else { return };
    let mut processes = [1, 2].map(|node| Client::connect(&lab, Api::Cpg, &format!("from{node}"), node, node));
    for (process, other) in processes.iter_mut().zip([2, 1]) {
        until(&lab, "the join succeeds", || process.run("join").result == CS_OK);
        assert_eq!(process.run(&format!("watch from{other}")).result, CS_OK);
    }
    for process in &mut processes {
        process.until("the other process has joined", |state| state.members == 2);
    }
    for command in ["stall", "transfer 400 100000", "read 0"] {
        for process in &mut processes {
            process.run(command);
        }
    }
    for process in &mut processes {
        process.receives(800);
    }
    assert_undisturbed(&lab);
}

#[test]
fn replicas_that_answer_from_their_callbacks_survive_a_flood() {
    let Some(lab) = ring(&[Evensong; 3], defaults().section(&limits(16, 64, 4000))) else { return };
    let mut members = group(&lab, Api::Cpg, "service", [1, 2, 3]);
    for replica in &mut members[1..] {
        replica.run("reply 100000");
        replica.run("read 1500");
    }
    members[0].flood(1000, 100_000);
    for member in members.iter_mut().rev() {
        member.receives(3000);
    }
    assert_undisturbed(&lab);
}

#[test]
fn a_sender_is_blocked_by_its_own_backlog_but_never_disconnected() {
    for (engines, size) in [(&[Evensong][..], 500_000), (&[Evensong; 2], 5000)] {
        let Some(lab) = ring(engines, defaults().section(&limits(2, 16, 100))) else { return };
        let [mut sender] = group(&lab, Api::Cpg, "own", [1]);
        let (pid, count) = (sender.run("stall").pid, 60_000_000 / size);
        sender.flood(count, size);
        let line = lab.node(1).wait_for_log(&format!("Backpressure: process {pid} "));
        assert!(line.contains("its own backlog (evensong.reader_backlog_max)"), "{line}");
        let state = sender.is_refused();
        assert!(state.flow_control && state.sent * size > 16_000_000, "{state:?}");
        let shown = status(&lab, 1);
        assert!(shown.contains("is blocked by flow control: it is behind"), "{shown}");
        sender.run("read 0");
        sender.receives(count);
        sender.until("flow control is disabled", |state| !state.flow_control);
        assert_undisturbed(&lab);
    }
}
