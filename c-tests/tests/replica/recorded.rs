//! The directories and backups that releases have recorded in `c-tests/fixtures` open whole.

use std::path::Path;

use c_tests::lab::Lab;
use c_tests::{stage, Program};

use crate::backups::{backup_stopped, restore};
use crate::store::*;
use crate::{cluster, ALL};

/// If this environment variable names a directory, a test records its files there.
const RECORD: &str = "EVENSONG_RECORD_FIXTURES";
const ARCHIVE: &str = "replica-directories.tar.gz";
const BACKUP: &str = "backup";
const BALLAST: &str = "5000";

/// Lets a group write directories with rows 1 to 5, and kills its replicas. Node 3 has received a snapshot with the
/// first two rows, and lacks the last one.
pub fn write_directories(directories: &Directories, program: impl Fn(usize) -> Program) {
    let program = |node| program(node).args(["-b", BALLAST]);
    let [mut first, _second, third] = Store::group(ALL.map(&program));
    first.add([1, 2]);
    third.stop();
    std::fs::remove_dir_all(directories.of(3)).expect("a directory");
    let mut third = Store::ready(program(3));
    third.add([3, 4]);
    third.stop();
    first.add([5]);
}

pub fn record_if_asked(directories: &Directories) {
    if let Some(output) = std::env::var_os(RECORD) {
        let tar = Program::new("tar").arg("-czf").arg(Path::new(&output).join(ARCHIVE));
        tar.arg("-C").arg(directories.beside("")).arg(".").run().expect_success();
    }
}

/// Three nodes, and the files that this release has recorded.
fn recording_of(release: &str) -> Option<(Lab, Directories)> {
    if cfg!(target_endian = "big") {
        c_tests::skipped("the recorded snapshots of store.c are little-endian");
        return None;
    }
    let lab = cluster()?;
    let directories = Directories::new();
    let archive = stage::root().join("c-tests/fixtures").join(release).join(ARCHIVE);
    Program::new("tar").arg("-xzf").arg(archive).arg("-C").arg(directories.beside("")).run().expect_success();
    Some((lab, directories))
}

/// Each majority of the written directories must have all rows, before and after they are migrated.
pub fn expect_written_rows(lab: &Lab, directories: &Directories) {
    for nodes in [[2, 3], [1, 3], [1, 2]] {
        let mut stores = Store::group(nodes.map(|node| directories.program(lab, node)));
        for store in &mut stores {
            assert_eq!(store.number("directory"), DIRECTORY_INTACT);
            assert_eq!(store.ask("ballast"), BALLAST);
        }
        expect_no_loss(&mut stores, &[1, 2, 3, 4, 5]);
    }
}

#[track_caller]
pub fn expect_protection(stores: &mut [Store]) {
    for store in stores {
        let is_protected = |status: &Status| status.number("members") == 3 && status.text("remark").is_empty();
        assert_eq!(store.await_that("the group is protected", is_protected).number("is_durable"), 1);
    }
}

/// The written directories have all rows, and their group is protected once all of them are in use.
fn expect_whole_directories(lab: &Lab, directories: &Directories) {
    expect_written_rows(lab, directories);
    let mut stores = Store::group(ALL.map(|node| directories.program(lab, node)));
    stores[0].add([6]);
    expect_protection(&mut stores);
    expect_no_loss(&mut stores, &[1, 2, 3, 4, 5, 6]);
}

/// The backup of node 3 replaces all directories, and has that node's rows.
fn expect_whole_backup(lab: &Lab, directories: &Directories) {
    for node in ALL {
        std::fs::remove_dir_all(directories.of(node)).expect("a directory");
        restore(&directories.beside(BACKUP), &directories.of(node), node as u64).expect_success();
    }
    let mut stores = Store::group(ALL.map(|node| directories.program(lab, node)));
    for store in &mut stores {
        assert_eq!(store.ask("ballast"), BALLAST);
        assert_eq!(store.rows(), [1, 2, 3, 4]);
    }
}

#[test]
fn the_directories_of_release_0_7_0_open_whole_and_become_protected() {
    let Some((lab, directories)) = recording_of("0.7.0") else { return };
    expect_whole_directories(&lab, &directories);
}

#[test]
fn the_directories_and_the_backup_of_release_0_8_0_open_whole() {
    let Some((lab, directories)) = recording_of("0.8.0") else { return };
    expect_whole_directories(&lab, &directories);
    expect_whole_backup(&lab, &directories);
}

#[test]
fn the_directories_and_the_backup_of_this_build_open_whole() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    write_directories(&directories, |node| directories.program(&lab, node));
    backup_stopped(&directories.of(3), &directories.beside(BACKUP));
    record_if_asked(&directories);
    expect_whole_directories(&lab, &directories);
    expect_whole_backup(&lab, &directories);
}
