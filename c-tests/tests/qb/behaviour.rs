//! Well-behaved clients with corosync's own libraries get the same results on evensong as on corosync.

use std::panic::{catch_unwind, AssertUnwindSafe};
use std::time::Duration;

use c_tests::expected::{self, Kind};
use c_tests::lab::{Config, Engine, Group};
use c_tests::{compile, daemon, Against};

use crate::{add_member, client, debian, lab, outcome, paused, single};

#[test]
fn every_program_prints_what_it_prints_on_corosync() {
    let Some(lab) = lab(1) else { return };
    let node = lab.node(1);
    node.write("/etc/corosync/corosync.conf", daemon::CONFIG.replace("@DIR@", "/var/lib/evensong"));
    let mut failed = compile::sources(Kind::Both.directory());
    assert!(!failed.is_empty());
    failed.retain(|source| {
        node.start(Engine::Evensong);
        let done = debian(node, compile(source, Against::System)).run();
        let name = source.file_stem().expect("a file name").to_string_lossy();
        catch_unwind(AssertUnwindSafe(|| expected::exactly(&name, &done))).is_err()
    });
    assert!(failed.is_empty(), "these programs print something else: {failed:?}");
}

#[test]
fn members_with_either_library_agree_through_a_node_failure() {
    let Some(lab) = lab(3) else { return };
    lab.configure(Config::default().knet().token(1000));
    lab.form(&[Engine::Evensong; 3]);
    assert_eq!(outcome(client(lab.node(2), "echo").spawn()), "CS_OK");
    for line in ["corosync-cfgtool -s", "corosync-cfgtool -a 2", "corosync-cmapctl nodelist"] {
        let (name, arguments) = line.split_once(' ').expect("arguments");
        let tool = debian(lab.node(1), c_tests::corosync::command(name)).args(arguments.split(' '));
        lab.wait_until(line, || tool.run().stdout == lab.node(1).tool(line));
    }
    let mut group = Group::join(&lab, "both", &[1]);
    let all: Vec<usize> = [0].into_iter().chain(lab.nodes().iter().map(|node| add_member(&mut group, node))).collect();
    group.wait_for_members(&all);
    group.talk(&all, 200, 0);
    group.wait_for_messages(&all, 200);
    lab.node(3).kill();
    group.wait_for_members(&all[..3]);
    group.settle(&all[..3]);
    group.check();
}

#[test]
fn the_daemon_sleeps_after_a_flood_and_a_backlog() {
    let Some(lab) = single("") else { return };
    let node = lab.node(1);
    let _idle = [paused(node, "echo"), paused(node, "connect"), paused(node, "deaf unread")];
    lab.wait_until("the daemon does not run for a second", || {
        let before = node.processor_time();
        std::thread::sleep(Duration::from_secs(1));
        node.processor_time() == before
    });
}

#[test]
fn a_blocked_sender_can_make_calls_and_loses_nothing() {
    let Some(lab) = single("reader_backlog_soft: 4194304\nreader_backlog_max: 8388608") else { return };
    assert_eq!(outcome(client(lab.node(1), "blocked").spawn()), "CS_OK");
    lab.node(1).wait_for_log("until it has read its own backlog");
}

/// libqb rounds the size of a ring buffer differently on ARM, MIPS and PowerPC. A daemon that ignores this corrupts
/// messages.
#[test]
fn messages_stay_intact_with_the_page_sizes_of_other_architectures() {
    let Some(lab) = single("") else { return };
    for page_size in ["16384", "65536"] {
        let client = client(lab.node(1), "wrap").env("CLIENT_PAGE_SIZE", page_size);
        assert_eq!(outcome(client.spawn()), "CS_OK", "{page_size}");
    }
}
