//! Faulty libqb clients. Such a client loses only its own connection, and leaves no file or descriptor behind.

use std::fs;

use c_tests::lab::{Group, Node};

use crate::{add_member, client, outcome, paused, single};

fn shared_files(node: &Node) -> usize {
    fs::read_dir(node.path("/dev/shm")).expect("it exists").count()
}

/// Users of corosync reported that shared memory leaked after a client or the daemon had died.
#[test]
fn dead_clients_and_daemons_leave_nothing_behind() {
    let Some(lab) = single("") else { return };
    let node = lab.node(1);
    let descriptors = || fs::read_dir(format!("/proc/{}/fd", node.pid())).expect("the process runs").count();
    let maps = || fs::read_to_string(format!("/proc/{}/maps", node.pid())).expect("the process runs");
    let before = descriptors();
    assert_eq!(outcome(client(node, "churn").spawn()), "CS_OK");
    lab.wait_until("all is freed", || {
        shared_files(node) == 0 && descriptors() <= before && !maps().contains("/dev/shm")
    });

    // The daemon removes a client's files at its first request. `deaf` has sent a join, but `connect` has sent nothing.
    let clients = ["connect", "deaf a"].map(|line| paused(node, line));
    node.kill();
    assert_eq!(shared_files(node), 1, "only the client that has sent no request may still have files");
    // A locked directory imitates that of a live daemon in another network namespace. The restart must not remove it.
    let foreign = node.path("/dev/shm/qb-evensong-live");
    let lock = fs::create_dir(&foreign).and_then(|()| fs::File::open(&foreign)).expect("a writable directory");
    lock.lock().expect("an unlocked directory");
    node.restart();
    assert!(shared_files(node) == 1 && foreign.exists());
    assert_eq!(clients.map(outcome), ["CS_ERR_LIBRARY"; 2]);
}

/// Users of corosync reported shared memory that was truncated under the daemon.
#[test]
fn damaged_ring_buffers_close_only_their_connection() {
    let Some(lab) = single("") else { return };
    let (node, mut group) = (lab.node(1), Group::join(&lab, "healthy", &[1]));
    let all = [0, add_member(&mut group, node)];
    group.wait_for_members(&all);
    group.talk(&all, 100, 100);
    let files = ["request", "response", "event"].map(|ring| ["header", "data"].map(|file| format!("{ring}-{file}")));
    let truncated = files.as_flattened().iter().map(|file| format!("truncate {file}"));
    for line in
        truncated.chain(["request-header", "request-data", "event-header"].map(|file| format!("overwrite {file}")))
    {
        let mut faulty = paused(node, &line);
        node.pause();
        let state = || fs::read_to_string(format!("/proc/{}/stat", node.pid())).expect("the process runs");
        lab.wait_until("the daemon is stopped", || state().contains(") T "));
        faulty.say("");
        faulty.expect_line("ready");
        node.resume();
        assert_eq!(outcome(faulty), "CS_OK", "{line}");
    }
    // The loop has truncated six files and overwritten three.
    let logged = || ["was truncated", "invalid data in its libqb"].map(|text| node.log().matches(text).count());
    lab.wait_until("each disconnect is logged", || logged() == [6, 3]);
    group.settle(&all);
    group.check();
}

#[test]
fn a_full_file_system_refuses_only_new_clients() {
    let Some(lab) = single("") else { return };
    let node = lab.node(1);
    node.shell("mount -t tmpfs -o size=5m lab /dev/shm");
    let first = paused(node, "connect");
    assert_eq!(outcome(client(node, "connect").spawn()), "CS_ERR_NO_SPACE");
    node.wait_for_log("/dev/shm: No space left on device");
    assert_eq!(outcome(first), "CS_OK");
    lab.wait_until("the space is free", || outcome(client(node, "connect").spawn()) == "CS_OK");
}

/// Users of corosync reported that such a client caused memory growth, hangs and log floods.
#[test]
fn a_client_that_never_reads_is_disconnected() {
    let Some(lab) = single("reader_backlog_soft: 4194304\nreader_timeout_ms: 2000") else { return };
    let (node, mut group) = (lab.node(1), Group::join(&lab, "flood", &[1]));
    let all = [0, add_member(&mut group, node)];
    group.wait_for_members(&all);
    let (deaf, before) = (paused(node, "deaf flood"), node.private_kib());
    group.talk(&all[1..], 3000, 10_000);
    node.wait_for_log("Backpressure");
    lab.wait_until("the client is disconnected", || {
        assert!(node.private_kib() < before + 32 * 1024);
        node.log().contains("has not read its events")
    });
    group.wait_for_members(&all);
    assert_eq!(outcome(deaf), "CS_ERR_LIBRARY");
    group.settle(&all);
    group.check();
    assert!(node.log().matches("Backpressure").count() <= 2, "{}", node.log());
}

#[test]
fn malformed_requests_disconnect_and_unknown_ones_fail() {
    let Some(lab) = single("") else { return };
    // `raw ID SIZE TEXT` sends one request with this id and size. Here the text only describes the case.
    for (line, status) in [
        ("raw 0 20 short-join", "CS_ERR_LIBRARY"),
        ("raw 4 8 short-header", "CS_ERR_LIBRARY"),
        ("raw 2 152 length-beyond-the-request", "CS_ERR_LIBRARY"),
        ("raw 10 32 no-such-buffer", "CS_ERR_INVALID_PARAM"),
        ("raw 99 16 unknown", "CS_ERR_INVALID_PARAM"),
    ] {
        assert_eq!(outcome(client(lab.node(1), line).spawn()), status, "{line}");
    }
    lab.node(1).wait_for_log("libqb protocol error: invalid message length");
}

#[test]
fn a_client_that_resizes_its_ring_buffers_is_refused() {
    let Some(lab) = single("") else { return };
    let client = client(lab.node(1), "wrap").env("CLIENT_PAGE_SIZE", "2097152");
    assert_eq!(outcome(client.spawn()), "CS_ERR_LIBRARY");
    lab.node(1).wait_for_log("resized a ring buffer from 1048576 to 2097152 bytes");
}
