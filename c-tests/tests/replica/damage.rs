//! What counts as damage, and what a group does if damage has hit all of its directories.

use std::fs;

use c_tests::lab::Lab;
use c_tests::Daemon;
use evensong_types::cs_error_t;

use crate::disk::{on_disk, Disks, MOUNT_POINT};
use crate::files::{
    copy, exchange, file_named, files, flip_byte, has_replaced, names, position_of_row, snapshot_files,
};
use crate::store::*;
use crate::{cluster, ALL};

#[test]
fn a_log_that_lacks_the_last_third_of_its_synced_batches_after_a_power_failure_counts_as_damaged() {
    let Some(lab) = cluster() else { return };
    let Some(disks) = Disks::new(&lab) else { return };
    let [first, mut second, third] = Store::group(ALL.map(|node| on_disk(&lab, node)));
    third.stop();
    second.add(1..=30);
    disks.cut_power();
    drop([first, second]);
    disks.restore_power(&ALL);
    let log = file_named(&lab.node(2).path(&format!("{MOUNT_POINT}/store")), "log-");
    let end = position_of_row(&log, 21).expect("the update");
    fs::File::options().write(true).open(log).and_then(|file| file.set_len(end as u64)).expect("a log");

    let [mut second, mut third] = [2, 3].map(|node| Store::start(on_disk(&lab, node)));
    assert_eq!(second.number("directory"), DIRECTORY_DAMAGED);
    third.await_status("waiting", WAIT_ABSENT_NODES).expect_words("node 1");
    let first = Store::ready(on_disk(&lab, 1));
    second.run("ready");
    third.run("ready");
    expect_no_loss(&mut [first, second, third], &Vec::from_iter(1..=30));
}

/// A compaction begins after 8 to 11 MiB, and the log keeps its last 8 MiB. So row 1 is in both.
#[test]
fn damage_in_a_segment_that_the_snapshot_covers_is_ignored() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let start = || Store::group(ALL.map(|node| directories.program(&lab, node)));
    let mut stores = start();
    let first_files = ALL.map(|node| snapshot_files(&directories.of(node)));
    stores[0].run("flood 50");
    stores[0].add([1]);
    stores[0].run("flood 70");
    for (node, files) in ALL.into_iter().zip(first_files) {
        lab.wait_until("a compaction", || has_replaced(&directories.of(node), &files));
    }
    stores[0].add([2]);
    drop(stores);
    for directory in ALL.map(|node| directories.of(node)) {
        let mut segments = names(&directory, "log-").into_iter().map(|name| directory.join(name));
        let segment = segments.find(|segment| position_of_row(segment, 1).is_some()).expect("a segment with row 1");
        flip_byte(&segment, position_of_row(&segment, 1).expect("the update"));
    }

    let mut stores = start();
    for store in &mut stores {
        assert_eq!(store.number("directory"), DIRECTORY_INTACT);
    }
    expect_no_loss(&mut stores, &[1, 2]);
}

#[test]
fn a_read_that_fails_once_on_each_node_is_no_damage() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let trigger = |node| directories.beside(&format!("trigger{node}"));
    let program = |node| with_bad_disk(directories.program(&lab, node), "glitch", &trigger(node));
    Store::group(ALL.map(program))[0].add([1, 2]);
    for node in ALL {
        fs::write(trigger(node), "").expect("a file");
    }

    let mut stores = Store::group(ALL.map(program));
    for (node, store) in ALL.into_iter().zip(&mut stores) {
        assert!(!trigger(node).exists(), "no read has failed");
        assert_eq!(store.number("directory"), DIRECTORY_INTACT);
    }
    expect_no_loss(&mut stores, &[1, 2]);
}

