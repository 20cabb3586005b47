//! The functions of the symbol version `COROSYNC_VOTEQUORUM_1.1`, with which a quorum device attaches extra information
//! to its node.
//!
//! The client prints results as numbers: 1 is `CS_OK`, 7 is `CS_ERR_INVALID_PARAM` and 12 is `CS_ERR_NOT_EXIST`. For
//! the command `get NODE`, it also prints the size of that node's extra information, and whether the node has the flag
//! for it. Node 0 means the local node. The client prints each callback as `event NODE SIZE`.

use c_tests::compile::{compile, source, Against};
use c_tests::lab::{Engine, Lab};
use c_tests::Running;

use crate::config;

fn client(lab: &Lab, node: usize) -> Running {
    lab.node(node).client(compile(&source("lab/extra_info.c"), Against::Staged)).spawn()
}

#[track_caller]
fn call(client: &mut Running, command: &str, result: &str) {
    client.say(command);
    assert_eq!(client.expect_line("result"), format!("result {result}"), "{command}");
}

#[track_caller]
fn expect_event(client: &mut Running, event: &str) {
    while client.expect_line("event") != format!("event {event}") {}
}

#[test]
fn extra_information_reaches_members_and_joining_nodes_and_ends_with_its_device() {
    let Some(lab) = Lab::new(3).filter(|_| Engine::Corosync.is_available()) else { return };
    lab.configure(config("device {\n  model: net\n  votes: 1\n}"));
    lab.start(&[1], Engine::Evensong);
    lab.start(&[3], Engine::Corosync);
    lab.wait_for_ring(&[1, 3]);
    let mut device = client(&lab, 1);
    for (command, result) in [
        ("set 5", "12"),
        ("get 0", "1 size 0 flag 0"),
        ("get 9", "12 size 0 flag 0"),
        ("register", "1"),
        ("set 4097", "7"),
        ("set 4096", "1"),
    ] {
        call(&mut device, command, result);
    }
    expect_event(&mut device, "1 4096");
    call(&mut device, "get 0", "1 size 4096 flag 1");

    lab.start(&[2], Engine::Evensong);
    lab.wait_for_ring(&[1, 2, 3]);
    let mut peer = client(&lab, 2);
    expect_event(&mut peer, "1 4096");
    for (command, size) in [("set 3", 3), ("set 0", 0), ("set 9", 9), ("unregister", 0), ("register", 0), ("set 1", 1)]
    {
        call(&mut device, command, "1");
        if command != "register" {
            expect_event(&mut peer, &format!("1 {size}"));
        }
        call(&mut peer, "get 1", &format!("1 size {size} flag {}", u8::from(size > 0)));
    }

    lab.node(1).kill();
    lab.start(&[1], Engine::Evensong);
    expect_event(&mut peer, "1 0");
    lab.wait_for_ring(&[1, 2, 3]);
}
