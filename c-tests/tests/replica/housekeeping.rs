//! A replica whose state and log are intact goes on, whatever happens to its snapshots.

use std::fs;
use std::path::PathBuf;

use c_tests::lab::Lab;
use c_tests::{Daemon, Program};
use evensong_types::cs_error_t;

use crate::files::{bytes_in, has_replaced, snapshot_files};
use crate::store::*;
use crate::{cluster, ALL};

const DISK: &str = "/run/small";
/// The log reaches the threshold of a compaction after 8 to 11 MiB.
const BALLAST: u64 = 16 << 20;
/// This is enough for that log, but not for a snapshot.
const ROOM: u64 = 15 << 20;

fn on_small_disk(lab: &Lab, node: usize) -> Program {
    in_memory(lab, node).args(["-d", &format!("{DISK}/store"), "-b", &BALLAST.to_string()])
}

fn directory(lab: &Lab, node: usize) -> PathBuf {
    lab.node(node).path(&format!("{DISK}/store"))
}

/// Resizes the disk of a node, so that it has this much free space.
fn leave_room(lab: &Lab, node: usize, bytes: u64) {
    let size = bytes_in(&directory(lab, node)) + bytes;
    lab.node(node).shell(&format!("mount -o remount,size={size} {DISK}"));
}

/// A group with row 1. Nodes 1 and 2 have room for their logs, but not for another snapshot.
fn cramped_group(lab: &Lab) -> [Store; 3] {
    for node in lab.nodes() {
        node.shell(&format!("mkdir {DISK} && mount -t tmpfs -o size=128m small {DISK}"));
    }
    let mut stores = Store::group(ALL.map(|node| on_small_disk(lab, node)));
    stores[0].add([1]);
    for node in [1, 2] {
        lab.wait_until("one snapshot remains", || snapshot_files(&directory(lab, node)).len() == 1);
        leave_room(lab, node, ROOM);
    }
    stores
}

/// Lets node 3 return with a new disk. It must get all rows, and the others must keep running.
fn replace_third_disk(lab: &Lab, [mut first, mut second, third]: [Store; 3]) -> [Store; 3] {
    third.stop();
    fs::remove_dir_all(directory(lab, 3)).expect("a directory");
    first.add([2]);
    let mut third = Store::ready(on_small_disk(lab, 3));
    second.add([3]);
    for store in [&mut first, &mut second, &mut third] {
        assert_eq!(store.rows(), [1, 2, 3]);
    }
    assert_eq!(third.number("losses"), NO_LOSS);
    [first, second, third]
}

#[test]
fn donors_without_room_for_another_snapshot_fill_a_new_disk() {
    let Some(lab) = cluster() else { return };
    replace_third_disk(&lab, cramped_group(&lab));
}

#[test]
fn a_compaction_without_room_is_shown_and_repeated_while_updates_and_transfers_go_on() {
    let Some(lab) = cluster() else { return };
    let mut stores = cramped_group(&lab);
    let first_files = [1, 2].map(|node| snapshot_files(&directory(&lab, node)));
    stores[0].run("flood 120");
    for store in &mut stores[..2] {
        let status = store.await_that("the failure is shown", |status| status.text("text").contains(DISK));
        assert_eq!(status.number("error"), cs_error_t::CS_OK as u64, "{status:?}");
    }
    let mut stores = replace_third_disk(&lab, stores);

    for node in [1, 2] {
        leave_room(&lab, node, 4 * BALLAST);
    }
    for (node, files) in (1..).zip(first_files) {
        stores[node - 1].await_that("the failure has ended", |status| status.text("text").is_empty());
        lab.wait_until("a compaction", || has_replaced(&directory(&lab, node), &files[..1]));
    }
    drop(stores);
    expect_no_loss(&mut Store::group([1, 2].map(|node| on_small_disk(&lab, node))), &[1, 2, 3]);
}

/// The callback ignores the error, and the library must not take the rest for a whole snapshot.
#[test]
fn a_failed_write_of_a_snapshot_is_shown_and_repeated_although_the_callback_ignores_it() {
    const BYTES: &str = "50000000";
    let daemon = Daemon::start();
    let directory = daemon.dir().join("store");
    let trigger = daemon.dir().join("trigger");
    fs::write(&trigger, "").expect("a file");
    let mut store = Store::start(with_bad_disk(alone(&daemon, &directory), "snapshot", &trigger).args(["-b", BYTES]));
    let status = store.await_that("the failure is shown", |status| status.text("text").contains("Input/output error"));
    status.expect_words(&directory.to_string_lossy());
    assert_eq!(status.number("error"), cs_error_t::CS_ERR_TRY_AGAIN as u64, "{status:?}");

    fs::remove_file(&trigger).expect("a file");
    store.run("ready");
    store.add([1]);
    store.stop();
    let mut store = Store::ready(alone(&daemon, &directory));
    assert_eq!(store.ask("ballast"), BYTES);
    expect_no_loss(&mut [store], &[1]);
}
