//! Bad directories: torn, missing, damaged, failing, or not this replica's.

use std::fs;
use std::path::{Path, PathBuf};

use c_tests::Daemon;
use evensong_types::cs_error_t;

use crate::files::{file_named, files, flip_byte, position_of_row};
use crate::store::*;
use crate::{cluster, ALL};

#[test]
fn a_torn_end_of_the_log_is_cut_off() {
    let daemon = Daemon::start();
    let directory = daemon.dir().join("store");
    let trigger = daemon.dir().join("trigger");
    let mut store = Store::ready(with_bad_disk(alone(&daemon, &directory), "tear", &trigger));
    store.add([1, 2]);
    fs::write(&trigger, "").expect("a file");
    store.0.say("add 3");
    assert_eq!(store.0.line(), None);
    drop(store);
    assert!(position_of_row(&file_named(&directory, "log-"), 3).is_some(), "the log has no torn update");

    // The second start shows that the torn bytes do not pass for damage once updates follow them.
    for (row, rows) in [(4, &[1, 2, 4][..]), (5, &[1, 2, 4, 5])] {
        let mut store = Store::ready(alone(&daemon, &directory));
        store.add([row]);
        assert_eq!(store.rows(), rows);
        let status = store.status();
        assert_eq!(status.number("directory"), DIRECTORY_INTACT, "{status:?}");
        assert_eq!(status.number("losses"), NO_LOSS);
        store.stop();
    }
}

/// Stops the replica on node 3 of a group with five rows, lets `harm` change its directory, and starts it again. It must
/// recover from the others, and have an intact directory afterwards. `check` gets its directory and its status.
fn recovers(harm: impl FnOnce(&Path), check: impl FnOnce(&Path, &Status)) {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let [first, _second, mut third] = Store::group(ALL.map(program));
    third.add(1..=5);
    third.stop();
    harm(&directories.of(3));

    let mut third = Store::ready(program(3));
    let status = third.status();
    assert_eq!(status.number("losses"), NO_LOSS);
    check(&directories.of(3), &status);
    first.stop();
    third.add([6]);
    third.stop();

    let mut third = Store::ready(program(3));
    assert_eq!(third.rows(), [1, 2, 3, 4, 5, 6]);
    assert_eq!(third.number("directory"), DIRECTORY_INTACT);
}

fn expect_empty(_directory: &Path, status: &Status) {
    assert_eq!(status.number("directory"), DIRECTORY_EMPTY, "{status:?}");
}

#[test]
fn a_missing_directory_is_reported_and_filled_from_the_others() {
    recovers(|directory| fs::remove_dir_all(directory).expect("a directory"), expect_empty);
}

#[test]
fn an_empty_directory_is_reported_and_filled_from_the_others() {
    let empty = |directory: &Path| {
        fs::remove_dir_all(directory).expect("a directory");
        fs::create_dir(directory).expect("a directory");
    };
    recovers(empty, expect_empty);
}

/// As `recovers`, for damage. The status must name the subdirectory that has the damaged log and snapshot, unchanged.
fn recovers_from_damage(damage: impl FnOnce(&Path)) {
    let damaged = std::cell::OnceCell::new();
    let harm = |directory: &Path| {
        damage(directory);
        damaged.get_or_init(|| files(directory));
    };
    let check = |directory: &Path, status: &Status| {
        assert_eq!(status.number("directory"), DIRECTORY_DAMAGED, "{status:?}");
        assert!(status.text("damage").contains("damaged-1"), "{status:?}");
        for (path, bytes) in damaged.get().expect("the damaged files") {
            let name = path.file_name().expect("a name").to_string_lossy();
            if name.starts_with("log-") || name.starts_with("snapshot-") {
                let kept = fs::read(directory.join("damaged-1").join(&*name)).expect("a kept file");
                assert!(kept == *bytes, "{name} has changed");
            }
        }
    };
    recovers(harm, check);
}

#[test]
fn a_log_with_a_damaged_update_is_kept_and_replaced_from_the_others() {
    recovers_from_damage(|directory| {
        let log = file_named(directory, "log-");
        flip_byte(&log, position_of_row(&log, 2).expect("the update"));
    });
}

