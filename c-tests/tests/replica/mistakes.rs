//! Mistakes around a running durable group: a member without a directory, deleted directories, and a faulty program.

use std::fs;

use evensong_types::cs_error_t;

use crate::disk::{on_disk, Disks};
use crate::store::*;
use crate::{cluster, ALL};

#[test]
fn a_tool_without_a_directory_submits_updates_that_survive_a_power_failure() {
    let Some(lab) = cluster() else { return };
    let Some(disks) = Disks::new(&lab) else { return };
    let programs = || ALL.map(|node| on_disk(&lab, node));
    let mut stores = Store::group(programs());
    stores[0].add([1]);
    let mut tool = Store::ready(in_memory(&lab, 1));
    tool.add([2, 3]);
    assert_eq!(tool.rows(), [1, 2, 3]);
    for store in &mut stores {
        assert_eq!(store.await_status("members", 4).number("is_durable"), 1);
    }

    disks.cut_power();
    drop(tool);
    drop(stores);
    disks.restore_power(&ALL);
    expect_no_loss(&mut Store::group(programs()), &[1, 2, 3]);
}

#[test]
fn a_member_without_a_directory_does_not_complete_a_majority() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let [mut first, second, third] = Store::group(ALL.map(|node| directories.program(&lab, node)));
    first.add([1]);
    second.stop();
    let mut tool = Store::ready(in_memory(&lab, 2));
    third.stop();
    first.await_status("waiting", WAIT_MORE_REPLICAS).expect_words("replicas with a directory");
    assert!(first.ask("add 2").starts_with(&error(cs_error_t::CS_ERR_TRY_AGAIN)));

    let third = Store::ready(directories.program(&lab, 3));
    tool.run("ready");
    tool.add([3]);
    expect_no_loss(&mut [tool, third], &[1, 3]);
}

#[test]
fn replicas_stop_when_their_directories_are_deleted_and_can_still_save_their_state() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let mut stores = Store::group(ALL.map(|node| directories.program(&lab, node)));
    stores[0].add([1]);
    for node in ALL {
        fs::remove_dir_all(directories.of(node)).expect("a directory");
    }
    for (node, store) in ALL.into_iter().zip(&mut stores) {
        expect_stop(store, &directories.of(node), "was deleted");
        assert!(store.ask("add 2").starts_with(&error(cs_error_t::CS_ERR_FAILED_OPERATION)));
    }
    assert_eq!(stores[0].ask("save"), "rows 1");
}

#[test]
fn a_replica_whose_directory_was_moved_stops_and_continues_once_it_is_moved_back() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let [mut first, _second, mut third] = Store::group(ALL.map(|node| directories.program(&lab, node)));
    third.add([1]);
    let elsewhere = directories.beside("elsewhere");
    fs::rename(directories.of(3), &elsewhere).expect("a directory");
    expect_stop(&mut third, &directories.of(3), "move it back");
    third.stop();
    first.add([2]);

    fs::rename(&elsewhere, directories.of(3)).expect("a directory");
    let mut third = Store::ready(directories.program(&lab, 3));
    assert_eq!(third.number("directory"), DIRECTORY_INTACT);
    expect_no_loss(&mut [third], &[1, 2]);
}

#[test]
fn a_corrected_program_recovers_everything_after_apply_has_failed_on_all_replicas() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let program = |node| directories.program(&lab, node);
    let mut stores = Store::group(ALL.map(|node| program(node).args(["-x", "3"])));
    stores[0].add([1, 2]);
    assert!(stores[0].ask("add 3").starts_with("error"));

    // The last replica may be left without a majority before it has learnt that the update is committed.
    let mut stopped = Vec::new();
    lab.wait_until("a majority has stopped", || {
        stopped = Vec::from_iter(stores.iter_mut().map(Store::status));
        stopped.retain(|status| status.number("error") == cs_error_t::CS_ERR_FAILED_OPERATION as u64);
        stopped.len() >= 2
    });
    for status in stopped {
        status.expect_words(&format!("position {}.{} ", status.number("history"), status.number("failed_at")));
        status.expect_words("correct the program");
        assert!(!status.text("text").contains("without its state"), "{status:?}");
    }
    drop(stores);
    expect_no_loss(&mut Store::group(ALL.map(program)), &[1, 2, 3]);
}
