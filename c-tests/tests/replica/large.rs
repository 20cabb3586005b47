//! A group with 400 MB of state in directories: the return of a replica, and a compaction.

use std::path::Path;
use std::time::Duration;

use c_tests::lab::Lab;

use crate::store::*;
use crate::{cluster, ALL, TIMEOUT};

const STATE_BYTES: u64 = 400_000_000;
const LONGEST_WRITE: Duration = Duration::from_millis(500);
const LONGEST_CATCH_UP: Duration = Duration::from_secs(3);

/// The most memory that the process has had, including the mapped pages of files.
fn peak_kib(store: &Store) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", store.0.pid())).expect("a process");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("the peak");
    line.trim_end_matches("kB").trim().parse().expect("a number")
}

/// Three replicas with the large initial state of node 1.
fn large_group(lab: &Lab, directories: &Directories) -> [Store; 3] {
    let first = with_flags(directories.program(lab, 1), INITIAL_STATE_COUNTS).arg("-b").arg(STATE_BYTES.to_string());
    let mut stores = [first, directories.program(lab, 2), directories.program(lab, 3)].map(Store::start);
    for store in &mut stores {
        lab.wait_longer_until(2 * TIMEOUT, "the replica has the state", || store.ask("ready") == "ok");
    }
    stores[2].add([1]);
    stores
}

fn snapshots(stores: &mut [Store]) -> Vec<u64> {
    stores.iter_mut().map(|store| store.number("snapshots")).collect()
}

#[test]
#[ignore = "needs 400 MB on each node, and an idle host: make test-replica"]
fn timed_a_replica_of_400_mb_that_was_away_for_a_second_is_current_within_3_s_and_stalls_no_write() {
    c_tests::timed(LONGEST_WRITE / 2, || {
        let Some(lab) = cluster() else { return };
        let directories = Directories::new();
        let [first, second, third] = large_group(&lab, &directories);
        let mut others = [first, second];
        let snapshots_before = snapshots(&mut others);

        others[0].run("write 200");
        third.stop();
        others[1].add([2]);
        std::thread::sleep(Duration::from_secs(1));
        let mut third = Store::ready(directories.program(&lab, 3));
        third.add([3]);
        let (writes, longest) = others[0].rest();

        // The time begins when the snapshot is restored, so it even includes the replay of the replica's own log.
        let status = third.status();
        let catch_up = Duration::from_micros(status.number("ready_at_us") - status.number("restored_at_us"));
        println!("current {catch_up:?} after loading; the longest of {writes} writes took {longest:?}");
        assert_eq!(status.number("restores"), 1, "only its own snapshot is restored");
        assert_eq!(snapshots(&mut others), snapshots_before);
        assert_eq!(third.ask("ballast"), STATE_BYTES.to_string());
        assert_eq!(third.rows(), [1, 2, 3]);
        assert!(catch_up <= LONGEST_CATCH_UP, "the replica was current after {catch_up:?}");
        assert!(longest <= LONGEST_WRITE, "a write has waited for {longest:?}");
    });
}

/// The names of a directory's snapshots.
fn snapshot_files(directory: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(directory).expect("a directory");
    let names = entries.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned());
    names.filter(|name| name.starts_with("snapshot-")).collect()
}

#[test]
#[ignore = "needs 400 MB on each node: make test-replica"]
fn updates_continue_while_400_mb_are_compacted_without_a_second_copy_in_memory() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let mut stores = large_group(&lab, &directories);
    let first_files = ALL.map(|node| snapshot_files(&directories.of(node)));

    // A failed update would end the program.
    stores[0].run("write 200000");
    for (node, first) in ALL.into_iter().zip(first_files) {
        assert!(!first.is_empty(), "node {node} has no snapshot");
        lab.wait_longer_until(4 * TIMEOUT, "the first snapshot is replaced", || {
            snapshot_files(&directories.of(node)).iter().all(|name| !first.contains(name))
        });
    }
    let (writes, longest) = stores[0].rest();
    println!("the longest of {writes} writes of 200 kB, through a compaction on each node, took {longest:?}");
    // A replica applies nothing while its own snapshot callback runs, so a write can wait that long.
    let callback = Duration::from_micros(stores[0].number("snapshot_us"));
    println!("the writer's own snapshot callback took {callback:?}");

    for (node, store) in ALL.into_iter().zip(&mut stores) {
        let anonymous_kib = store.number("anonymous_kib");
        let peak_kib = peak_kib(store);
        println!(
            "node {node}: at most {anonymous_kib} KiB anonymous after a callback, {peak_kib} KiB with mapped files"
        );
        assert!(anonymous_kib < STATE_BYTES / 1024 * 3 / 2);
        assert_eq!(store.rows(), [1]);
    }
}
