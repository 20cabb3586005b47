//! Earlier copies of a directory: a backup that is put back, and a volume that was not mounted once.

use std::fs;

use c_tests::lab::Lab;
use evensong_types::cs_error_t;

use crate::files::{copy, exchange, names};
use crate::lineages::rows_in;
use crate::store::*;
use crate::{cluster, ALL};

/// No replica that is present has seen node 2 get further than its backup, so nodes 2 and 3 go on from that.
#[test]
fn a_replica_that_a_restored_backup_overrules_reports_its_loss_and_keeps_its_files() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let backup = directories.beside("backup");
    Store::group(ALL.map(program))[2].add([1]);
    copy(&directories.of(2), &backup);

    let [mut first, second] = Store::group([1, 2].map(program));
    first.add(2..=51);
    let lost = first.status().stamp();
    first.stop();
    second.stop();
    exchange(&directories.of(2), &backup, &directories.beside("replaced"));
    let [mut second, mut third] = Store::group([2, 3].map(program));
    second.add(101..=200);
    let kept = second.status().stamp();

    let mut first = Store::ready(program(1));
    assert_eq!(first.number("losses"), DISCARDS);
    first.add([201]);
    let stamp = first.status().stamp();
    assert!(stamp > lost.max(kept), "{stamp:?} after {lost:?} and {kept:?}");
    for store in [&mut first, &mut second, &mut third] {
        assert_eq!(store.rows(), Vec::from_iter([1].into_iter().chain(101..=201)));
    }

    let copies = names(&directories.of(1), "overruled-");
    assert_eq!(copies.len(), 1, "{copies:?}");
    let rescued = directories.beside("rescued");
    copy(&directories.of(1).join(&copies[0]), &rescued);
    assert_eq!(rows_in(&rescued), Vec::from_iter(1..=51));
}

/// Node 2 has an earlier copy, which node 3 knows, and only node 1 has row 3 and the stamp `last`.
fn expect_wait_for_first(lab: &Lab, directories: &Directories, last: (u64, u64)) {
    let [mut second, mut third] = [2, 3].map(|node| Store::start(directories.program(lab, node)));
    third.await_status("waiting", WAIT_ABSENT_NODES).expect_words("node 1");
    assert!(third.ask("add 4").starts_with(&error(cs_error_t::CS_ERR_TRY_AGAIN)));

    let first = Store::ready(directories.program(lab, 1));
    second.run("ready");
    third.run("ready");
    let status = second.status();
    assert!(status.text("remark").contains("earlier copy"), "{status:?}");
    assert!(status.stamp() > last, "{status:?} after {last:?}");
    assert_eq!(third.status().text("remark"), "");
    expect_no_loss(&mut [first, second, third], &[1, 2, 3]);
}

/// Lets node 3 see that node 2 acknowledges row 2, and then adds row 3 without node 3. Returns the last stamp.
fn go_on_without_third(stores: [Store; 3]) -> (u64, u64) {
    let [mut first, mut second, mut third] = stores;
    // A replica's acknowledgement precedes its next update, and node 3 records it in a batch that comes after that.
    second.add([2]);
    second.run("flood 1");
    third.run("flood 2");
    third.stop();
    first.add([3]);
    let last = first.status().stamp();
    first.stop();
    second.stop();
    last
}

#[test]
fn a_backup_counts_for_nothing_while_a_replica_that_knows_better_is_present() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let start = || Store::group(ALL.map(|node| directories.program(&lab, node)));
    let backup = directories.beside("backup");
    start()[1].add([1]);
    copy(&directories.of(2), &backup);

    let last = go_on_without_third(start());
    exchange(&directories.of(2), &backup, &directories.beside("replaced"));
    expect_wait_for_first(&lab, &directories, last);
}

#[test]
fn a_directory_counts_for_nothing_after_its_node_has_booted_without_its_volume() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let volume = directories.beside("volume");
    let [first, mut second, third] = Store::group(ALL.map(program));
    second.add([1]);
    second.stop();
    fs::rename(directories.of(2), &volume).expect("a directory");

    let last = go_on_without_third([first, Store::ready(program(2)), third]);
    exchange(&directories.of(2), &volume, &directories.beside("mount point"));
    expect_wait_for_first(&lab, &directories, last);
}