#[test]
fn a_read_that_keeps_failing_fails_the_start_and_leaves_the_files() {
    let daemon = Daemon::start();
    let directory = daemon.dir().join("store");
    let trigger = daemon.dir().join("trigger");
    Store::ready(alone(&daemon, &directory)).add([1, 2]);
    fs::write(&trigger, "").expect("a file");

    let before = files(&directory);
    expect_refusal(with_bad_disk(alone(&daemon, &directory), "read", &trigger), &directory, "Input/output error");
    assert!(files(&directory) == before);
    expect_no_loss(&mut [Store::ready(alone(&daemon, &directory))], &[1, 2]);
}

/// Makes a group with two rows, copies the directory of node 2 to `backup`, and damages all directories. The group must
/// then wait, also after a restart.
fn damage_all(lab: &Lab, directories: &Directories) -> [Store; 3] {
    let program = |node| directories.program(lab, node);
    let mut stores = Store::group(ALL.map(program));
    stores[1].add([1, 2]);
    // The next batch records that the rows are committed.
    stores[1].run("flood 2");
    for store in stores {
        store.stop();
    }
    copy(&directories.of(2), &directories.beside("backup"));
    for node in ALL {
        flip_byte(&file_named(&directories.of(node), "snapshot-"), 100);
    }

    let start = || {
        let mut stores = ALL.map(|node| Store::start(program(node)));
        for store in &mut stores {
            let status = store.await_status("waiting", WAIT_SET_ASIDE);
            status.expect_words("put an intact copy in its place");
            status.expect_words("out of those directories, and restart their replicas");
            assert_eq!(status.number("losses"), NO_LOSS);
        }
        assert!(stores[0].ask("add 3").starts_with(&error(cs_error_t::CS_ERR_TRY_AGAIN)));
        stores
    };
    drop(start());
    start()
}

#[test]
fn a_group_whose_directories_are_all_damaged_waits_and_continues_from_an_intact_copy() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let [mut first, second, mut third] = damage_all(&lab, &directories);
    second.stop();
    exchange(&directories.of(2), &directories.beside("backup"), &directories.beside("renamed"));

    let mut second = Store::ready(directories.program(&lab, 2));
    second.add([3]);
    for store in [&mut first, &mut second, &mut third] {
        store.run("ready");
        assert_eq!(store.rows(), [1, 2, 3]);
        assert_eq!(store.number("losses"), RESTARTS);
    }
    assert_eq!(names(&directories.of(1), "damaged-"), ["damaged-1"]);
}

#[test]
fn a_group_whose_directories_are_all_damaged_starts_empty_once_their_files_are_moved_out() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    drop(damage_all(&lab, &directories));
    for node in ALL {
        let elsewhere = directories.beside(&format!("damaged{node}"));
        fs::rename(directories.of(node).join("damaged-1"), elsewhere).expect("the damaged files");
    }

    for store in &mut Store::group(ALL.map(|node| directories.program(&lab, node))) {
        assert_eq!(store.rows(), [0; 0]);
        assert_eq!(store.number("losses"), STARTS_EMPTY);
    }
}

#[test]
fn a_directory_keeps_three_damaged_copies_and_then_asks_the_operator() {
    let daemon = Daemon::start();
    let directory = daemon.dir().join("store");
    let program = || alone(&daemon, &directory);
    Store::ready(program()).add([1]);
    for _ in 0..3 {
        flip_byte(&directory.join("identity"), 4);
        assert_eq!(Store::start(program()).number("directory"), DIRECTORY_DAMAGED);
    }

    flip_byte(&directory.join("identity"), 4);
    let before = files(&directory);
    expect_refusal(program(), &directory, "damaged-1, damaged-2, damaged-3: move one of them out");
    assert!(files(&directory) == before);
    fs::rename(directory.join("damaged-2"), daemon.dir().join("elsewhere")).expect("the damaged files");
    assert_eq!(Store::start(program()).number("directory"), DIRECTORY_DAMAGED);
    assert_eq!(names(&directory, "damaged-"), ["damaged-1", "damaged-3", "damaged-4"]);
}
