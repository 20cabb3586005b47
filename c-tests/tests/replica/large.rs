//! A group with 400 MB of state in directories: the return of a replica, a compaction, and the memory and disk
//! space that those take.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use c_tests::lab::Lab;

use crate::files::{bytes_in, has_replaced, snapshot_files};
use crate::store::*;
use crate::{cluster, ALL, TIMEOUT};

const STATE_BYTES: u64 = 400_000_000;
/// What the manual tells users to allow on the disk besides a multiple of the state.
const DISK_FLOOR: u64 = 32 << 20;
const LONGEST_WRITE: Duration = Duration::from_millis(500);
const LONGEST_CATCH_UP: Duration = Duration::from_secs(3);

/// A figure about the memory of a process, by its name in `/proc/PID/status`.
fn memory_kib(pid: u32, name: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).expect("a process");
    let line = status.lines().find_map(|line| line.strip_prefix(name)).expect("the figure");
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
            has_replaced(&directories.of(node), &first)
        });
    }
    let (writes, longest) = stores[0].rest();
    println!("the longest of {writes} writes of 200 kB, through a compaction on each node, took {longest:?}");
    // A replica applies nothing while its own snapshot callback runs, so a write can wait that long.
    let callback = Duration::from_micros(stores[0].number("snapshot_us"));
    println!("the writer's own snapshot callback took {callback:?}");

    for (node, store) in ALL.into_iter().zip(&mut stores) {
        let anonymous_kib = store.number("anonymous_kib");
        let peak_kib = memory_kib(store.0.pid(), "VmHWM:");
        println!(
            "node {node}: at most {anonymous_kib} KiB anonymous after a callback, {peak_kib} KiB with mapped files"
        );
        assert!(anonymous_kib < STATE_BYTES / 1024 * 3 / 2);
        assert_eq!(store.rows(), [1]);
    }
}

/// Runs `work`, and returns the highest value that `measure` has had meanwhile for each node.
fn peaks_during(measure: impl Fn(usize) -> u64 + Send, work: impl FnOnce()) -> [u64; 3] {
    // The end of the sender ends the measurement, also after a panic.
    let (running, ended) = mpsc::channel::<()>();
    std::thread::scope(|scope| {
        let sampler = scope.spawn(move || {
            let mut peaks = [0; 3];
            while ended.recv_timeout(Duration::from_millis(2)) == Err(RecvTimeoutError::Timeout) {
                for (node, peak) in ALL.into_iter().zip(&mut peaks) {
                    *peak = measure(node).max(*peak);
                }
            }
            peaks
        });
        work();
        drop(running);
        sampler.join().expect("the measurement")
    })
}

/// The log is below the threshold of a compaction, so the donor sends all 110 MB after its snapshot.
#[test]
#[ignore = "needs 400 MB on each node: make test-replica"]
fn a_catch_up_of_110_mb_takes_bounded_memory_and_disk_space() {
    const EXTRA_BYTES_MAX: u64 = 48 << 20;
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let [mut first, second, third] = large_group(&lab, &directories);
    third.stop();
    first.run("flood 1100");
    first.add([2]);

    let mut third = Store::start(directories.program(&lab, 3));
    let pids = [&first, &second, &third].map(|store| store.0.pid());
    let disk_bytes = AtomicU64::new(0);
    let measure = |node: usize| {
        disk_bytes.fetch_max(bytes_in(&directories.of(node)), Ordering::Relaxed);
        memory_kib(pids[node - 1], "RssAnon:") * 1024
    };
    let catch_up = || lab.wait_longer_until(2 * TIMEOUT, "the replica is current", || third.ask("ready") == "ok");
    let peaks = peaks_during(measure, catch_up);
    assert_eq!(third.rows(), [1, 2]);
    for (node, peak) in ALL.into_iter().zip(peaks) {
        let extra = peak.checked_sub(STATE_BYTES).expect("the state is in memory");
        println!("node {node}: at most {extra} bytes of anonymous memory beside the state");
        assert!(extra <= EXTRA_BYTES_MAX);
    }
    let disk_bytes = disk_bytes.into_inner();
    println!("the largest directory had {:.2} times the state", disk_bytes as f64 / STATE_BYTES as f64);
    assert!(disk_bytes <= STATE_BYTES * 7 / 2 + DISK_FLOOR);
}

#[test]
#[ignore = "needs 400 MB on each node: make test-replica"]
fn a_directory_stays_below_eleven_quarters_of_the_state_through_a_compaction() {
    let Some(lab) = cluster() else { return };
    let directories = Directories::new();
    let [mut first, _second, _third] = large_group(&lab, &directories);
    let first_files = ALL.map(|node| snapshot_files(&directories.of(node)));
    let compact = || {
        for (node, files) in ALL.into_iter().zip(first_files) {
            lab.wait_longer_until(4 * TIMEOUT, "the first snapshot is replaced", || {
                first.run("flood 20");
                has_replaced(&directories.of(node), &files)
            });
        }
    };
    let peaks = peaks_during(|node| bytes_in(&directories.of(node)), compact);
    for (node, peak) in ALL.into_iter().zip(peaks) {
        println!("node {node}: at most {:.2} times the state", peak as f64 / STATE_BYTES as f64);
        assert!(peak <= STATE_BYTES * 11 / 4 + DISK_FLOOR);
    }
}
