//! Durable groups of release 0.7.0: their directories open whole, and they upgrade node by node. The tests run the
//! release's own `store.c` on its own library.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use c_tests::compile::{compile_as, Against};
use c_tests::lab::{Engine, Lab};
use c_tests::Program;

use crate::lineages::{bring_trial_directory, expect_foreign};
use crate::recorded::{expect_protection, expect_written_rows, record_if_asked, write_directories};
use crate::store::*;
use crate::{config, ALL, TIMEOUT};

const UNPROTECTED: &str = "not yet protected";

fn release_tree() -> PathBuf {
    PathBuf::from(std::env::var_os("EVENSONG_RELEASE_TREE").expect("`make test-upgrade` sets it"))
}

fn release_usr() -> PathBuf {
    release_tree().join("target/stage/usr")
}

/// The release's program for a lab node, with this directory.
fn old_program(lab: &Lab, node: usize, directory: &Path) -> Program {
    // Compiled programs are cached, and each release needs its own.
    let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(release_tree());
    let source = release_tree().join("c-tests/c/replica/store.c");
    let executable = compile_as(&source, &format!("upgrade/{hash:x}/store"), |cc| {
        Against::Staged.arguments(&release_usr(), cc);
        cc.arg("-levensong_replica");
    });
    let program = lab.node(node).client(executable).env("LD_LIBRARY_PATH", release_usr().join("lib"));
    program.arg("-d").arg(directory).timeout(10 * TIMEOUT)
}

/// Three nodes with the release's daemon.
fn old_cluster() -> Option<Lab> {
    let lab = Lab::new(3)?;
    lab.configure(config());
    for node in lab.nodes() {
        node.launch_executable(Engine::Evensong, &release_usr().join("sbin/evensongd"));
        node.ready();
    }
    lab.wait_for_ring(&ALL);
    Some(lab)
}

#[test]
#[ignore = "needs a release: make test-upgrade"]
fn the_directories_of_the_release_open_whole_and_it_refuses_them_afterwards() {
    let Some(lab) = old_cluster() else { return };
    let directories = Directories::new();
    write_directories(&directories, |node| old_program(&lab, node, &directories.of(node)));
    record_if_asked(&directories);
    expect_written_rows(&lab, &directories);
    expect_refusal(old_program(&lab, 1, &directories.of(1)), &directories.of(1), "newer format 2");
    expect_written_rows(&lab, &directories);
}

/// Appends further rows through `writer` while `step` runs. Every update must succeed.
fn under_load(writer: &mut Store, rows: &mut Vec<u64>, step: impl FnOnce()) {
    /// The state of `store.c` has room for 1000 rows.
    const ROWS_OF_A_STEP: usize = 300;

    let has_ended = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for _ in 0..ROWS_OF_A_STEP {
                let row = rows.len() as u64 + 1;
                writer.add([row]);
                rows.push(row);
                if has_ended.load(Ordering::Relaxed) {
                    break;
                }
                std::thread::sleep(Duration::from_millis(5));
            }
        });
        step();
        has_ended.store(true, Ordering::Relaxed);
    });
}

/// Upgrades the daemon and the replica of each node in turn, while another node adds rows. Returns the replicas and the
/// rows.
fn upgrade_under_load(lab: &Lab, directories: &Directories) -> ([Store; 3], Vec<u64>) {
    let mut stores = Store::group(ALL.map(|node| old_program(lab, node, &directories.of(node))));
    let mut rows = Vec::new();
    for node in ALL {
        let [upgraded, writer, other] = &mut stores;
        other.run("write 20000");
        under_load(writer, &mut rows, || {
            upgraded.0.kill();
            assert!(lab.node(node).stop().0.success());
            lab.node(node).start(Engine::Evensong);
            lab.wait_for_ring(&ALL);
            *upgraded = Store::ready(directories.program(lab, node));
        });
        other.rest();
        let status = upgraded.await_status("members", 3);
        assert_eq!(status.number("directory"), DIRECTORY_INTACT);
        assert_eq!(status.number("is_durable"), 1);
        assert_eq!(status.text("remark").contains(UNPROTECTED), node != 3, "{status:?}");
        for store in &mut stores {
            assert_eq!(store.rows(), rows);
        }
        stores.rotate_left(1);
    }
    (stores, rows)
}

#[test]
#[ignore = "needs a release: make test-upgrade"]
fn a_durable_group_upgrades_under_load_and_then_refuses_a_foreign_directory() {
    let Some(lab) = old_cluster() else { return };
    let directories = Directories::new();
    let (mut stores, rows) = upgrade_under_load(&lab, &directories);
    expect_protection(&mut stores);
    expect_no_loss(&mut stores, &rows);

    let [first, mut second, third] = stores;
    first.stop();
    let foreign = bring_trial_directory(&directories);
    expect_foreign(Store::start(directories.program(&lab, 1)), [foreign, second.number("history")]);
    expect_no_loss(&mut [second, third], &rows);
}

#[test]
#[ignore = "needs a release: make test-upgrade"]
fn a_replica_of_the_release_is_left_out_of_an_upgraded_group_and_joins_once_it_is_upgraded() {
    let Some(lab) = old_cluster() else { return };
    let directories = Directories::new();
    let (mut stores, mut rows) = upgrade_under_load(&lab, &directories);
    expect_protection(&mut stores);
    let [mut first, second, third] = stores;
    third.stop();

    let directory = directories.beside("downgraded");
    let mut old = Store::start(old_program(&lab, 3, &directory).args(["-t", "2000"]));
    let is_named = |status: &Status| status.text("remark").contains("leaves out the replicas of release 0.7.0");
    assert_eq!(first.await_that("the remark names the replica", is_named).number("members"), 2);
    first.add([1000]);
    rows.push(1000);
    assert!(old.ask("add 1001").starts_with("error"));
    assert_eq!(old.number("losses"), NO_LOSS);
    old.stop();

    let third = Store::ready(in_memory(&lab, 3).arg("-d").arg(directory));
    let mut stores = [first, second, third];
    expect_protection(&mut stores);
    expect_no_loss(&mut stores, &rows);
}

#[test]
#[ignore = "needs a release: make test-upgrade"]
fn a_node_goes_back_to_the_release_with_a_new_directory_before_the_last_is_upgraded() {
    let Some(lab) = old_cluster() else { return };
    let directories = Directories::new();
    let old = |node| old_program(&lab, node, &directories.of(node));
    let [mut first, second, _third] = Store::group(ALL.map(old));
    first.add([1]);
    first.stop();
    second.stop();
    let [mut first, second] = Store::group([1, 2].map(|node| directories.program(&lab, node)));
    first.add([2]);
    first.stop();

    std::fs::rename(directories.of(1), directories.beside("migrated")).expect("a directory");
    let mut first = Store::ready(old(1));
    first.add([3]);
    expect_no_loss(&mut [first, second], &[1, 2, 3]);
}
