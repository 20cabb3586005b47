//! What a group with directories keeps through restarts and power failures, and how a group moves to directories.

use std::fs;

use c_tests::lab::Engine;
use c_tests::{Daemon, Program};

use crate::disk::{on_disk, Disks};
use crate::store::*;
use crate::{cluster, numbers, ALL};

#[test]
fn a_single_replica_keeps_its_rows_through_a_stop_and_a_crash() {
    let mut daemon = Daemon::start();
    let directory = daemon.dir().join("missing/store");
    let mut store = Store::ready(alone(&daemon, &directory));
    store.add([1, 2]);
    let status = store.status();
    assert_eq!(status.number("directory"), DIRECTORY_EMPTY);
    assert_eq!(status.number("losses"), STARTS_EMPTY);
    assert_eq!(status.number("is_durable"), 1);
    store.stop();

    let mut store = Store::ready(alone(&daemon, &directory));
    store.add([3]);
    store.0.kill();
    daemon.restart();

    let mut store = Store::ready(alone(&daemon, &directory));
    let status = store.status();
    assert_eq!(status.number("directory"), DIRECTORY_INTACT);
    assert_eq!(status.text("damage"), "");
    expect_no_loss(&mut [store], &[1, 2, 3]);
}

#[test]
fn a_clean_stop_of_all_nodes_loses_nothing_and_reports_no_loss() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let start = || Store::group(ALL.map(|node| directories.program(&lab, node)));
    let mut stores = start();
    stores[0].add([1, 2, 3]);
    for store in stores {
        store.stop();
    }
    expect_no_loss(&mut start(), &[1, 2, 3]);
}

/// Starts the programs, adds five rows, and cuts the power. Only the daemons of the `returning` nodes start again.
fn add_rows_and_cut_power(disks: &Disks, programs: [Program; 3], returning: &[usize]) {
    let mut stores = Store::group(programs);
    stores[2].add(1..=5);
    disks.cut_power();
    drop(stores);
    disks.restore_power(returning);
}

#[test]
fn a_power_failure_of_all_nodes_loses_nothing_and_reports_no_loss() {
    let Some(lab) = cluster() else { return };
    let Some(disks) = Disks::new(&lab) else { return };
    let programs = || ALL.map(|node| on_disk(&lab, node));
    add_rows_and_cut_power(&disks, programs(), &ALL);
    expect_no_loss(&mut Store::group(programs()), &[1, 2, 3, 4, 5]);
}

/// The node that does not return is the one that has made the updates.
#[test]
fn a_power_failure_loses_nothing_if_one_disk_does_not_return() {
    let Some(lab) = cluster() else { return };
    let Some(disks) = Disks::new(&lab) else { return };
    add_rows_and_cut_power(&disks, ALL.map(|node| on_disk(&lab, node)), &[1, 2]);
    let mut stores = Store::group([1, 2].map(|node| on_disk(&lab, node)));
    stores[0].add([6]);
    expect_no_loss(&mut stores, &[1, 2, 3, 4, 5, 6]);
}

/// This shows that the other tests of power failures would notice a missing sync.
#[test]
fn a_power_failure_loses_the_rows_if_the_disks_ignore_syncs() {
    let Some(lab) = cluster() else { return };
    let Some(disks) = Disks::new(&lab) else { return };
    let directories = Directories::new();
    let trigger = directories.beside("trigger");
    let mut stores = Store::group(ALL.map(|node| with_bad_disk(on_disk(&lab, node), "lie", &trigger)));
    stores[0].add([1]);
    fs::write(&trigger, "").expect("a file");
    stores[0].add([2, 3]);
    disks.cut_power();
    drop(stores);
    disks.restore_power(&ALL);
    let mut stores = Store::group(ALL.map(|node| on_disk(&lab, node)));
    assert_eq!(stores[0].rows(), [1]);
}

