//! Which daemon instance listens on corosync's libqb sockets, and which clients it accepts.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener};

use c_tests::compile::source;
use c_tests::lab::Engine;
use c_tests::{compile, stage, Against};

use crate::{client, debian, lab, outcome, paused, single};

#[test]
fn only_the_default_instance_with_foreign_ipc_listens_on_the_libqb_sockets() {
    let Some(lab) = single("foreign_ipc: no") else { return };
    let node = lab.node(1);
    assert_eq!(outcome(client(node, "connect").spawn()), "CS_ERR_LIBRARY");
    lab.configure(Default::default());
    node.launch_program(Engine::Evensong, node.program(stage::daemon()).env("EVENSONG_RUN_DIR", "/run/second"));
    node.ready();
    assert_eq!(outcome(client(node, "connect").spawn()), "CS_ERR_LIBRARY");
}

#[test]
fn a_name_in_use_is_a_warning() {
    let Some(lab) = lab(1) else { return };
    let address = SocketAddr::from_abstract_name(format!("{:\0<107}", "cfg")).expect("it fits");
    let _holder = lab.node(1).within(move || UnixListener::bind_addr(&address)).expect("the name is free");
    lab.form(&[Engine::Evensong]);
    lab.node(1).wait_for_log("Cannot listen on the abstract socket cfg");
    assert_eq!(outcome(paused(lab.node(1), "connect")), "CS_OK");
}

#[test]
fn the_daemon_listens_on_socket_files_if_libqb_is_configured_to_use_them() {
    let Some(lab) = lab(1) else { return };
    let (node, program) = (lab.node(1), compile(&source("qb/client.c"), Against::System));
    // The node needs a /tmp of its own, which may hide the build tree, so the programs are copied to /run.
    node.shell(&format!("cp '{}' '{}' /run", program.display(), stage::daemon().display()));
    node.shell("mkdir -p /etc/libqb && touch /etc/libqb/force-filesystem-sockets && mount -t tmpfs lab /tmp");
    for _kill_and_restart in 0..2 {
        node.launch_executable(Engine::Evensong, "/run/evensongd".as_ref());
        node.ready();
        assert_eq!(outcome(debian(node, "/run/client").arg("connect").spawn()), "CS_OK");
    }
    node.stop();
    assert!(!node.path("/tmp/cpg").exists() && !node.path("/run/cpg").exists());
}

#[test]
fn uidgid_decides_access_and_files_are_private() {
    let Some(lab) = single("") else { return };
    let node = lab.node(1);
    node.shell(&format!("install -m 755 '{}' /var/client", compile(&source("qb/client.c"), Against::System).display()));
    let user = |line: &str| {
        let line = format!("--reuid 4001 --regid 4002 --clear-groups /var/client {line}");
        debian(node, "setpriv").args(line.split(' ')).spawn()
    };
    assert_eq!(outcome(user("connect")), "CS_ERR_ACCESS");
    node.wait_for_log("Denied connection attempt from 4001:4002; uidgid lists neither the user nor its primary group");
    node.tool("corosync-cmapctl -s uidgid.gid.4002 u8 1");
    assert_eq!(outcome(user("echo")), "CS_OK");

    let (_root, mut other) = (paused(node, "connect"), user("connect"));
    other.expect_line("ready");
    let modes = node.shell("stat -c '%a %u:%g' /dev/shm/* /dev/shm/*/* | sort -u");
    assert_eq!(modes, "600 0:0\n600 4001:0\n700 0:0\n710 0:4002\n");

    // Request 9 names a file as a zero-copy buffer. The daemon must refuse a file of root, a symlink to it and a file
    // with the wrong name, and must leave root's file intact.
    let (canary, link, text) = ("/dev/shm/corosync_zerocopy-root", "/dev/shm/corosync_zerocopy-link", "x".repeat(99));
    node.write(canary, &text);
    node.shell(&format!("ln -s {canary} {link} && chown -h 4001 {link}"));
    for (path, why) in [(canary, "owned by uid 0"), (link, "not a regular file"), ("/var/client", "expected")] {
        assert_eq!(outcome(user(&format!("raw 9 152 {path}"))), "CS_ERR_LIBRARY");
        node.wait_for_log(&format!("zero-copy buffer \"{path}\": {why}"));
    }
    assert_eq!(node.shell(&format!("cat {link}")), text);
}

#[test]
fn the_connection_limit_is_shared() {
    let Some(lab) = single("ipc_clients_max: 3") else { return };
    let _native = c_tests::lab::Group::join(&lab, "native", &[1, 1]);
    let _third = paused(lab.node(1), "connect");
    assert_eq!(outcome(client(lab.node(1), "connect").spawn()), "CS_ERR_NO_SPACE");
    lab.node(1).wait_for_log("evensong.ipc_clients_max");
}