#[test]
fn a_log_that_has_lost_its_synced_end_is_kept_and_replaced_from_the_others() {
    recovers_from_damage(|directory| {
        let log = file_named(directory, "log-");
        let end = position_of_row(&log, 4).expect("the update");
        fs::File::options().write(true).open(log).and_then(|file| file.set_len(end as u64)).expect("a log");
    });
}

#[test]
fn a_damaged_snapshot_is_kept_and_replaced_from_the_others() {
    recovers_from_damage(|directory| flip_byte(&file_named(directory, "snapshot-"), 100));
}

/// The damaged byte is in the format's version, so only the checksum tells this from a newer format.
#[test]
fn a_damaged_identity_counts_as_damage() {
    recovers_from_damage(|directory| flip_byte(&directory.join("identity"), 4));
}

#[test]
fn a_missing_log_counts_as_damage() {
    recovers_from_damage(|directory| fs::remove_file(file_named(directory, "log-")).expect("a log"));
}

#[test]
fn a_missing_snapshot_counts_as_damage() {
    recovers_from_damage(|directory| fs::remove_file(file_named(directory, "snapshot-")).expect("a snapshot"));
}

/// Only nodes 1 and 2 have row 2, and `harm` makes node 2 forget it. Nodes 2 and 3 are then a majority without the row.
fn waits_for_the_only_copy(harm: impl FnOnce(&Path)) {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let [first, mut second, mut third] = Store::group(ALL.map(program));
    third.add([1]);
    third.stop();
    second.add([2, 3]);
    first.stop();
    second.stop();
    harm(&directories.of(2));

    let [mut second, mut third] = [2, 3].map(|node| Store::start(program(node)));
    let status = third.await_status("waiting", WAIT_ABSENT_NODES);
    assert!(status.text("text").contains("node 1"), "{status:?}");
    assert!(third.ask("add 4").starts_with(&error(cs_error_t::CS_ERR_TRY_AGAIN)));

    let _first = Store::ready(program(1));
    for store in [&mut second, &mut third] {
        store.run("ready");
        assert_eq!(store.rows(), [1, 2, 3]);
        assert_eq!(store.number("losses"), NO_LOSS);
    }
}

#[test]
fn a_replica_without_its_directory_counts_for_nothing_that_it_has_forgotten() {
    waits_for_the_only_copy(|directory| fs::remove_dir_all(directory).expect("a directory"));
}

#[test]
fn a_replica_with_a_damaged_log_counts_for_nothing_that_it_has_forgotten() {
    waits_for_the_only_copy(|directory| {
        let log = file_named(directory, "log-");
        flip_byte(&log, position_of_row(&log, 2).expect("the update"));
    });
}

fn stops_unacknowledged(fault: &str) {
    let daemon = Daemon::start();
    let directory = daemon.dir().join("store");
    let trigger = daemon.dir().join("trigger");
    let mut store = Store::ready(with_bad_disk(alone(&daemon, &directory), fault, &trigger));
    store.add([1]);
    fs::write(&trigger, "").expect("a file");
    assert!(store.ask("add 2").starts_with(&error(cs_error_t::CS_ERR_TIMEOUT)));
    expect_stop(&mut store, &directory, "Input/output error");
    // A sync that is repeated may succeed although the data is gone, so the replica must not recover.
    fs::remove_file(&trigger).expect("a file");
    assert!(store.ask("add 3").starts_with(&error(cs_error_t::CS_ERR_FAILED_OPERATION)));
    store.stop();

    // The outcome of the second update was unknown.
    let rows = Store::ready(alone(&daemon, &directory)).rows();
    assert!(rows == [1] || rows == [1, 2], "{rows:?}");
}

#[test]
fn a_failed_write_stops_the_replica_and_is_not_acknowledged() {
    stops_unacknowledged("write");
}

#[test]
fn a_failed_sync_stops_the_replica_and_is_not_acknowledged() {
    stops_unacknowledged("sync");
}

#[test]
fn an_update_does_not_succeed_through_a_replica_whose_sync_fails() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let trigger = directories.beside("trigger");
    let programs = [program(1).args(["-t", "5000"]), with_bad_disk(program(2), "sync", &trigger), program(3)];
    let [mut first, mut second, third] = Store::group(programs);
    third.stop();
    first.add([1]);
    fs::write(&trigger, "").expect("a file");
    let answer = first.ask("add 2");
    assert!(answer.starts_with("error"), "{answer}");
    expect_stop(&mut second, &directories.of(2), "Input/output error");
}

