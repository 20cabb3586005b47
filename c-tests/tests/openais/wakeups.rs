//! The clients of every IPC protocol receive their events although the kernel refuses some of the daemon's writes.

use c_tests::compile::{compile_as, source};
use c_tests::lab::{Config, Engine, Group, Lab};
use c_tests::{compile, Against};

use crate::client;

#[test]
fn a_write_that_the_kernel_refuses_is_repeated_in_every_protocol() {
    let Some(lab) = Lab::new(1) else { return };
    lab.configure(Config::default());
    let (node, engine) = (lab.node(1), Engine::Evensong);
    let shim = compile_as(&source("lab/no_buffers.c"), "preload", |cc| _ = cc.args(["-shared", "-fPIC"]));
    node.launch_program(engine, node.program(engine.path()).env("LD_PRELOAD", &shim).env("NO_BUFFERS", "/run/refused"));
    node.ready();
    let mut group = Group::join(&lab, "mixed", &[1]);
    let mut members = vec![0];
    members.extend([805, 1410].map(|release| group.add_executable(node, &client("cpg", release, 64))));
    if Engine::Corosync.is_available() {
        let program = node.program(compile(&source("lab/member.c"), Against::System)).corosync_peer();
        members.push(group.add_program(node, program));
    }
    group.wait_for_members(&members);
    node.write("/run/refused", "");
    // Each member sends one message and waits for those of all others, so no later event makes up for a lost wake-up.
    (0..10).for_each(|_| group.settle(&members));
    group.check();
    node.shell("test -s /run/refused");

    // A client whose handshake gets no answer must see an error instead of waiting forever.
    if Engine::Corosync.is_available() {
        let hello = compile(&source("../../examples/hello.c"), Against::System);
        let fails = |_| node.program(&hello).corosync_peer().run().stderr.starts_with("initialize: ");
        assert!((0..10).any(fails), "no handshake was refused");
    }
}
