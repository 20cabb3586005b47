//! Which daemon instance listens on openais's abstract socket, and which clients it accepts.

use std::os::unix::net::{UnixListener, UnixStream};

use c_tests::lab::{Engine, Group, Lab, Node};
use c_tests::stage;

use crate::raw::{self, frame, Pair, Socket, CPG, EVS, OK};
use crate::{client, cluster, eventually, statistics, JULY_2005};

fn listens(node: &Node) -> bool {
    node.within(|| UnixStream::connect_addr(&raw::address())).is_ok()
}

#[test]
fn foreign_ipc_can_be_turned_off() {
    let Some(lab) = cluster(1, "foreign_ipc: no") else { return };
    assert!(!listens(lab.node(1)));
}

#[test]
fn only_the_default_instance_listens_on_the_abstract_socket() {
    let Some(lab) = Lab::new(1) else { return };
    let daemon = lab.node(1).program(stage::daemon()).arg("-f").env("EVENSONG_RUN_DIR", "/run/second").spawn();
    eventually("the daemon is ready", || daemon.stderr_text().contains("Ready for clients"));
    assert!(!listens(lab.node(1)));
}

#[test]
fn a_name_in_use_is_a_warning() {
    let Some(lab) = Lab::new(1) else { return };
    let _holder = lab.node(1).within(|| UnixListener::bind_addr(&raw::address())).expect("the name is free");
    lab.form(&[Engine::Evensong]);
    lab.node(1).wait_for_log("Cannot listen on the abstract socket libais.socket");
    Group::join(&lab, "native", &[1]).settle(&[0]);
}

#[test]
fn uidgid_keys_decide_access() {
    let Some(lab) = cluster(1, "") else { return };
    let node = lab.node(1);
    let tool = stage::daemon().with_file_name("corosync-cmapctl");
    for (uid, release, bits) in [(4001, JULY_2005, 32), (4002, JULY_2005, 64), (4003, 805, 64)] {
        node.shell(&format!("install -m 755 '{}' /var/client", client("evs", release, bits).display()));
        let run = format!("setpriv --reuid {uid} --regid {uid} --clear-groups /var/client </dev/null || true");
        // 11 is `CS_ERR_ACCESS`. An accepted client prints `self NODE PID`.
        assert_eq!(node.shell(&run), "gone initialize 11\n");
        node.client(&tool).args(["-s", &format!("uidgid.uid.{uid}"), "u8", "1"]).run().expect_success();
        assert!(node.shell(&run).starts_with("self 1 0\n"));
    }
    node.wait_for_log("Denied connection attempt from 4001:4001");
}

#[test]
fn a_socket_pair_counts_as_one_connection_against_the_shared_limit() {
    let Some(lab) = cluster(1, "ipc_clients_max: 3") else { return };
    let node = lab.node(1);
    let _native = Group::join(&lab, "native", &[1]);
    // An openais client opens a pair of sockets. This client opens its first socket below the limit, but tries to
    // attach its second one only after the limit is reached.
    let (_late, cookie) = Socket::open(node, EVS);
    let pairs = [Pair::connect(node, EVS), Pair::connect(node, CPG)];
    // 18 is `CS_ERR_NO_RESOURCES`.
    assert_eq!(Socket::attach(node, EVS, cookie).1, 18);
    // Sends the handshake of a first socket, and returns the status in the reply.
    let open = || Socket::connect(node).call(&frame(24, 0, &[]), 32);
    assert_eq!(open(), 18);
    drop(pairs);
    eventually("a connection is accepted", || open() == OK);
}

#[test]
fn requests_and_events_are_counted() {
    let Some(lab) = cluster(1, "") else { return };
    let mut pair = Pair::member(lab.node(1), 7000);
    (0..40).for_each(|len| pair.echo(len));
    let shown = statistics(lab.node(1));
    // The two connections are the pair and corosync-cmapctl. The 41 are the join and the 40 messages.
    for expected in ["global.active (u64) = 2\n", ".requests (u64) = 41\n", ".dispatched (u64) = 41\n"] {
        assert!(shown.contains(expected), "no {expected} in\n{shown}");
    }
}