#[test]
fn a_full_disk_stops_only_its_replica_which_returns_once_there_is_space() {
    const DISK: &str = "/run/small";
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    lab.node(3).shell(&format!("mkdir {DISK} && mount -t tmpfs -o size=32m small {DISK}"));
    let small = || in_memory(&lab, 3).args(["-d", &format!("{DISK}/store")]);
    let programs = [directories.program(&lab, 1), directories.program(&lab, 2), small()];
    let [mut first, _second, mut third] = Store::group(programs);
    third.add([1]);
    let filled = fs::write(lab.node(3).path(&format!("{DISK}/filler")), vec![1; 32 << 20]);
    assert_eq!(filled.map_err(|error| error.kind()), Err(std::io::ErrorKind::StorageFull));

    // The log may have reserved space, so the updates go on until that is used up.
    first.run("write 100000");
    expect_stop(&mut third, Path::new(DISK), "No space left on device");
    first.rest();
    first.add([2]);
    third.stop();

    lab.node(3).shell(&format!("rm {DISK}/filler && mount -o remount,size=256m {DISK}"));
    let mut third = Store::ready(small());
    assert_eq!(third.rows(), [1, 2]);
    assert_eq!(third.number("directory"), DIRECTORY_INTACT);
}

/// A directory with one row, whose replica has ended.
fn used_directory(daemon: &Daemon) -> PathBuf {
    let directory = daemon.dir().join("directory");
    let mut store = Store::ready(alone(daemon, &directory).args(["-n", "accounts"]));
    store.add([1]);
    store.stop();
    directory
}

#[test]
fn a_directory_that_is_in_use_is_refused() {
    let daemon = Daemon::start();
    let directory = daemon.dir().join("store");
    let mut store = Store::ready(alone(&daemon, &directory));
    expect_refusal(alone(&daemon, &directory), &directory, "in use");
    expect_refusal(alone(&daemon, &directory).args(["-e", "-n", "vote"]), &directory, "in use");
    store.add([1]);
}

#[test]
fn the_directory_of_another_group_is_refused_and_left_unchanged() {
    let daemon = Daemon::start();
    let directory = used_directory(&daemon);
    let before = files(&directory);
    expect_refusal(alone(&daemon, &directory), &directory, "accounts");
    assert!(files(&directory) == before);
}

#[test]
fn the_directory_of_another_node_is_refused_and_left_unchanged() {
    let directory_owner = Daemon::start();
    let directory = used_directory(&directory_owner);
    let before = files(&directory);
    let config = c_tests::daemon::CONFIG.replace("nodeid: 1", "nodeid: 2");
    let daemon = c_tests::Setup::default().config(&config).start();
    expect_refusal(alone(&daemon, &directory).args(["-n", "accounts"]), &directory, "node 1");
    assert!(files(&directory) == before);
}

/// The CRC-32 of IEEE 802.3, with which the file `identity` ends.
fn crc32(bytes: &[u8]) -> u32 {
    let mut crc = u32::MAX;
    for byte in bytes {
        crc ^= u32::from(*byte);
        for _ in 0..8 {
            crc = (crc >> 1) ^ (0xedb8_8320 * (crc & 1));
        }
    }
    !crc
}

#[test]
fn a_directory_of_a_newer_format_is_refused_and_left_unchanged() {
    let daemon = Daemon::start();
    let directory = used_directory(&daemon);
    // The format's version follows a tag of four letters.
    let mut identity = fs::read(directory.join("identity")).expect("a file");
    identity[4..8].copy_from_slice(&99_u32.to_le_bytes());
    identity.truncate(identity.len() - 4);
    identity.extend(crc32(&identity).to_le_bytes());
    fs::write(directory.join("identity"), identity).expect("a file");

    let before = files(&directory);
    expect_refusal(alone(&daemon, &directory).args(["-n", "accounts"]), &directory, "newer format 99");
    assert!(files(&directory) == before);
}

#[test]
fn a_file_in_place_of_the_directory_is_refused_and_left_unchanged() {
    let daemon = Daemon::start();
    let file = daemon.dir().join("file");
    fs::write(&file, "data").expect("a file");
    expect_refusal(alone(&daemon, &file), &file, "");
    assert_eq!(fs::read(&file).expect("a file"), b"data");
}
