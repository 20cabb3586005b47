//! Buffering. While a reader's backlog is below the soft limit, the daemon queues its events and blocks no sender.

use std::time::Duration;

use c_tests::lab::Engine::{Corosync, Evensong};

use crate::client::{group, Api};
use crate::{assert_undisturbed, bulk, defaults, logs, ring, status, until, MIB};

/// Guards against a stalled reader stopping its group and then being disconnected.
#[test]
fn a_stalled_reader_delays_no_other_client_and_catches_up() {
    let config = defaults().section("evensong {\n  reader_timeout_ms: 1000\n}");
    let Some(lab) = ring(&[Evensong; 2], config) else { return };
    let mut stalled = Vec::new();
    for (api, name, size) in [(Api::Cpg, "medium", 10_000), (Api::Cpg, "large", 3_000_000), (Api::Evs, "small", 1000)] {
        let [mut sender, mut healthy, mut local, mut remote] = group(&lab, api, name, [1, 2, 1, 2]);
        let count = 60_000_000 / size;
        local.run("stall");
        remote.run("stall");
        sender.flood(count, size);
        healthy.receives(count);
        stalled.extend([(local, count), (remote, count)]);
    }
    let shown = status(&lab, 1);
    // The stall outlasts the reader timeout.
    std::thread::sleep(Duration::from_millis(1100));
    for (mut reader, count) in stalled {
        reader.run("read 0");
        reader.receives(count);
    }
    assert_undisturbed(&lab);
    assert!(!logs(&lab).contains("Backpressure"), "{}", logs(&lab));
    assert!(shown.contains("is behind") && !shown.to_lowercase().contains("restart"), "{shown}");
}

/// pmxcfs is the cluster file system of Proxmox VE. Its largest transfer must complete while one member of the group
/// does not read. The stall is short here; the simulator tests one of 30 s.
#[test]
fn the_largest_transfer_of_pmxcfs_passes_a_stalled_member() {
    let Some(lab) = ring(&[Evensong; 2], defaults()) else { return };
    let [mut sender, mut stalled] = group(&lab, Api::Cpg, "state", [1, 2]);
    let count = 128 * MIB / 16_384;
    stalled.run("stall");
    sender.flood(count, 16_384);
    sender.receives(count);
    stalled.run("read 0");
    stalled.receives(count);
    assert_undisturbed(&lab);
    assert!(!logs(&lab).contains("Backpressure"), "{}", logs(&lab));
}

#[test]
fn a_slow_reader_does_not_delay_other_groups() {
    for engines in [[Evensong; 3], [Corosync, Evensong, Evensong]] {
        let Some(lab) = ring(&engines, bulk(&engines)) else { return };
        let [mut sender, mut slow] = group(&lab, Api::Cpg, "bulk", [1, 2]);
        let [mut light] = group(&lab, Api::Cpg, "light", [3]);
        slow.run("stall");
        sender.flood(2000, 10_000);
        sender.receives(2000);
        slow.run("read 10000");
        // The reader takes 10 ms per message and the sender sends one every 6 ms, so the backlog keeps growing.
        // To finish within `TIMEOUT`, the 600 round trips of the other group must average under 50 ms.
        sender.run("send 5000 10000 6000");
        light.pings(600, 100);
        // Stop the sender, and let the reader continue at full speed.
        let sent = sender.run("send 0 0 0").sent;
        assert!(slow.run("read 0").received + 500 < sent, "the reader was at most 500 messages behind");
        slow.receives(sent);
        assert_undisturbed(&lab);
    }
}

/// Guards against disconnecting a reader that pauses while another node sends a burst.
#[test]
fn a_reader_that_pauses_during_a_burst_gets_all_of_it() {
    for (engines, size) in [(&[Evensong; 3][..], 16_384), (&[Corosync, Evensong], 262_144)] {
        let Some(lab) = ring(engines, bulk(engines)) else { return };
        let [mut sender, mut reader] = group(&lab, Api::Cpg, "burst", [1, 2]);
        let count = 64 * MIB / size;
        reader.run("stall");
        sender.flood(count, size);
        sender.receives(count);
        reader.run("read 0");
        reader.receives(count);
        assert_undisturbed(&lab);
    }
}

#[test]
fn memory_returns_when_a_backlog_drains_or_its_reader_exits() {
    let Some(lab) = ring(&[Evensong; 2], defaults()) else { return };
    let [mut sender, mut reader, mut exiting] = group(&lab, Api::Cpg, "bulk", [1, 2, 2]);
    let before = lab.node(2).private_kib();
    let grown_mib = || lab.node(2).private_kib().saturating_sub(before) >> 10;
    reader.run("stall");
    exiting.run("stall");
    sender.flood(1000, 60_000);
    until(&lab, "both backlogs are in memory", || grown_mib() > 90);
    sender.receives(1000);
    assert!(grown_mib() < 150, "the daemon grew by {} MiB for two backlogs of 60 MB", grown_mib());
    drop(exiting);
    reader.run("read 0");
    reader.receives(1000);
    // The daemon caches up to 16 MiB of free chunks, and must release them too when it is idle. The bound is below
    // 16 MiB in order to check that.
    until(&lab, "the memory returns", || grown_mib() < 14);
}