#[test]
fn two_replicas_go_on_when_one_restarts_while_the_third_is_away() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let [mut first, second, third] = Store::group(ALL.map(|node| directories.program(&lab, node)));
    third.stop();
    lab.node(3).stop();
    first.add([1]);
    second.stop();
    let mut second = Store::ready(directories.program(&lab, 2));
    second.add([2]);
    assert_eq!(first.number("losses"), STARTS_EMPTY);
    expect_no_loss(&mut [second], &[1, 2]);
}

#[test]
fn a_returning_replica_gets_only_the_updates_that_it_has_missed() {
    const BALLAST: &str = "1000000";
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let [mut first, mut second, mut third] = Store::group(ALL.map(|node| program(node).args(["-b", BALLAST])));
    third.add([1]);
    third.stop();
    first.add(2..=20);
    let snapshots = [first.number("snapshots"), second.number("snapshots")];

    let mut third = Store::ready(program(3));
    assert_eq!(third.number("restores"), 1, "only its own snapshot is restored");
    assert_eq!([first.number("snapshots"), second.number("snapshots")], snapshots);
    assert_eq!(third.ask("ballast"), BALLAST);
    expect_no_loss(&mut [third], &Vec::from_iter(1..=20));
}

#[test]
fn a_snapshot_goes_to_and_from_its_file_without_a_second_copy_in_memory() {
    const BALLAST: u64 = 64 << 20;
    const ONE_COPY_KIB: std::ops::Range<u64> = BALLAST / 1024..BALLAST / 1024 * 3 / 2;
    let daemon = Daemon::start();
    let directory = daemon.dir().join("store");
    let mut store = Store::ready(alone(&daemon, &directory).arg("-b").arg(BALLAST.to_string()));
    store.add([1]);
    let saved = store.status();
    assert!(ONE_COPY_KIB.contains(&saved.number("anonymous_kib")), "{saved:?}");
    store.stop();

    let mut store = Store::ready(alone(&daemon, &directory));
    let loaded = store.status();
    assert!(ONE_COPY_KIB.contains(&loaded.number("anonymous_kib")), "{loaded:?}");
    assert_eq!(store.ask("ballast"), BALLAST.to_string());
    assert_eq!(store.rows(), [1]);
}

/// A token could also grow through a new history, which comes from the clocks. So the history must stay the same.
#[test]
fn fencing_tokens_keep_growing_through_restarts_of_all_nodes() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let mut tokens = Vec::new();
    for leader in [0, 1, 0] {
        let mut candidates = Store::group(ALL.map(|node| directories.program(&lab, node).arg("-e")));
        let mut answer = String::new();
        lab.wait_until("a leader is elected", || {
            answer = candidates[leader].ask("campaign");
            answer.starts_with("token")
        });
        let expected_losses = if tokens.is_empty() { STARTS_EMPTY } else { NO_LOSS };
        assert_eq!(candidates[leader].number("losses"), expected_losses);
        tokens.push(numbers(&answer));
        for node in lab.nodes() {
            node.kill();
        }
        drop(candidates);
        lab.form(&[Engine::Evensong; 3]);
    }
    for pair in tokens.windows(2) {
        assert_eq!(pair[0][0], pair[1][0], "the history has changed: {tokens:?}");
        assert!(pair[0][1] < pair[1][1], "{tokens:?}");
    }
}

#[test]
fn a_group_moves_to_directories_one_node_at_a_time() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let mut stores = Store::group(ALL.map(|node| in_memory(&lab, node)));
    assert_eq!(stores[0].number("directory"), DIRECTORY_NONE);
    for node in ALL {
        let index = node - 1;
        stores[index].add([node as u64]);
        assert_eq!(stores[index].number("is_durable"), 0);
        stores[index].0.kill();
        stores[index] = Store::ready(directories.program(&lab, node));
        assert_eq!(stores[index].number("directory"), DIRECTORY_EMPTY);
    }
    for store in &mut stores {
        store.await_status("is_durable", 1);
    }
    expect_no_loss(&mut stores, &[1, 2, 3]);

    // Any majority now has the rows on disk.
    drop(stores);
    expect_no_loss(&mut Store::group([2, 3].map(|node| directories.program(&lab, node))), &[1, 2, 3]);
}
